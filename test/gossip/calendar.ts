// The virtual network's queue of events. Only those of the current millisecond are kept in a heap, because one heap for
// a large pool does not fit the processor's cache. The order is that of `Heap`: by time, then by insertion.
import { Heap, type HeapEntry } from "../../src/util/heap.ts";

export class Calendar<T> {
  readonly #current = new Heap<T>();
  /** Later events by their millisecond, and those milliseconds in order. */
  readonly #later = new Map<number, { times: number[]; values: T[] }>();
  readonly #days = new Heap<null>();
  #today = -Infinity;
  readonly #matters: (value: T) => boolean;

  /** @param matters is asked shortly before an event is due, and drops it by returning false. */
  constructor(matters: (value: T) => boolean) {
    this.#matters = matters;
  }

  push(at: number, value: T): void {
    const day = Math.floor(at);
    if (day <= this.#today) return void this.#current.push(at, value);
    let page = this.#later.get(day);
    if (page === undefined) {
      this.#later.set(day, (page = { times: [], values: [] }));
      this.#days.push(day, null);
    }
    page.times.push(at);
    page.values.push(value);
  }

  /** Removes and returns the earliest event, if it is due by `time`. */
  take(time: number): HeapEntry<T> | undefined {
    while (this.#current.size === 0 && (this.#days.peek()?.at ?? Infinity) <= time) {
      this.#today = this.#days.pop()!.at;
      const { times, values } = this.#later.get(this.#today)!;
      this.#later.delete(this.#today);
      for (const [at, value] of values.entries()) if (this.#matters(value)) this.#current.push(times[at]!, value);
    }
    return (this.#current.peek()?.at ?? Infinity) <= time ? this.#current.pop() : undefined;
  }
}
