// Brings the fields of a record in a stack's folder into the API's spelling, by the decoder of the route that takes it.
// A `Spot` is a value together with its position in a file, so that a problem can name its line.
import {
  bool,
  type Decoder,
  type DecoderParts,
  duration,
  durationText,
  float,
  foldSnake,
  int,
  isAbsent,
  raw,
  string,
  uint64,
} from "../../../util/decode-json.ts";
import { messageOf } from "../../../util/error-reason.ts";
import { expectedNames } from "./problems.ts";
import { type Data, FromEnv, isData, type Spot } from "./source.ts";

/** Why a folder may not set a field, by its dotted path without indexes. An empty value is passed over. */
export type Refusals = ReadonlyMap<string, string>;

type AnyDecoder = Decoder<unknown> & { parts?: DecoderParts };
type ObjectParts = Extract<DecoderParts, { fields: unknown }>;

/** What a duration looks like, for messages. */
export const A_DURATION = 'a duration such as "10s"';

const EXPECTED = new Map<AnyDecoder, string>([
  [string, "a string"],
  [bool, "true or false"],
  [int, "a whole number"],
  [float, "a number"],
  [uint64, "a whole number from 0 to 2^64 - 1"],
  [duration, A_DURATION],
  [durationText, A_DURATION],
]);
const TAKE_STRINGS = new Set<AnyDecoder>([string, raw, duration, durationText]);

/** The fields that are set and valid. Each of the others is a problem. */
export const fieldsAt = (spot: Spot, decoder: Decoder<unknown>, refusals: Refusals = new Map()): Data =>
  (normal(spot, decoder, "", refusals) as Data | undefined) ?? {};

/** The spot of a field in any spelling, or else that of the object. */
export function spotOf(spot: Spot, name: string): Spot {
  const key = isData(spot.value) ? Object.keys(spot.value).find((each) => foldSnake(each) === foldSnake(name)) : null;
  return isAbsent(key) ? spot : spot.at(key);
}

/** True if the object has this field in any spelling, be it valid or not. */
export function hasField(spot: Spot, name: string): boolean {
  const field = spotOf(spot, name);
  return field !== spot && !isAbsent(field.value);
}

function normal(spot: Spot, decoder: AnyDecoder, path: string, refusals: Refusals): unknown {
  const { parts } = decoder;
  if (parts === undefined || "words" in parts) return scalar(spot, decoder);
  if ("like" in parts) return normal(spot, parts.like, path, refusals);
  if ("list" in parts)
    return spot
      .items()
      .map((item) => normal(item, parts.list, path, refusals))
      .filter((item) => item !== undefined);
  // In HCL, an object may be written as several blocks.
  const blocks = spot.items();
  if (!blocks.every(({ value }) => isData(value))) return spot.expected("an object");
  const given = blocks.flatMap((block) => block.fields());
  if ("fields" in parts) return blocks.length > 1 ? spot.expected("one object") : struct(given, parts, path, refusals);
  const entries = new Map<string, unknown>();
  for (const [key, inner] of given) {
    if (entries.has(key)) inner.refuse("is given twice");
    const value = normal(inner, parts.map, path, refusals);
    if (value !== undefined) entries.set(key, value);
  }
  return Object.fromEntries(entries);
}

function scalar(spot: Spot, decoder: AnyDecoder): unknown {
  const { value } = spot;
  if (value instanceof FromEnv && TAKE_STRINGS.has(decoder)) return value;
  try {
    decoder(value, "it");
    return value;
  } catch (error) {
    const expected = EXPECTED.get(decoder);
    if (expected === undefined) return spot.refuse(messageOf(error));
    const isRightSort = expected === A_DURATION ? typeof value === "string" : typeof value === typeof decoder(null, "");
    return isRightSort ? spot.refuse(`expected ${expected}`) : spot.expected(expected);
  }
}

function struct(given: [string, Spot][], { fields, options }: ObjectParts, path: string, refusals: Refusals): Data {
  const names = Object.keys(fields).filter((name) => name !== "ModifyIndex");
  const all = { ...options.dropped, ...fields };
  const isSpelt = (name: string, key: string): boolean =>
    [name, ...(options.aliases?.[name] ?? [])].some((each) => foldSnake(each) === foldSnake(key));
  const within = (name: string): string => (path === "" ? name : `${path}.${name}`);
  const seen = new Set<string>();
  const data: Data = {};
  for (const [key, spot] of given) {
    const name = Object.hasOwn(all, key) ? key : Object.keys(all).find((each) => isSpelt(each, key));
    if (name === undefined) {
      const allowed = names.filter((each) => !refusals.has(within(each)));
      spot.refuse(`unknown field; ${expectedNames(key, allowed)}`);
    } else if (seen.has(name)) spot.refuse(`${name} is given twice`);
    else if (refusals.has(within(name))) {
      if (spot.value) spot.refuse(refusals.get(within(name))!);
    } else if (!isAbsent(spot.value)) {
      seen.add(name);
      const value = normal(spot, all[name]!, within(name), refusals);
      if (value !== undefined && names.includes(name)) data[name] = value;
    }
  }
  return data;
}

/** A field that names a record. Null after a problem, also one that `fieldsAt` has added. */
export function nameAt(spot: Spot, field: string, value: unknown): string | null {
  const at = spotOf(spot, field);
  if (typeof value === "string" && value !== "") return value;
  if (value instanceof FromEnv) at.refuse("names the record, so it cannot come from the environment");
  else if (value === "" || !hasField(spot, field)) spot.refuse(`expected a field ${field} that is not empty`);
  return null;
}
