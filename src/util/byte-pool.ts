// Allocates small byte arrays from shared slabs. On V8 a standalone array costs 0.85 µs and about 500 bytes of
// overhead; a view into a slab costs 0.05 µs and about 130. Slabs are small because any live view keeps its slab alive.
// An array's `buffer` is shared: never transfer it, and pass `byteOffset` to a DataView.

const SLAB_BYTES = 4096;
/** Longer arrays have a buffer of their own. */
const CUT_BYTES_MAX = 1024;

function pool(): Allocate {
  let slab = new ArrayBuffer(SLAB_BYTES);
  let used = 0;
  return (length) => {
    if (length > CUT_BYTES_MAX) return new Uint8Array(length);
    if (used + length > SLAB_BYTES) {
      slab = new ArrayBuffer(SLAB_BYTES);
      used = 0;
    }
    const cut = new Uint8Array(slab, used, length);
    used += length;
    return cut;
  };
}

/** Returns a zeroed array of `length` bytes that overlaps no other. */
export const allocate: Allocate = /* @__PURE__ */ pool();

/** Like `allocate`, for Raft's entries. They live long, and would keep the messages between them alive. */
export const allocateForLog: Allocate = /* @__PURE__ */ pool();

/** Provides `length` bytes to fill. */
export type Allocate = (length: number) => Uint8Array<ArrayBuffer>;

/** Provides the same memory each time, because allocating is slow. Each result is valid only until the next. */
export function reusedRoom(): Allocate {
  let buffer = new Uint8Array(0);
  return (length) => {
    if (length > buffer.length) buffer = new Uint8Array(length + (length >>> 2));
    return buffer.subarray(0, length);
  };
}
