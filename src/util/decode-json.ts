// Decodes parsed JSON into records by the rules of Go's encoding/json, which Consul's users rely on. Keys are
// case-insensitive, an absent or null field is the zero value, and a type error names the field. A decoder is a
// function of a value and its path; the combinators below compose decoders.
//
//   const body = object({ Name: string, Port: int, Tags: list(string), Wait: duration }, { strict: true });
//   type Body = Decoded<typeof body>;
//   const request = decode(body, parseJsonBody(text));

import { assert } from "./assert.ts";
import { decodeBase64 } from "./base64.ts";
import { allocate } from "./byte-pool.ts";
import { formatDuration, parseDuration } from "./duration.ts";
import { isObject } from "./is-object.ts";
import { quote } from "./quote.ts";
import { gather, mapInSteps } from "./resumable.ts";
import { userMap } from "./user-map.ts";

/** The input does not match the decoder. The message names the field, as Go's json package does. */
export class DecodeError extends Error {
  override readonly name: string = "DecodeError";
  /** The field's dotted path ("" if unknown) and its value. */
  readonly path: string;
  readonly value: unknown;
  constructor(
    message: string,
    { path = "", value, ...options }: { path?: string; value?: unknown; cause?: unknown } = {},
  ) {
    super(message, options);
    this.path = path;
    this.value = value;
  }
}

/** `value` is undefined where a field is absent; `path` is dotted, "" at the top. @throws DecodeError */
export type Decoder<T> = (value: unknown, path: string) => T;

/** What a decoder is made of. The schemas of the OpenAPI document, forms and filters are derived from this. */
export type DecoderParts =
  | { list: Decoder<unknown> }
  | { map: Decoder<unknown> }
  | { like: Decoder<unknown> }
  | { like: Decoder<unknown>; isNullable: true }
  | { words: readonly string[] }
  | { fields: Fields; options: ObjectOptions };

/** Records on a decoder what input it takes. */
export function madeOf<T>(parts: DecoderParts, decoder: Decoder<T> & { parts?: DecoderParts }): Decoder<T> {
  decoder.parts = parts;
  return decoder;
}

/** What a decoder is made of. It must have been made by `madeOf`. */
export function partsOf({ parts }: Decoder<unknown> & { parts?: DecoderParts }): DecoderParts {
  assert(parts !== undefined, "the decoder has no parts");
  return parts;
}

/** The result type of a decoder. */
export type Decoded<D> = D extends Decoder<infer T> ? T : never;

/** Applies a decoder to a whole value. @throws DecodeError */
export function decode<T>(decoder: Decoder<T>, value: unknown): T {
  return decoder(value, "");
}

const UINT64_MAX = 0xffff_ffff_ffff_ffffn;

/** Go treats a null like a missing field. */
export function isAbsent(value: unknown): value is null | undefined {
  return value === undefined || value === null;
}

/** A string; "" when absent. */
export const string: Decoder<string> = (value, path) => {
  if (typeof value === "string") return value;
  if (isAbsent(value)) return "";
  throw wrongType(value, path, "string");
};

/** true or false; false when absent. */
export const bool: Decoder<boolean> = (value, path) => {
  if (typeof value === "boolean") return value;
  if (isAbsent(value)) return false;
  throw wrongType(value, path, "bool");
};

/** An integer within ±2^53; 0 when absent. */
export const int: Decoder<number> = (value, path) => {
  if (typeof value === "number" && Number.isSafeInteger(value)) return value;
  if (isAbsent(value)) return 0;
  throw wrongType(value, path, "int");
};

/** Any finite number; 0 when absent. */
export const float: Decoder<number> = (value, path) => {
  if (typeof value === "number" && Number.isFinite(value)) return value;
  if (typeof value === "bigint") return Number(value);
  if (isAbsent(value)) return 0;
  throw wrongType(value, path, "float64");
};

/** An integer in [0, 2^64), as a bigint above 2^53 (see `parseJson`); 0 when absent. */
export const uint64: Decoder<number | bigint> = (value, path) => {
  if (typeof value === "number" && value >= 0 && Number.isSafeInteger(value)) return value;
  if (typeof value === "bigint" && value >= 0n && value <= UINT64_MAX) return value;
  if (isAbsent(value)) return 0;
  throw wrongType(value, path, "uint64");
};

/** Nanoseconds, from a number or a string such as "10s"; 0 when absent or "". */
export const duration: Decoder<number> = (value, path) => {
  if ((typeof value === "number" || typeof value === "bigint") && Math.abs(Number(value)) < 2 ** 63)
    return Math.trunc(Number(value));
  if (isAbsent(value) || value === "") return 0;
  if (typeof value !== "string") throw wrongType(value, path, "duration");
  try {
    return parseDuration(value);
  } catch (error) {
    throw new DecodeError((error as Error).message, { cause: error, path, value });
  }
};

/** A duration in Go's format ("10s"), from a string or a number of nanoseconds; "" when absent. */
export const durationText: Decoder<string> = (value, path) =>
  isAbsent(value) || value === "" ? "" : formatDuration(duration(value, path));

/** Bytes from a base64 string; empty when absent. */
export const bytes: Decoder<Uint8Array> = (value, path) => {
  if (isAbsent(value)) return allocate(0);
  if (typeof value !== "string") throw wrongType(value, path, "[]uint8");
  try {
    return decodeBase64(value);
  } catch (error) {
    throw new DecodeError((error as Error).message, { cause: error });
  }
};

/** The value unchanged; undefined when absent. See json.ts for how to read its objects safely. */
export const raw: Decoder<unknown> = (value) => value;

