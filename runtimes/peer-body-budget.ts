// Limits the total size of the call bodies being read. A body must be buffered in full before it can be authenticated.
// A snapshot restore can be a gigabyte, and a caller without a key could send that much on thousands of connections.
import type { Readable } from "node:stream";

/** A body that is being read. */
interface Reading {
  destroy(error: Error): void;
}

/** The memory budget for the bodies that a listener is reading. */
export class BodyBudget {
  readonly #bytesMax: number;
  readonly #held = new Map<Reading, number>();
  #total = 0;
  #kept = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Counts a message's bytes while it is read. @throws if `reading` fails, which includes exceeding the budget. */
  async hold<T>(message: Readable, reading: Promise<T>): Promise<T> {
    const came = (chunk: Uint8Array): void => this.grow(message, chunk.length);
    message.on("data", came);
    try {
      return await reading;
    } finally {
      message.off("data", came);
      this.release(message);
    }
  }

  /** The bytes of whole bodies that are still in use. */
  get keptBytes(): number {
    return this.#kept;
  }

  /** Counts a whole body while it is in use. */
  async keep<T>(bytes: number, use: () => Promise<T>): Promise<T> {
    this.#kept += bytes;
    try {
      return await use();
    } finally {
      this.#kept -= bytes;
    }
  }

  /**
   * Counts more bytes of a message, until `release`. When over budget, it drops the largest body that is being read.
   * This spares routine calls between agents, which are small.
   */
  grow(message: Reading, bytes: number): void {
    this.#held.set(message, (this.#held.get(message) ?? 0) + bytes);
    this.#total += bytes;
    if (this.#total + this.#kept <= this.#bytesMax) return;
    const [largest] = [...this.#held].reduce((a, b) => (b[1] > a[1] ? b : a));
    this.release(largest);
    largest.destroy(new Error("call bodies exceed the memory budget"));
  }

  /** Stops counting a message. */
  release(message: Reading): void {
    this.#total -= this.#held.get(message) ?? 0;
    this.#held.delete(message);
  }
}
