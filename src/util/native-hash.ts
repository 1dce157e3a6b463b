// Where a runtime offers its built-in hashes to bulk-sha256.ts and crc32c.ts, which otherwise compute them in
// JavaScript. It is a file of its own, so that making the offer does not load those two.

/** A SHA-256 that is fed in parts. */
export interface Sha256 {
  update(bytes: Uint8Array): unknown;
  digest(): Uint8Array;
}

/** Set by the platform and by the command line. */
export const nativeHash: {
  sha256?: (() => Sha256 | undefined) | undefined;
  /** Continues the unsigned checksum `seed`. */
  crc32c?: ((bytes: Uint8Array, seed: number) => number) | undefined;
} = {};
