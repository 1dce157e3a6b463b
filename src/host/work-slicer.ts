// Work that can come by the thousand in one turn of the event loop is done in portions, with everything else between them: a
// leader's heartbeats cannot wait for all of it.
import type { Timers } from "./timers.ts";

/** A portion ends after this time, however little of it was done. */
const PORTION_MS = 10;

/** What is done with each item says how much of a portion it was. */
export class WorkSlicer<T> {
  readonly #host: { readonly timers: Timers };
  readonly #size: number;
  readonly #work: (item: T) => number;
  #left: number;
  readonly #waiting: T[] = [];

  /**
   * @param size how much is done in one go.
   * @param work does one, and gives how much that was.
   */
  constructor(host: { readonly timers: Timers }, size: number, work: (item: T) => number) {
    this.#host = host;
    this.#size = size;
    this.#work = work;
    this.#left = size;
  }

  /** Does it at once, unless a portion is full: then in a later turn, the first of which begins within microseconds. */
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
