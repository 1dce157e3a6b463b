// Writes the result of an `update` through `json(schema)`. A schema drops fields and transforms others, and cannot be
// run backwards. So this applies only the function's changes to the stored JSON, and reads the result once more.
// Plain `json()` takes the same way if the value has an integer that parsing would round.
import { parseJson, stringifyJson } from "../json.ts";
import { identityOf } from "../process-wide.ts";
import { type Codec, json } from "./codec.ts";

type Fields = Record<string, unknown>;

/** A part of the parsed value, as it was before the function could change it. */
interface Origin {
  /** Its JSON in the store. Undefined if the schema added it, as with a default. */
  readonly stored?: unknown;
  /** See `print`. */
  readonly printed?: string;
  /** Its fields or items, if it has the same form as in the store. */
  readonly parts?: ReadonlyMap<string, Origin>;
}

/** Gives the text to store for a changed value, and what a read of that gives. @throws Error if something is lost */
export type WriteBack<T> = (changed: T) => [encoded: string | Uint8Array, value: T];

/**
 * Call this before anything can change `value`.
 * @param bytes what `value` was decoded from, unless the key is missing
 */
export function writeBack<T>(key: string, codec: Codec<T>, value: T | null, bytes?: Uint8Array): WriteBack<T> {
  const stored = "isChecked" in codec.encode || codec === json() ? new TextDecoder().decode(bytes) : null;
  // Without a schema, only an integer that is too long for a number can be lost.
  if (stored === null || (codec === json() && !/\d{16}/.test(stored)))
    return (changed) => [codec.encode(changed), changed];
  const origins = new Map<unknown, Origin>();
  const rootOf = (parsed: unknown): Origin | undefined =>
    bytes && originOf(parseJson(stored), parsed, codec.decode(bytes), origins);
  // If reading has lost nothing, it does not matter which object came from where.
  const isIntact = !!bytes && stringifyJson(value) === stored;
  const before = isIntact ? undefined : rootOf(value);
  const refuse = (path: readonly string[]): never => {
    throw new Error(
      `${key}: nothing was written, because ${path.length ? JSON.stringify(path.join(".")) : "the value"} would lose ` +
        "or alter data: change objects in place instead of copying them, or use json() and no schema",
    );
  };
  const decode = (encoded: string): T => {
    try {
      return codec.decode(new TextEncoder().encode(encoded));
    } catch (cause) {
      const advice = "correct it, or if the schema has a transform, make this change with json() and no schema";
      throw new Error(`${key}: nothing was written, because the schema rejects the new value: ${advice}\n${cause}`, {
        cause,
      });
    }
  };
  return (changed) => {
    const encoded = stringifyJson(isIntact ? changed : merged(changed, before, origins, refuse));
    const read = decode(encoded);
    if (isIntact && print(read) === print(changed)) return [encoded, read];
    const root = isIntact ? rootOf(codec.decode(bytes)) : before;
    const path = misreadAt(changed, read, root);
    return path ? refuse(path) : [encoded, read];
  };
}

/** @param again the same part from a second decoding. @param origins gets each stored object, by its parsed form */
function originOf(stored: unknown, parsed: unknown, again: unknown, origins: Map<unknown, Origin>): Origin {
  const printed = print(parsed);
  // A default that differs each time, such as an ID, counts as a change. Otherwise the next read would have another.
  if (stored === undefined) return printed === print(again) ? { printed } : {};
  if (!isSameForm(stored, parsed)) return { stored, printed };
  const parts = new Map<string, Origin>();
  for (const [name, part] of Object.entries(parsed as Fields))
    if (part !== undefined) parts.set(name, originOf(fieldOf(stored, name), part, fieldOf(again, name), origins));
  const origin = { stored, printed, parts };
  origins.set(parsed, origin);
  return origin;
}

