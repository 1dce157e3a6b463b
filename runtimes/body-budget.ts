// What callers send is held until it is whole: only then can a call be told from nonsense. Who restores a snapshot sends a gigabyte, and
// so can who holds no key, on each of thousands of connections. So all that is being read together has a bound.
import type { Readable } from "node:stream";

/** Room for the bodies that a listener is reading. */
export class BodyBudget {
  readonly #bytesMax: number;
  readonly #held = new Map<Readable, number>();
  #total = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Counts what comes of a message while it is being read. @throws what `reading` does, also for want of room. */
  async hold<T>(message: Readable, reading: Promise<T>): Promise<T> {
    const came = (chunk: Uint8Array): void => this.#grow(message, chunk.length);
    message.on("data", came);
    try {
      return await reading;
    } finally {
      message.off("data", came);
      this.#release(message);
    }
  }

  /** Without room the largest is given up: what agents say to each other all the time is small. */
  #grow(message: Readable, bytes: number): void {
    this.#held.set(message, (this.#held.get(message) ?? 0) + bytes);
    this.#total += bytes;
    if (this.#total <= this.#bytesMax) return;
    const [largest] = [...this.#held].reduce((a, b) => (b[1] > a[1] ? b : a));
    this.#release(largest);
    largest.destroy(new Error("no room"));
  }

  #release(message: Readable): void {
    this.#total -= this.#held.get(message) ?? 0;
    this.#held.delete(message);
  }
}