/** A list; empty when absent. */
export function list<T>(item: Decoder<T>): Decoder<T[]> {
  return madeOf({ list: item }, (value, path) => {
    if (isAbsent(value)) return [];
    if (!Array.isArray(value)) throw wrongType(value, path, "list");
    return mapInSteps(value as unknown[], (entry) => item(entry, path));
  });
}

/** A map with user-defined keys that inherits nothing; empty when absent. */
export function map<T>(item: Decoder<T>): Decoder<Record<string, T>> {
  return madeOf({ map: item }, (value, path) => {
    const items = userMap<T>();
    if (isAbsent(value)) return items;
    if (!isObject(value)) throw wrongType(value, path, "map");
    return gather(Object.keys(value), items, (all, key) => (all[key] = item(value[key], join(path, key))));
  });
}

/** Like `decoder`, but returns undefined for an absent or null value. */
export function optional<T>(decoder: Decoder<T>): Decoder<T | undefined> {
  return madeOf({ like: decoder }, (value, path) => (isAbsent(value) ? undefined : decoder(value, path)));
}

/** Like `decoder`, but returns null for an absent or null value. */
export function nullable<T>(decoder: Decoder<T>): Decoder<T | null> {
  return madeOf({ like: decoder, isNullable: true }, (value, path) => (isAbsent(value) ? null : decoder(value, path)));
}

/** Like `decoder`, but returns `fallback` for an absent or null value. */
export function withDefault<T>(decoder: Decoder<T>, fallback: T): Decoder<T> {
  return madeOf({ like: decoder }, (value, path) => (isAbsent(value) ? fallback : decoder(value, path)));
}

/** Transforms the result of `decoder` with `then`, which may throw a DecodeError. */
export function mapped<T, U>(decoder: Decoder<T>, then: (value: T, path: string) => U): Decoder<U> {
  return madeOf({ like: decoder }, (value, path) => then(decoder(value, path), path));
}

export interface ObjectOptions {
  /** Refuses unknown fields instead of ignoring them. */
  strict?: boolean;
  /** Ignores underscores in keys, so `enable_tag_override` matches EnableTagOverride. */
  snakeCase?: boolean;
  /** Other names for a field: `{ CheckID: ["id"] }`. Matched like the names themselves. */
  aliases?: Readonly<Record<string, readonly string[]>>;
  /** Fields that are accepted but left out of the record. Their decoders still validate them. */
  dropped?: Fields;
}

type Fields = Readonly<Record<string, Decoder<unknown>>>;
type DecodedFields<F extends Fields> = { -readonly [K in keyof F]: Decoded<F[K]> };

/**
 * Decodes a record with exactly these fields, in this order. An absent object yields zero values. Keys match exactly or
 * else ignoring case. If several keys match one field, the last wins, as in Go.
 */
export function object<F extends Fields>(fields: F, options: ObjectOptions = {}): Decoder<DecodedFields<F>> {
  // Spread `fields` twice, so that they come first and also override dropped fields of the same name.
  const all: Fields = { ...fields, ...options.dropped, ...fields };
  const names = Object.keys(all);
  const kept = Object.keys(fields).length;
  const decoders = names.map((name) => all[name]!);
  const absent: readonly unknown[] = names.map(() => undefined);
  const fold = options.snakeCase === true ? foldSnake : foldCase;
  const slots = new Map<string, number>();
  for (const [slot, name] of names.entries()) {
    slots.set(fold(name), slot);
    for (const alias of options.aliases?.[name] ?? []) slots.set(fold(alias), slot);
  }
  // Most clients send the exact spelling, which then needs no folding.
  for (const [slot, name] of names.entries()) slots.set(name, slot);
  // A decoder is nearly always called with the same path.
  let last = { path: "", paths: names };

  return madeOf({ fields, options }, (value, path) => {
    if (path !== last.path) last = { path, paths: names.map((name) => join(path, name)) };
    const { paths } = last;
    const found = absent.slice();
    if (!isAbsent(value)) {
      if (!isObject(value)) throw wrongType(value, path, "object");
      for (const key of Object.keys(value)) {
        const slot = slots.get(key) ?? slots.get(fold(key));
        if (slot !== undefined) found[slot] = value[key];
        else if (options.strict === true) throw unknownField(value, path, key);
      }
    }
    const record: Record<string, unknown> = {};
    for (let slot = 0; slot < names.length; slot += 1) {
      if (slot >= kept && found[slot] === undefined) continue;
      const decoded = decoders[slot]!(found[slot], paths[slot]!);
      if (slot < kept) record[names[slot]!] = decoded;
    }
    return record as DecodedFields<F>;
  });
}

function unknownField(object: Record<string, unknown>, path: string, key: string): DecodeError {
  return new DecodeError(`json: unknown field ${quote(key)}`, { path: join(path, key), value: object[key] });
}

function foldCase(key: string): string {
  return key.toLowerCase();
}

/** Makes `snake_case` and `CamelCase` keys equal. */
export function foldSnake(key: string): string {
  return key.toLowerCase().replaceAll("_", "");
}

function join(path: string, key: string): string {
  return path === "" ? key : `${path}.${key}`;
}

/** The error for a value that is not of the `expected` type. */
function wrongType(value: unknown, path: string, expected: string): DecodeError {
  const where = path === "" ? "value" : `field ${path}`;
  return new DecodeError(`json: cannot unmarshal ${kindOf(value)} into ${where} of type ${expected}`, { path, value });
}

function kindOf(value: unknown): string {
  if (typeof value === "boolean") return "bool";
  if (typeof value === "number" || typeof value === "bigint") return `number ${value}`;
  if (Array.isArray(value)) return "array";
  return typeof value;
}
