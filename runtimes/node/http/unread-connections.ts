// Connections that are accepted, but not read yet. A client that times out connects again, and that costs more than a
// request. Served in their order, such clients would all be gone by their turn, and the queue would never end.

/** A connection that cannot be read for this long shows overload. A shorter wait is a burst. */
const OVERDUE_MS = 3000;
/** Under overload, one connection of this many is still the oldest, so that a patient client does not starve. */
const OLDEST_EVERY = 8;

/** First in, first out, but mostly the newest first from the moment that one is overdue until none is left. */
export class UnreadConnections {
  readonly #waiting: { readonly start: () => void; readonly sinceMs: number }[] = [];
  #isOverloaded = false;

  get size(): number {
    return this.#waiting.length;
  }

  /** True if the last group was started out of order. */
  get isOverloaded(): boolean {
    return this.#isOverloaded;
  }

  add(start: () => void, nowMs: number): void {
    this.#waiting.push({ start, sinceMs: nowMs });
  }

  /** Starts up to `max` connections, and returns how many. */
  startGroup(max: number, nowMs: number): number {
    const waiting = this.#waiting;
    const count = Math.min(max, waiting.length);
    this.#isOverloaded = count > 0 && (this.#isOverloaded || nowMs - waiting[0]!.sinceMs >= OVERDUE_MS);
    const oldest = waiting.splice(0, this.#isOverloaded ? Math.ceil(count / OLDEST_EVERY) : count);
    const newest = waiting.splice(waiting.length - (count - oldest.length));
    for (const { start } of [...oldest, ...newest]) start();
    return count;
  }
}
