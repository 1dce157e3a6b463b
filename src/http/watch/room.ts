// Bounds the memory of streams with several watches: how many watches an agent holds, and how much one stream holds for
// its reader.
import { ANONYMOUS_SECRET_ID } from "../../acl/builtin.ts";
import { type Answer, asReplaced } from "../../rpc/answer.ts";
import { answerWeight, BYTES_AN_ANSWER, copyBytes } from "../../rpc/reads/answer-weight.ts";
import type { QueryRequest } from "../../rpc/request.ts";
import { OperationalError } from "../../types/error.ts";
import { listIn } from "../../util/list-in-answer.ts";
import type { HandlerAgent } from "../handler-context.ts";
import { PART_CHARS } from "./feed.ts";

/** About what an idle watch of a key takes at a server. `node --expose-gc bench/compact-watches.ts` measures it. */
const WATCH_BYTES = 8 * 1024;
const WATCHES_MAX = 32_768;
/** A list counts as this many keys, because its watch also keeps a digest of each row. */
const LIST_WEIGHT = 5;
/** An answer of this size never waits for room. */
const SMALL_BYTES = 4096;

const counts = new WeakMap<object, { all: number; readonly byAddress: Map<string, number> }>();

/**
 * Counts a stream's watches until the returned function is called.
 * @throws OperationalError `rate-limited`
 */
export function countWatches(
  { timers, config: { acl } }: HandlerAgent,
  from: string,
  token: string | null | undefined,
  targets: readonly string[],
): () => void {
  const { memory, cacheBytes = Infinity } = timers;
  // Watches may take twice what the caches do. A machine allows for forwarded ones, which are twice as large.
  const bytes = memory === undefined ? cacheBytes : 2 * memory.cacheBytes;
  const max = Math.min(WATCHES_MAX, Math.floor(bytes / WATCH_BYTES));
  const weight = targets.reduce((sum, target) => sum + (target.startsWith("/v1/watch/kv/") ? 1 : LIST_WEIGHT), 0);
  const held = counts.getOrInsertComputed(timers, () => ({ all: 0, byAddress: new Map() }));
  // Callers without a token share one allowance, so that they cannot crowd out the others.
  const isAnonymous = acl.enabled && acl.defaultPolicy === "deny" && (!token || token === ANONYMOUS_SECRET_ID);
  const address = isAnonymous ? ANONYMOUS_SECRET_ID : from;
  const own = (): number => held.byAddress.get(address) ?? 0;
  const ownMax = Math.min(WATCHES_MAX / 2, Math.floor(max * (isAnonymous ? 1 / 2 : 3 / 4)));
  if (own() + weight > ownMax) throw tooMany(isAnonymous ? "All callers without a token" : "Your address", ownMax);
  if (held.all + weight > max) throw tooMany("This agent", max);
  const add = (more: number): void => {
    held.all += more;
    if (own() + more === 0) held.byAddress.delete(address);
    else held.byAddress.set(address, own() + more);
  };
  add(weight);
  return () => add(-weight);
}

const tooMany = (who: string, max: number): OperationalError =>
  new OperationalError("rate-limited", `${who} may have at most ${max} watches: watch a prefix instead of its keys`);

/** Lets holders in, in order, while their amounts together are within a limit. One alone may have any amount. */
export class CapacityGate {
  readonly #max: number;
  readonly #held = new Map<object, number>();
  readonly #waiting = new Map<object, { amount: number; enter(): void }>();
  #used = 0;

  constructor(max: number) {
    this.#max = max;
  }

  /** Returns a promise if the holder has to wait. That is never settled if it leaves first. */
  enter(holder: object, amount: number): Promise<void> | undefined {
    if (this.#waiting.size === 0 && this.#take(holder, amount)) return undefined;
    return new Promise((enter) => this.#waiting.set(holder, { amount, enter }));
  }

  /** Corrects the amount of a holder that is inside. */
  resize(holder: object, amount: number): void {
    if (!this.#held.has(holder)) return;
    this.#used += amount - this.#held.get(holder)!;
    this.#held.set(holder, amount);
  }

  leave(holder: object): void {
    this.resize(holder, 0);
    this.#held.delete(holder);
    this.#waiting.delete(holder);
    for (const [next, { amount, enter }] of this.#waiting) {
      if (!this.#take(next, amount)) return;
      this.#waiting.delete(next);
      enter();
    }
  }

  #take(holder: object, amount: number): boolean {
    if (this.#held.size > 0 && this.#used + amount > this.#max) return false;
    this.#held.set(holder, amount);
    this.#used += amount;
    return true;
  }
}

/** The room, in bytes, for the answers that one stream's reader has not taken yet. */
export const answerRoom = ({ timers }: HandlerAgent): CapacityGate =>
  new CapacityGate(timers.traits.limits.unreadBytes);

/**
 * Passes an answer on if there is room for it. Otherwise it is dropped, and read again when there is. The watch must
 * leave the room before its next query.
 */
export function withRoom<A, R>(
  room: CapacityGate,
  watch: object,
  request: QueryRequest<A, R>,
  answer: Answer<R>,
  ask: (request: QueryRequest<A, R>) => Answer<R> | Promise<Answer<R>>,
): Answer<R> | Promise<Answer<R>> {
  const bytes = answer.index <= request.read.index ? 0 : bytesOf(request, answer);
  const waiting = bytes <= SMALL_BYTES ? undefined : room.enter(watch, bytes);
  if (waiting === undefined) return answer;
  answer.shared.read.rest?.close();
  const { replaced } = answer.shared;
  return waiting.then(async () => {
    const again = await ask({ ...request, read: { ...request.read, waitMs: 0 } });
    room.resize(watch, bytesOf(request, again));
    return replaced === true ? { ...again, shared: asReplaced(again.shared) } : again;
  });
}

function bytesOf<A, R>({ endpoint }: QueryRequest<A, R>, { shared: { read } }: Answer<R>): number {
  const rows = listIn(read.value, endpoint.list) ?? read.value;
  // The first looks at every value of a key, and the second at every field of a few rows.
  const bytes = Math.max((answerWeight(rows) - 1) * BYTES_AN_ANSWER, rows instanceof Map ? 0 : copyBytes(rows));
  return Math.ceil(bytes) + (read.rest === undefined ? 0 : 4 * PART_CHARS);
}
