// Shortens a long input to under 1 KiB with the same CRC-32C, using only XOR (the idea of Russell's "Chorba", 2024).
// The polynomial divides y^209 + y^144 + y^54 + y^39 + y^14 + 1 for y = x^32. So a word of four bytes can be dropped
// once it is added to five later ones. XOR does not depend on the machine's byte order.

const REST_BYTES = 209 * 4;
const STEP_BYTES = 8192;
/** Shorter inputs gain nothing. */
export const FOLDED_BYTES_MIN = 3072;

/** The array is a constant of a closure, and not of the module, because V8 then runs the loop twice as fast. */
function workspace(): { bytes: Uint8Array; addDropped(to: number, count: number): void } {
  /** The last dropped words, and then the next part of the input. */
  const all = new Int32Array((REST_BYTES + STEP_BYTES) / 4);
  return {
    bytes: new Uint8Array(all.buffer),
    /** Adds to each word from `to` on the five dropped words that belong to it. */
    addDropped(to, count) {
      for (let i = 0; i < count; i++)
        all[to + i]! ^= all[i]! ^ all[i + 14]! ^ all[i + 39]! ^ all[i + 54]! ^ all[i + 144]!;
    },
  };
}

const space = /* @__PURE__ */ workspace();

/** Returns bytes that take a CRC register of 0 to where `input` takes `register`. They last until the next call. */
export function folded(input: Uint8Array, register: number): Uint8Array {
  const { bytes, addDropped } = space;
  bytes.fill(0, 0, REST_BYTES);
  const dropped = input.length - REST_BYTES - (input.length % 4);
  for (let at = 0; at < dropped; at += STEP_BYTES) {
    const length = Math.min(STEP_BYTES, dropped - at);
    bytes.set(input.subarray(at, at + length), REST_BYTES);
    if (at === 0) for (let i = 0; i < 4; i++) bytes[REST_BYTES + i]! ^= register >>> (8 * i);
    addDropped(REST_BYTES >> 2, length >> 2);
    bytes.copyWithin(0, length, length + REST_BYTES);
  }
  // The rest stays, so zeros take its place among the dropped words.
  bytes.fill(0, REST_BYTES, 2 * REST_BYTES).set(input.subarray(dropped), 2 * REST_BYTES);
  addDropped(REST_BYTES >> 1, REST_BYTES >> 2);
  return bytes.subarray(2 * REST_BYTES, 2 * REST_BYTES + input.length - dropped);
}
