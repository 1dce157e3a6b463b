// Copies bytes. `packet.slice()` does not: on Node and Bun a packet is a Buffer, whose `slice` returns a view.

import { allocate } from "../util/byte-pool.ts";

/** Returns a copy of the bytes from `start` to `end`. */
export function copyOf(bytes: Uint8Array, start = 0, end: number = bytes.length): Uint8Array<ArrayBuffer> {
  const copy = allocate(end - start);
  copy.set(start === 0 && end === bytes.length ? bytes : bytes.subarray(start, end));
  return copy;
}
