// Bytes that pass through several layers as a list of pieces, so that only the last layer copies them.
import { allocate } from "./byte-pool.ts";
import { concat, lengthOf } from "./bytes.ts";

/**
 * From this length, bytes are passed on by reference, where shorter ones are copied. New buffers trigger V8's full
 * collections, which cost more than the copies themselves.
 */
export const LARGE_BYTES = 2048;

/** Bytes in one piece, or in several that are not joined yet. */
export type Pieces = Uint8Array | readonly Uint8Array[];

/** The pieces as a list. */
export const listOf = (pieces: Pieces): readonly Uint8Array[] => (pieces instanceof Uint8Array ? [pieces] : pieces);

/** The bytes in one piece. They are copied only if there are several. */
export function joined(pieces: Pieces): Uint8Array {
  const list = listOf(pieces);
  return list.length === 1 ? list[0]! : join(list);
}

/** Copies the pieces into one array, whose buffer may be shared (see byte-pool.ts). */
export const join = (pieces: readonly Uint8Array[]): Uint8Array<ArrayBuffer> =>
  concat(pieces, allocate(lengthOf(pieces)));
