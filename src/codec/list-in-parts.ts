// Encodes a long list in parts. Joined, they are the bytes that `value.ts` writes for the whole.
import { concat } from "../util/bytes.ts";
import { encode } from "./value.ts";

/**
 * Encodes an object whose last field is a list of `length` items, up to where the items begin.
 * @param inner if set, that field is an object, and the list is its field of this name.
 */
export function encodeListHead(fields: object, name: string, length: number, inner?: string): Uint8Array {
  const value = inner === undefined ? null : withLast((fields as Record<string, object>)[name]!, inner, null);
  // The null is the last byte. The head of the array takes its place.
  return concat([encode(withLast(fields, name, value)).subarray(0, -1), arrayHead(length)]);
}

function withLast(fields: object, name: string, value: unknown): object {
  const object: Record<string, unknown> = { ...fields };
  delete object[name];
  object[name] = value;
  return object;
}

/** Encodes some items of a list. */
export const encodeItems = (items: readonly unknown[]): Uint8Array =>
  encode(items).subarray(arrayHead(items.length).length);

/** MessagePack's fixarray, array 16 or array 32. */
export function arrayHead(length: number): Uint8Array {
  if (length <= 15) return Uint8Array.of(0x90 | length);
  if (length <= 0xffff) return Uint8Array.of(0xdc, length >> 8, length);
  return Uint8Array.of(0xdd, length >>> 24, length >> 16, length >> 8, length);
}
