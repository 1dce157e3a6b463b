// Codecs for KV values.
import { type StandardSchema, validated } from "./schema.ts";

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

const anyJson: Codec<unknown> = {
  encode: (value) => JSON.stringify(value),
  // This decoder drops a byte order mark, which some editors write and JSON does not allow.
  decode: (value) => JSON.parse(new TextDecoder().decode(value)),
};

/** JSON that a synchronous Standard Schema validates, as from Zod, Valibot or ArkType. `set` is not checked. */
export function json<T>(schema: StandardSchema<T>): Codec<T>;
/** JSON. `check` validates the value and throws if it is not a `T`. By default nothing is validated. */
export function json<T>(check?: (value: unknown) => T): Codec<T>;
export function json<T>(check?: StandardSchema<T> | ((value: unknown) => T)): Codec<T> {
  // Replicas with the same codec share their decoded value.
  if (!check) return anyJson as Codec<T>;
  return {
    // The mark tells `update` that `decode` may drop or transform fields. A codec that replaces `encode` loses it.
    encode: Object.assign((value: T) => anyJson.encode(value), { isChecked: true }),
    // ArkType's schemas are functions too, which return their errors.
    decode: (value) => ("~standard" in check ? validated(check, anyJson.decode(value)) : check(anyJson.decode(value))),
  };
}
