// Splits a burst of thousands of work items into slices, and yields to the event loop between them. Otherwise the burst
// would delay a leader's heartbeats.
import type { Timers } from "./timers.ts";

/** A slice ends after this time, even if it has budget left. */
const PORTION_MS = 10;

/** Processes items in slices of limited cost. */
export class WorkSlicer<T> {
  readonly #host: { readonly timers: Timers };
  readonly #size: number;
  readonly #work: (item: T) => number;
  #left: number;
  readonly #waiting: T[] = [];

  /** @param size the budget of one slice. @param work processes one item and returns its cost. */
  constructor(host: { readonly timers: Timers }, size: number, work: (item: T) => number) {
    this.#host = host;
    this.#size = size;
    this.#work = work;
    this.#left = size;
  }

  /** Processes the item now if the budget allows, or else queues it. The next slice starts within microseconds. */
  add(item: T): void {
    if (this.#left > 0) this.#left -= this.#work(item);
    else if (this.#waiting.push(item) === 1) this.#goOn();
  }

  #goOn(): void {
    this.#host.timers.after(0, () => {
      const { timers } = this.#host;
      const endMs = timers.now + PORTION_MS;
      this.#left = this.#size;
      let done = 0;
      do this.#left -= this.#work(this.#waiting[done++] as T);
      while (this.#left > 0 && done < this.#waiting.length && timers.now < endMs);
      this.#waiting.splice(0, done);
      if (this.#waiting.length > 0) this.#goOn();
    });
  }
}
