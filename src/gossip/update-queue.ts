// The broadcast queue (SWIM §4.1). Each update stays until enough members acknowledge it, and the least-sent go first.
// Every call has a reply, so a transmission counts only when acknowledged, and a failed one is repeated.
import type { QueueDepths, Update } from "./types.ts";
import { updateSize } from "./update-size.ts";

/** A place in a circular list. Every message moves up to a hundred updates, which costs far more in a `Set`. */
interface Link {
  previous: Link | null;
  next: Link | null;
}

/** An update in the queue. */
export interface QueuedUpdate extends Link {
  readonly update: Update;
  readonly size: number;
  /** The number of acknowledged transmissions. */
  acknowledged: number;
  /** The number of transmissions in flight. */
  underWay: number;
  /** Null once removed from the queue. */
  next: Link | null;
}

/** Which of the three kinds the update is: about a member's state, a join or leave intent, or a user event. */
export function kindOf({ type }: Update): keyof QueueDepths {
  if (type === "user-event") return "events";
  return type === "join-intent" || type === "leave-intent" ? "intents" : "members";
}

/** A newer update replaces an older one of the same kind with the same key. */
export function keyOf(update: Update): string {
  if (update.type === "user-event") return `${update.time} ${update.name} ${update.payload.join()}`;
  return update.type === "alive" ? update.member.name : update.name;
}

/** An update that has not been sent yet. */
export function unsent(update: Update): QueuedUpdate {
  return { previous: null, next: null, update, size: updateSize(update), acknowledged: 0, underWay: 0 };
}

function unlink({ previous, next }: Link): void {
  (previous as Link).next = next;
  (next as Link).previous = previous;
}

/** Updates by key, in send order. */
export class UpdateQueue {
  readonly #byKey: Record<keyof QueueDepths, Map<string, QueuedUpdate>> = {
    members: new Map(),
    intents: new Map(),
    events: new Map(),
  };
  /** Updates grouped by transmission count (acknowledged plus in flight). Each tier heads a list in send order. */
  readonly #tiers: Link[] = [];
  readonly #depth: number;
  size = 0;
  /** The number of updates dropped on overflow since the start. */
  overflowed = 0;

  constructor(depth: number) {
    this.#depth = depth;
  }

  get depths(): QueueDepths {
    const { members, intents, events } = this.#byKey;
    return { members: members.size, intents: intents.size, events: events.size };
  }

  put(update: Update): QueuedUpdate {
    const item = unsent(update);
    this.supersede(update);
    if (this.size >= this.#depth) this.#makeRoom();
    this.#byKey[kindOf(update)].set(keyOf(update), item);
    this.size += 1;
    this.#append(item);
    return item;
  }

  /** Removes the queued update that this one would replace. */
  supersede(update: Update): void {
    const former = this.#byKey[kindOf(update)].get(keyOf(update));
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
      if (item.next !== null && item.acknowledged >= limit) this.#remove(item);
    }
  }

  /** Undoes the transmission of these items after a failed call. */
  fail(items: readonly QueuedUpdate[]): void {
    for (const item of items) {
      if (item.next !== null) this.#move(item, -1);
      else item.underWay -= 1;
    }
  }

  #select(bytes: number, limit: number): QueuedUpdate[] {
    this.#trim(limit);
    const taken: QueuedUpdate[] = [];
    let left = bytes;
    let misfits = 0;
    for (let at = 0; at < this.#tiers.length && at < limit; at += 1) {
      const head = this.#tiers[at] as Link;
      for (let item = head.next as QueuedUpdate; item !== head; item = item.next as QueuedUpdate) {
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
      const head = this.#tiers[at] as Link;
      for (let next = head.next; next !== head;) {
        const item = next as QueuedUpdate;
        next = item.next;
        if (item.acknowledged >= limit) this.#remove(item);
      }
    }
  }

  /** Puts the item at the end of its tier. */
  #append(item: QueuedUpdate): void {
    const at = item.acknowledged + item.underWay;
    while (this.#tiers.length <= at) {
      const empty: Link = { previous: null, next: null };
      this.#tiers.push((empty.previous = empty.next = empty));
    }
    const head = this.#tiers[at] as Link;
    item.previous = head.previous;
    item.next = head;
    head.previous = (head.previous as Link).next = item;
  }

  /** Adjusts the in-flight count and moves the item to the end of the resulting tier. */
  #move(item: QueuedUpdate, by: number): void {
    unlink(item);
    item.underWay += by;
    this.#append(item);
  }

  #remove(item: QueuedUpdate): void {
    unlink(item);
    item.previous = item.next = null;
    this.#byKey[kindOf(item.update)].delete(keyOf(item.update));
    this.size -= 1;
  }

  /** Drops the most-sent update, or the oldest of them on a tie. */
  #makeRoom(): void {
    this.#remove(this.#tiers.findLast((head) => head.next !== head)?.next as QueuedUpdate);
    this.overflowed += 1;
  }
}

/** A lower bound on the size of an update. */
const SMALLEST_BYTES = 20;
/** A message is full once this many updates did not fit. Otherwise its last bytes would cost a walk of the queue. */
const MISFITS_MAX = 32;
