// Reads an archive's numbered objects in order, and asks for the next ones meanwhile. The storage decides how many of
// them it downloads at once.
import type { Ahead } from "../../../types/object-storage.ts";

/**
 * How many pieces of log are requested ahead. A day has up to 8,640 small ones, so round trips would otherwise
 * dominate.
 */
export const PIECES_AHEAD = 16;
/** The same for the parts of a snapshot. It is lower, because they are all large. */
export const PARTS_AHEAD = 4;

/** The objects of a series from one place up to, but without, another. */
export class ReadAhead<Item> {
  readonly #read: (at: number, mark: Ahead) => Promise<Item>;
  readonly #until: number;
  readonly #count: number;
  readonly #ahead: { item: Promise<Item>; giveUp: () => void }[] = [];
  #at: number;

  constructor(from: number, until: number, count: number, read: (at: number, mark: Ahead) => Promise<Item>) {
    this.#at = from;
    this.#until = until;
    this.#count = count;
    this.#read = read;
  }

  next(): Promise<Item> {
    while (this.#ahead.length < this.#count && this.#at < this.#until) {
      let giveUp = (): void => {};
      const item = this.#read(this.#at++, { unneeded: new Promise((resolve) => (giveUp = resolve)) });
      // The reader may stop before it needs this one.
      item.catch(() => {});
      this.#ahead.push({ item, giveUp });
    }
    return this.#ahead.shift()!.item;
  }

  /** Gives up the objects that `next` has not returned yet, so that they take no more bandwidth. */
  stop(): void {
    for (const { giveUp } of this.#ahead.splice(0)) giveUp();
  }
}
