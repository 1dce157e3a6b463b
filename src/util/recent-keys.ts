// Remembers roughly which keys were seen lately, in constant memory. A cache uses it to admit a key on its second
// request, like the doorkeeper of TinyLFU (https://arxiv.org/abs/1512.00727).
import { fnv1a32 } from "./fnv.ts";

const SLOT_BITS = 12;

export class RecentKeys {
  readonly #hashes = new Int32Array(1 << SLOT_BITS);

  /** Notes a key. Returns true if it was noted before, and no other key has taken its slot since. */
  repeats(key: string): boolean {
    const hash = fnv1a32(key);
    const slot = Math.imul(hash, 0x9e3779b1) >>> (32 - SLOT_BITS);
    const isRepeated = this.#hashes[slot] === hash;
    this.#hashes[slot] = hash;
    return isRepeated;
  }
}
