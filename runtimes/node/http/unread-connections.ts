// The queue of connections that are accepted, but not read yet. Under overload, a client times out and connects again,
// which costs more than a request. Served in their order, such clients would all be gone by their turn, and the queue
// would never end. So the newest go first then. That can reorder writes to one path, which `noteWrite` detects.
import { pathOf } from "../../../src/http/canonical-path.ts";
import { utf8 } from "../../../src/util/bytes.ts";
import { fnv1a64 } from "../../../src/util/fnv.ts";
import type { AcceptTime } from "../sockets/connection.ts";

/** A connection that cannot be read for this long shows overload. A shorter wait is a burst. */
const OVERDUE_MS = 3000;
/** Under overload, one connection of this many is still the oldest, so that a patient client does not starve. */
const OLDEST_EVERY = 8;
/** Beyond this many written paths, every path counts as written. */
const PATHS_MAX = 16_384;
/** A connection that has been started is surely read within this time. */
const READ_MS_MAX = 30_000;

/** First in, first out, but mostly the newest first from the moment that one is overdue until none is left. */
export class UnreadConnections {
  readonly #waiting: { readonly start: (arrival: AcceptTime) => void; readonly atMs: number }[] = [];
  /** When the latest write to each path arrived, by the path's hash. It is kept while connections may be unread. */
  readonly #writtenAtMs = new Map<bigint, number>();
  #passedAtMs = -Infinity;
  #isOverloaded = false;

  get size(): number {
    return this.#waiting.length;
  }

  add(start: (arrival: AcceptTime) => void, nowMs: number): void {
    this.#waiting.push({ start, atMs: nowMs });
  }

  /** Starts up to `max` connections, and returns how many. */
  startGroup(max: number, nowMs: number): number {
    const waiting = this.#waiting;
    const count = Math.min(max, waiting.length);
    const isPassed = count > 0 && (this.#isOverloaded || nowMs - waiting[0]!.atMs >= OVERDUE_MS);
    this.#isOverloaded = isPassed;
    if (isPassed) this.#passedAtMs = nowMs;
    const oldest = waiting.splice(0, isPassed ? Math.ceil(count / OLDEST_EVERY) : count);
    const newest = waiting.splice(waiting.length - (count - oldest.length));
    for (const { start, atMs } of [...oldest, ...newest]) start({ atMs, isPassed });
    return count;
  }

  /**
   * Notes a write, and returns true if a later one to its path has gone ahead.
   * @param arrival that of its connection, if it is the first request there
   */
  noteWrite(target: string, arrival: AcceptTime | undefined): boolean {
    const written = this.#writtenAtMs;
    if (this.#waiting.length === 0 && written.size === 0 && arrival?.isPassed !== true) return false;
    const nowMs = performance.now();
    if (this.#waiting.length === 0 && nowMs - this.#passedAtMs > READ_MS_MAX) {
      written.clear();
      return false;
    }
    const atMs = arrival?.atMs ?? nowMs;
    // The path itself would keep the whole head of its request in memory.
    const path = fnv1a64(utf8(pathOf(target)));
    const lastMs = written.get(path) ?? (written.size < PATHS_MAX ? -Infinity : Infinity);
    if (atMs > lastMs) written.set(path, atMs);
    return arrival?.isPassed === true && lastMs > atMs;
  }
}
