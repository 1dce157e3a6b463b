// CRC-32C (Castagnoli polynomial, reflected), the checksum of RFC 3720 §12.1 (iSCSI). Where the runtime has
// none, plain JavaScript reads eight bytes a step ("slicing by 8").
import { folded, FOLDED_BYTES_MIN } from "./crc32c-fold.ts";
import { nativeHash } from "./native-hash.ts";

const POLYNOMIAL = 0x82f63b78;
/** V8 keeps arrays up to this length in its heap, and must move them out to make a `DataView`. */
const SHORT_BYTES = 64;

function table(previous: Int32Array | null, first: Int32Array | null): Int32Array {
  const result = new Int32Array(256);
  for (let i = 0; i < 256; i++) {
    if (previous === null || first === null) {
      let crc = i;
      for (let bit = 0; bit < 8; bit++) crc = (crc & 1) === 1 ? (crc >>> 1) ^ POLYNOMIAL : crc >>> 1;
      result[i] = crc;
    } else {
      const crc = previous[i] as number;
      result[i] = (crc >>> 8) ^ (first[crc & 255] as number);
    }
  }
  return result;
}

const T0: Int32Array = table(null, null);
const T1: Int32Array = table(T0, T0);
const T2: Int32Array = table(T1, T0);
const T3: Int32Array = table(T2, T0);
const T4: Int32Array = table(T3, T0);
const T5: Int32Array = table(T4, T0);
const T6: Int32Array = table(T5, T0);
const T7: Int32Array = table(T6, T0);

/**
 * Returns the unsigned 32-bit checksum of `bytes` from `start` up to `end`. Pass an earlier checksum as `seed` to
 * continue it: `crc32c(b, crc32c(a))` is the checksum of `a` followed by `b`.
 */
export function crc32c(bytes: Uint8Array, seed = 0, start = 0, end: number = bytes.length): number {
  if (nativeHash.crc32c !== undefined && end - start > SHORT_BYTES)
    return nativeHash.crc32c(bytes.subarray(start, end), seed >>> 0);
  if (end - start >= FOLDED_BYTES_MIN) return crc32c(folded(bytes.subarray(start, end), ~seed), ~0);
  let crc = ~seed;
  let i = start;
  if (end - start > SHORT_BYTES) {
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    for (const stop = end - 7; i < stop; i += 8) {
      const low = crc ^ view.getInt32(i, true);
      const high = view.getInt32(i + 4, true);
      crc =
        T7[low & 255]! ^
        T6[(low >>> 8) & 255]! ^
        T5[(low >>> 16) & 255]! ^
        T4[low >>> 24]! ^
        T3[high & 255]! ^
        T2[(high >>> 8) & 255]! ^
        T1[(high >>> 16) & 255]! ^
        T0[high >>> 24]!;
    }
  }
  for (; i < end; i++) crc = (crc >>> 8) ^ (T0[(crc ^ (bytes[i] as number)) & 255] as number);
  return ~crc >>> 0;
}
