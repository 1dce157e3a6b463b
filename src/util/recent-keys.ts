// Remembers roughly which keys were seen lately, in constant memory. A cache uses it to admit a key on its second
// request, like the doorkeeper of TinyLFU (https://arxiv.org/abs/1512.00727).

const SLOT_BITS = 12;

export class RecentKeys {
  readonly #hashes = new Int32Array(1 << SLOT_BITS);

  /** Notes a key. Returns true if it was noted before, and no other key has taken its slot since. */
  repeats(key: string): boolean {
    let hash = 0x811c9dc5 | 0;
    for (let at = 0; at < key.length; at++) hash = Math.imul(hash ^ key.charCodeAt(at), 0x01000193);
    const slot = Math.imul(hash, 0x9e3779b1) >>> (32 - SLOT_BITS);
    const isRepeated = this.#hashes[slot] === hash;
    this.#hashes[slot] = hash;
    return isRepeated;
  }
}
