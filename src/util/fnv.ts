// FNV-1a (Fowler, Noll, Vo; draft-eastlake-fnv): a small, portable hash for detecting changes. It is not
// cryptographically secure.

const OFFSET = 0xcbf2_9ce4_8422_2325n;
/** The prime is 2^40 + PRIME_LOW. */
const PRIME_LOW = 0x1b3;
const TWO_32 = 0x1_0000_0000;

/** Returns the unsigned 64-bit hash of the bytes. @param before the hash of the bytes that precede them. */
export function fnv1a64(bytes: Uint8Array, before: bigint = OFFSET): bigint {
  let high = Number(before >> 32n);
  let low = Number(before & 0xffff_ffffn);
  for (const byte of bytes) {
    low = (low ^ byte) >>> 0;
    // (high·2^32 + low) · (2^40 + p), modulo 2^64; low·p stays below 2^53.
    const product = low * PRIME_LOW;
    high = (Math.imul(high, PRIME_LOW) + Math.floor(product / TWO_32) + (low << 8)) >>> 0;
    low = product >>> 0;
  }
  return (BigInt(high) << 32n) | BigInt(low);
}

/** Returns the signed 32-bit hash of a string's code units. */
export function fnv1a32(text: string): number {
  let hash = 0x811c9dc5 | 0;
  for (let at = 0; at < text.length; at++) hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193);
  return hash;
}
