// The broadcast queue (SWIM §4.1). Each update stays until enough members acknowledge it, and the least-sent go first.
// Every call has a reply, so a transmission counts only when acknowledged, and a failed one is repeated.
import type { QueueDepths, Update } from "./types.ts";
import { updateSize } from "./update-size.ts";

/** An update in the queue. */
export interface QueuedUpdate {
  readonly key: string;
  readonly update: Update;
  readonly size: number;
  /** The number of acknowledged transmissions. */
  acknowledged: number;
  /** The number of transmissions in flight. */
  underWay: number;
  /** False once removed from the queue. */
  queued: boolean;
}

/** A newer update replaces an older one with the same key. */
function updateKey(update: Update): string {
  switch (update.type) {
    case "alive":
      return `member ${update.member.name}`;
    case "suspect":
    case "dead":
      return `member ${update.name}`;
    case "join-intent":
    case "leave-intent":
      return `intent ${update.name}`;
    case "user-event":
      return `event ${update.time} ${update.name} ${update.payload.join()}`;
  }
}

/** An update that has not been sent yet. */
export function unsent(update: Update): QueuedUpdate {
  return { key: updateKey(update), update, size: updateSize(update), acknowledged: 0, underWay: 0, queued: true };
}

/** Updates by key, in send order. */
export class UpdateQueue {
  readonly #byKey = new Map<string, QueuedUpdate>();
  /** Updates grouped by transmission count (acknowledged plus in flight). Each tier is in send order. */
  readonly #tiers: Set<QueuedUpdate>[] = [];
  readonly #depth: number;
  readonly depths: QueueDepths = { members: 0, intents: 0, events: 0 };
  /** The number of updates dropped on overflow since the start. */
  overflowed = 0;

  constructor(depth: number) {
    this.#depth = depth;
  }

  get size(): number {
    return this.#byKey.size;
  }

  /** The queued update with this key. */
  get(key: string): QueuedUpdate | undefined {
    return this.#byKey.get(key);
  }

  put(update: Update): QueuedUpdate {
    const item = unsent(update);
    const former = this.#byKey.get(item.key);
    if (former !== undefined) this.#remove(former);
    else if (this.#byKey.size >= this.#depth) this.#makeRoom();
    this.#byKey.set(item.key, item);
    this.#tier(item).add(item);
    this.#count(item, 1);
    return item;
  }

  /** Removes the queued update that this one would replace. */
  supersede(update: Update): void {
    const former = this.#byKey.size === 0 ? undefined : this.#byKey.get(updateKey(update));
    if (former !== undefined) this.#remove(former);
  }

  /** Takes up to `bytes` of the updates that were sent fewer than `limit` times. The first always fits. */
  take(bytes: number, limit: number): QueuedUpdate[] {
    const taken = this.#select(bytes, limit);
    for (const item of taken) this.#move(item, 1);
    return taken;
  }

  /** Like `take`, but for a reply. Replies are not acknowledged, so the updates are only rotated, not counted. */
  peek(bytes: number, limit: number): QueuedUpdate[] {
    const taken = this.#select(bytes, limit);
    for (const item of taken) this.#move(item, 0);
    return taken;
  }

  /** Counts an acknowledgement for each item, and removes those that reach `limit`. */
  acknowledge(items: readonly QueuedUpdate[], limit: number): void {
    for (const item of items) {
      item.underWay -= 1;
      item.acknowledged += 1;
      if (item.queued && item.acknowledged >= limit) this.#remove(item);
    }
  }

  /** Undoes the transmission of these items after a failed call. */
  fail(items: readonly QueuedUpdate[]): void {
    for (const item of items) {
      if (item.queued) this.#move(item, -1);
      else item.underWay -= 1;
    }
  }

  #select(bytes: number, limit: number): QueuedUpdate[] {
    this.#trim(limit);
    const taken: QueuedUpdate[] = [];
    let left = bytes;
    let misfits = 0;
    for (let at = 0; at < this.#tiers.length && at < limit; at += 1) {
      for (const item of this.#tiers[at] as Set<QueuedUpdate>) {
        if (item.size > left && taken.length > 0) {
          misfits += 1;
          if (misfits === MISFITS_MAX) return taken;
          continue;
        }
        taken.push(item);
        left -= item.size;
        if (left < SMALLEST_BYTES) return taken;
      }
    }
    return taken;
  }

  /** Removes updates that already meet the limit, which falls when the pool shrinks. */
  #trim(limit: number): void {
    for (let at = limit; at < this.#tiers.length; at += 1) {
      for (const item of this.#tiers[at] as Set<QueuedUpdate>) if (item.acknowledged >= limit) this.#remove(item);
    }
  }

  #tier(item: QueuedUpdate): Set<QueuedUpdate> {
    const at = item.acknowledged + item.underWay;
    while (this.#tiers.length <= at) this.#tiers.push(new Set());
    return this.#tiers[at] as Set<QueuedUpdate>;
  }

  /** Adjusts the in-flight count and moves the item to the end of the resulting tier. */
  #move(item: QueuedUpdate, by: number): void {
    this.#tier(item).delete(item);
    item.underWay += by;
    this.#tier(item).add(item);
  }

  #remove(item: QueuedUpdate): void {
    this.#tier(item).delete(item);
    this.#byKey.delete(item.key);
    item.queued = false;
    this.#count(item, -1);
  }

  /** Drops the most-sent update, or the oldest of them on a tie. */
  #makeRoom(): void {
    for (let at = this.#tiers.length - 1; at >= 0; at -= 1) {
      for (const item of this.#tiers[at] as Set<QueuedUpdate>) {
        this.#remove(item);
        this.overflowed += 1;
        return;
      }
    }
  }

  #count(item: QueuedUpdate, by: number): void {
    const { type } = item.update;
    if (type === "user-event") this.depths.events += by;
    else if (type === "join-intent" || type === "leave-intent") this.depths.intents += by;
    else this.depths.members += by;
  }
}

/** A lower bound on the size of an update. */
const SMALLEST_BYTES = 20;
/** A message is full once this many updates did not fit. Otherwise its last bytes would cost a walk of the queue. */
const MISFITS_MAX = 32;
