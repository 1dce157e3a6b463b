// Checks that external data matches a type. It runs on every write, so it copies nothing and builds a message only on
// failure. Unknown fields are allowed, because newer versions may send them.
//
//   const point: Form<Point> = record<Point>({ x: integer, y: integer, label: optional(text) });
//   point({ x: 1, y: "2" })      // "y"
import { isObject } from "./is-object.ts";

/**
 * A validator. It returns the dotted path of the first invalid field, "" if the value itself is invalid, or null if the
 * value is valid. Because parameters are contravariant, the compiler rejects a form that is narrower than its field's
 * type, such as `text` for an optional string.
 */
export type Validator<T> = (value: T) => string | null;

/** The form of each field of a record. */
export type Fields<T> = { readonly [K in keyof T]-?: Validator<T[K]> };

/** A string. */
export const text: Validator<string> = (value: unknown) => (typeof value === "string" ? null : "");
/** True or false. */
export const flag: Validator<boolean> = (value: unknown) => (typeof value === "boolean" ? null : "");
/** Any number, including NaN and the infinities. */
export const number: Validator<number> = (value: unknown) => (typeof value === "number" ? null : "");
/** An integer within ±2^53. */
export const integer: Validator<number> = (value: unknown) => (Number.isSafeInteger(value) ? null : "");
/** A non-negative integer. Above 2^53 it is a bigint, which the codec keeps below 2^64. */
export const uint64: Validator<number | bigint> = (value: unknown) =>
  (Number.isSafeInteger(value) || typeof value === "bigint") && (value as number | bigint) >= 0 ? null : "";
/** A byte string. */
export const bytes: Validator<Uint8Array> = (value: unknown) => (value instanceof Uint8Array ? null : "");

/** Matches `form` or undefined. */
export function optional<T>(form: Validator<T>): Validator<T | undefined> {
  return (value) => (value === undefined ? null : form(value));
}

/** Matches `form` or null. */
export function nullable<T>(form: Validator<T>): Validator<T | null> {
  return (value) => (value === null ? null : form(value));
}

/** An array whose elements match `item`. */
export function list<T>(item: Validator<T>): Validator<readonly T[]> {
  return (values: unknown) => {
    if (!Array.isArray(values)) return "";
    for (let at = 0; at < values.length; at += 1) {
      const flaw = item(values[at] as T);
      if (flaw !== null) return within(String(at), flaw);
    }
    return null;
  };
}

/** A map with user-defined keys. */
export function map<T>(item: Validator<T>): Validator<Readonly<Record<string, T>>> {
  return (values: unknown) => {
    if (!isObject(values)) return "";
    for (const key of Object.keys(values)) {
      const flaw = item(values[key] as T);
      if (flaw !== null) return within(key, flaw);
    }
    return null;
  };
}

/** A map with arbitrary values. */
export const anyMap: Validator<Readonly<Record<string, unknown>>> = (value: unknown) => (isObject(value) ? null : "");

/** An object with these fields, and maybe others. */
export function record<T extends object>(fields: Fields<T>): Validator<T> {
  const forms = Object.entries(fields) as [string, Validator<unknown>][];
  return (value: unknown) => {
    if (!isObject(value)) return "";
    for (const [name, form] of forms) {
      const flaw = form(value[name]);
      if (flaw !== null) return within(name, flaw);
    }
    return null;
  };
}

/** A union discriminated by the field `tag`. `records` lists the remaining fields for each tag value. */
export function oneOf<T extends Record<K, string>, K extends string>(
  tag: K,
  records: { readonly [V in T[K]]: Fields<Omit<Extract<T, Record<K, V>>, K>> },
): Validator<T> {
  // Use a Map, because an untrusted tag may be "constructor".
  const forms = new Map(Object.entries<Fields<object>>(records).map(([value, fields]) => [value, record(fields)]));
  return (value: unknown) => {
    if (!isObject(value)) return "";
    const form = forms.get(value[tag] as string);
    return form === undefined ? tag : form(value);
  };
}

function within(name: string, flaw: string): string {
  return flaw === "" ? name : `${name}.${flaw}`;
}
