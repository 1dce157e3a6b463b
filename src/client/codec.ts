// Codecs for KV values.

/** Converts values to and from bytes. `decode` throws on invalid input. */
export interface Codec<T> {
  encode(value: T): string | Uint8Array;
  decode(bytes: Uint8Array): T;
}

/** UTF-8. */
export const text: Codec<string> = {
  encode: (value) => value,
  // Preserve a byte order mark, since it is part of the stored value.
  decode: (value) => new TextDecoder("utf-8", { ignoreBOM: true }).decode(value),
};

/** Raw bytes. */
export const bytes: Codec<Uint8Array> = { encode: (value) => value, decode: (value) => value };

/** JSON. @param check validates the value and throws if it is not a `T`. By default nothing is validated. */
export function json<T>(check: (value: unknown) => T = (value) => value as T): Codec<T> {
  return {
    encode: (value) => JSON.stringify(value),
    decode: (value) => check(JSON.parse(text.decode(value))),
  };
}