/** The JSON to store for `changed`. */
function merged(
  changed: unknown,
  root: Origin | undefined,
  origins: ReadonlyMap<unknown, Origin>,
  refuse: (path: readonly string[]) => never,
): unknown {
  const used = new Set<Origin>();
  /** Items and fields. Nothing shows whether one that is gone was removed, or was replaced by an edited copy. */
  const oldItems: [Origin, string[]][] = [];

  const merge = (value: unknown, here: Origin | undefined, path: string[]): unknown => {
    // An object that was moved takes its unknown fields along.
    const origin = origins.get(value) ?? here ?? {};
    const { stored, printed, parts } = origin;
    used.add(origin);
    if (!parts && printed === print(value)) return stored;
    const isTransformed = !parts && Object(stored) === stored;
    if (isTransformed && value !== null && !isWhole(origin)) refuse(path);
    if (Array.isArray(value)) return mergeItems(value, Array.isArray(stored) ? origin : {}, path);
    return isRecord(value) ? mergeFields(value, isRecord(stored) ? origin : {}, path) : value;
  };

  const mergeFields = (value: Fields, { stored = {}, parts }: Origin, path: string[]): Fields => {
    const fields = new Map(Object.entries(stored as Fields));
    const hasUnknown = [...fields.keys()].some((name) => !parts?.has(name));
    for (const name of parts?.keys() ?? []) {
      // The schema may have made this field from one with another name, and would do so again.
      if (fieldOf(value, name) === undefined && !fields.delete(name) && hasUnknown) refuse([...path, name]);
    }
    const copies = Object.keys(value).filter((name) => isRecord(value[name]) && !origins.has(value[name]));
    const now = new Map(copies.map((name) => [name, print(value[name])]));
    const gained = new Set(
      copies.filter((name) => now.get(name) !== parts?.get(name)?.printed).map((name) => now.get(name)),
    );
    const hasNewName = copies.some((name) => !parts?.has(name));
    for (const [name, part] of parts ?? []) {
      const field = fieldOf(value, name);
      // Its copy may be under another name now, where it would get other unknown fields, or none.
      if (field === undefined && hasNewName) oldItems.push([part, [...path, name]]);
      if (gained.has(part.printed) && print(field) !== part.printed && !isWhole(part)) refuse([...path, name]);
    }
    for (const [name, field] of Object.entries(value))
      if (field !== undefined) fields.set(name, merge(field, parts?.get(name), [...path, name]));
    return Object.fromEntries(fields);
  };

  const mergeItems = (value: unknown[], { parts }: Origin, path: string[]): unknown[] => {
    const present = new Set(value.map((item) => origins.get(item)));
    const equals = new Map<string | undefined, Origin[]>();
    for (const part of [...(parts?.values() ?? [])].reverse()) {
      oldItems.push([part, path]);
      if (present.has(part)) continue;
      if (!equals.has(part.printed)) equals.set(part.printed, []);
      equals.get(part.printed)!.push(part);
    }
    return value.map((item, at) =>
      merge(item, origins.get(item) ?? equals.get(print(item))?.pop(), [...path, `${at}`]),
    );
  };

  const result = merge(changed, root, []);
  for (const [item, path] of oldItems) if (!used.has(item) && !isWhole(item)) refuse(path);
  return result;
}

/** The path of a change that `read` does not show. Other fields may differ, since a schema can derive them. */
function misreadAt(value: unknown, read: unknown, origin?: Origin): string[] | undefined {
  const printed = print(value);
  if (value === undefined || printed === origin?.printed || printed === print(read)) return undefined;
  if (!isSameForm(value, read)) return [];
  for (const [name, part] of Object.entries(value as Fields)) {
    const path = misreadAt(part, fieldOf(read, name), Array.isArray(value) ? undefined : origin?.parts?.get(name));
    if (path) return [name, ...path];
  }
  return undefined;
}

/** Whether the parsed value has all that is stored. */
function isWhole({ stored, printed, parts }: Origin): boolean {
  if (!parts) return stored === undefined || print(stored) === printed;
  return Object.keys(stored as Fields).every((name) => parts.has(name) && isWhole(parts.get(name)!));
}

/** A text that is the same for equal values, also for those that JSON lacks. The order of fields does not count. */
function print(value: unknown): string {
  if (Object(value) !== value) return typeof value === "string" ? JSON.stringify(value) : String(value);
  const { toJSON } = value as Fields;
  if (typeof toJSON === "function") return print(toJSON.call(value));
  if (Array.isArray(value)) return `[${value.map(print)}]`;
  if (Symbol.iterator in (value as object)) return `<${Array.from(value as Iterable<unknown>, print)}>`;
  if (!isRecord(value)) return `#${identityOf(value as object)}`;
  const names = Object.keys(value).filter((name) => value[name] !== undefined);
  return `{${names.sort().map((name) => JSON.stringify(name) + print(value[name]))}}`;
}

/** Whether this is an object that consists of its fields, unlike a Date, a Set or a RegExp. */
function isRecord(value: unknown): value is Fields {
  if (!value || typeof value !== "object" || Symbol.iterator in value) return false;
  // A comparison with `Object.prototype` would miss the objects of another realm.
  const isPlain = !Object.getPrototypeOf(Object.getPrototypeOf(value) ?? value);
  return typeof (value as Fields).toJSON !== "function" && (isPlain || Object.keys(value).length > 0);
}

const isSameForm = (one: unknown, other: unknown): boolean =>
  Array.isArray(one) ? Array.isArray(other) && one.length === other.length : isRecord(one) && isRecord(other);

const fieldOf = (value: unknown, name: string): unknown =>
  Object.hasOwn(Object(value), name) ? (value as Fields)[name] : undefined;
