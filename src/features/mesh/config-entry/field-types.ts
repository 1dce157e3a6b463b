// Field types for configuration entries. Input is lenient: JSON or HCL, CamelCase or snake_case, strings for numbers, a
// single object for a list. The stored form is canonical: it uses Consul's names and omits the zero values that Consul
// omits.
//
//   struct({ Mode: text, Paths: list(struct({ Path: text, ListenerPort: whole })), Meta: map(text) })
import { parseBool } from "../../../util/parse-bool.ts";
import type { UserMap } from "../../../types/records.ts";
import { foldSnake, isAbsent } from "../../../util/decode-json.ts";
import { formatDuration, parseDuration } from "../../../util/duration.ts";
import { isObject } from "../../../util/is-object.ts";
import { quote } from "../../../util/quote.ts";
import { gather, mapInSteps } from "../../../util/resumable.ts";
import { userMap } from "../../../util/user-map.ts";

/** The type of a field. */
export interface EntryField {
  /** The name of a Go type, or what the field is made of. The OpenAPI document derives schemas from this. */
  readonly type:
    | string
    | { list: EntryField }
    | { map: EntryField }
    | { fields: NamedEntryFields }
    | { words: readonly string[] };
  /**
   * Returns the stored form of a value. `path` is dotted. Unknown keys below it are added to `unknown`.
   * @throws Error naming the path if the value has the wrong type.
   */
  read(value: unknown, path: string, unknown: string[]): unknown;
  /** The value of an absent field. */
  zero(): unknown;
  /** True for values that Go omits under `omitempty`. */
  isZero(value: unknown): boolean;
  /** Whether the field is included even when it is zero. */
  readonly shown: boolean;
  /** Alternative names accepted in input. */
  readonly aliases: readonly string[];
  /** Validates a decoded value and adds any problems to `faults`. The rules are in `field-rules.ts`. */
  check(value: unknown, path: string, faults: string[]): void;
}

/** An object's fields under Consul's names, in output order. */
export type NamedEntryFields = Readonly<Record<string, EntryField>>;

/** A check that accepts every value. */
const anything = (): void => {};

function wrongType(value: unknown, path: string, expected: string): Error {
  const got = Array.isArray(value) ? "list" : typeof value === "object" ? "map" : typeof value;
  return new Error(`1 error(s) decoding:\n\n* '${path}' expected type '${expected}', got unconvertible type '${got}'`);
}

function scalar<T extends string | number | bigint | boolean>(
  zero: T,
  expected: string,
  convert: (value: string | number | bigint | boolean) => T | null,
): EntryField {
  return {
    type: expected,
    read(value, path) {
      if (isAbsent(value)) return zero;
      const sole = soleItem(value);
      const read = typeof sole === "object" ? null : convert(sole as string | number | bigint | boolean);
      if (read === null) throw wrongType(value, path, expected);
      return read;
    },
    zero: () => zero,
    isZero: (value) => value === zero,
    shown: false,
    aliases: [],
    check: anything,
  };
}

function isEmptyMap(value: unknown): boolean {
  return value === null || (isObject(value) && Object.keys(value).length === 0);
}

/** Unwraps a one-item list, which HCL may produce for a single value. */
const soleItem = (value: unknown): unknown =>
  Array.isArray(value) && value.length === 1 ? (value[0] as unknown) : value;

/** Any string. */
export const text: EntryField = scalar("", "string", (value) =>
  typeof value === "boolean" ? (value ? "1" : "0") : String(value),
);

/** A string, converted to lower case. */
export const lowerText: EntryField = scalar("", "string", (value) => String(value).toLowerCase());

/** True or false. */
export const flag: EntryField = scalar(false, "bool", (value) => {
  if (typeof value === "string") return value === "" ? false : parseBool(value);
  return Boolean(value);
});

function integer(min: number, max: number, expected: string): EntryField {
  return scalar(0, expected, (value) => {
    const number =
      typeof value === "string" && !/^[+-]?\d*$/.test(value.trim()) ? Number.NaN : Math.trunc(Number(value));
    return number >= min && number <= max ? number : null;
  });
}
/** An integer. */
export const whole: EntryField = integer(Number.MIN_SAFE_INTEGER, Number.MAX_SAFE_INTEGER, "int");
/** An unsigned 32-bit integer. */
export const count: EntryField = integer(0, 2 ** 32 - 1, "uint32");

/** A floating-point number. */
export const decimal: EntryField = scalar(0, "float32", (value) => {
  const number = Number(value);
  return Number.isFinite(number) ? number : null;
});

/** Go's durations have 64 bits. */
const NANOSECONDS_MAX = 2 ** 63;

function nanoseconds(value: string | number | bigint | boolean): number | null {
  if (typeof value !== "string") return Math.abs(Number(value)) < NANOSECONDS_MAX ? Math.trunc(Number(value)) : null;
  if (value === "") return 0;
  try {
    return parseDuration(value);
  } catch {
    return null;
  }
}
const shownDuration = (ns: number | null): string | null => (ns === null ? null : ns === 0 ? "" : formatDuration(ns));
const negativeDuration = (shownAs: string, path: string): string => `Bad ${path} '${shownAs}', must be >= 0`;

/** A duration that is shown as nanoseconds. */
export const duration: EntryField = {
  ...scalar(0, "time.Duration", nanoseconds),
  check(value, path, faults) {
    if ((value as number) < 0) faults.push(negativeDuration(formatDuration(value as number), path));
  },
};
/** A duration that is shown as a string such as "5s". */
export const durationText: EntryField = {
  ...scalar("", "time.Duration", (value) => shownDuration(nanoseconds(value))),
  check(value, path, faults) {
    if ((value as string).startsWith("-")) faults.push(negativeDuration(value as string, path));
  },
};

/** Arbitrary user data, copied into objects without a prototype. */
export const opaque: EntryField = {
  type: "any",
  read: (value) => (isAbsent(value) ? null : plain(value)),
  zero: () => null,
  isZero: isEmptyMap,
  shown: false,
  aliases: [],
  check: anything,
};

/** Like `opaque`, but the value must be a map. */
export const opaqueMap: EntryField = {
  ...opaque,
  type: { map: opaque },
  read(value, path) {
    if (isAbsent(value)) return null;
    const object = soleItem(value);
    if (!isObject(object)) throw wrongType(value, path, "map");
    return plain(object);
  },
};

function plain(value: unknown): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return mapInSteps(value, plain);
  const object = value as Record<string, unknown>;
  return gather(Object.keys(object), userMap<unknown>(), (copy, key) => (copy[key] = plain(object[key])));
}

/** Reads the items of a list or a map into `empty`, perhaps in several steps. */
function readItems<R extends object>(item: EntryField, given: object, empty: R, path: string, unknown: string[]): R {
  const keys: (string | number)[] = Array.isArray(given) ? [...given.keys()] : Object.keys(given);
  const all = gather(keys, { items: empty, unknown: [] as string[] }, (read, key) => {
    // A step can end inside the item, which then begins again.
    const own: string[] = [];
    (read.items as Record<string, unknown>)[key] = item.read(
      (given as Record<string, unknown>)[key],
      `${path}[${key}]`,
      own,
    );
    for (const each of own) read.unknown.push(each);
  });
  for (const each of all.unknown) unknown.push(each);
  return all.items;
}

/** Includes the field even when it is zero. */
export const shown = (field: EntryField): EntryField => ({ ...field, shown: true });

/** Adds alternative names to a field. */
export const alias = (field: EntryField, ...aliases: readonly string[]): EntryField => ({ ...field, aliases });

/** Like a Go pointer: null when absent, so an explicit zero value is preserved. */
export const pointer = (field: EntryField): EntryField => ({
  ...field,
  read: (value, path, unknown) => (isAbsent(value) ? null : field.read(value, path, unknown)),
  zero: () => null,
  isZero: (value) => value === null,
  check: (value, path, faults) => (value === null ? undefined : field.check(value, path, faults)),
});

/** A list. A single value is read as a one-item list. */
export const list = (item: EntryField): EntryField => ({
  type: { list: item },
  read(value, path, unknown) {
    if (isAbsent(value)) return null;
    return readItems(item, Array.isArray(value) ? value : [value], [], path, unknown);
  },
  zero: () => null,
  isZero: (value) => value === null || (value as unknown[]).length === 0,
  shown: false,
  aliases: [],
  check(value, path, faults) {
    for (const [at, each] of ((value ?? []) as unknown[]).entries()) item.check(each, `${path}[${at}]`, faults);
  },
});

/** A list of strings. */
export const texts: EntryField = list(text);

/** A map with user-defined keys. */
export const map = (item: EntryField): EntryField => ({
  type: { map: item },
  read(value, path, unknown) {
    if (isAbsent(value)) return null;
    const object = soleItem(value);
    if (!isObject(object)) throw wrongType(value, path, "map");
    return readItems(item, object, userMap(), path, unknown);
  },
  zero: () => null,
  isZero: isEmptyMap,
  shown: false,
  aliases: [],
  check(value, path, faults) {
    for (const [key, each] of Object.entries(value ?? {})) item.check(each, `${path}[${key}]`, faults);
  },
});

/** An object that is always present, but may be empty. */
export function struct(fields: NamedEntryFields): EntryField {
  const names = namesOf(fields);
  return {
    type: { fields },
    read(value, path, unknown) {
      const object = isAbsent(value) ? {} : soleItem(value);
      if (!isObject(object)) throw wrongType(value, path, "map");
      return readFields(fields, names, object, path, unknown);
    },
    zero: () => readFields(fields, names, {}, "", []),
    isZero: () => false,
    shown: true,
    aliases: [],
    check: (value, path, faults) => checkFields(fields, value as UserMap<unknown>, path, faults),
  };
}

/** An object that may be absent. */
export const optional = (fields: NamedEntryFields): EntryField => ({ ...pointer(struct(fields)), shown: false });

function namesOf(fields: NamedEntryFields): ReadonlyMap<string, string> {
  const names = new Map<string, string>();
  for (const [name, field] of Object.entries(fields))
    for (const each of [name, ...field.aliases]) names.set(foldSnake(each), name);
  return names;
}

/** Returns a decoder for a whole entry. It adds unrecognised keys to `unknown`. */
export function fieldReader(
  fields: NamedEntryFields,
): (object: Record<string, unknown>, unknown: string[]) => UserMap<unknown> {
  const names = namesOf(fields);
  return (object, unknown) => readFields(fields, names, object, "", unknown);
}

/** Fields of Consul Enterprise, which clients may send empty. */
const ENTERPRISE = /^(?:namespace|partition|samenessgroup)$/;

function readFields(
  fields: NamedEntryFields,
  names: ReadonlyMap<string, string>,
  object: Record<string, unknown>,
  path: string,
  unknown: string[],
): UserMap<unknown> {
  const given = new Map<string, unknown>();
  for (const key of Object.keys(object)) {
    const name = names.get(foldSnake(key));
    if (name === undefined) {
      if (object[key] || !ENTERPRISE.test(foldSnake(key))) unknown.push(within(path, key));
    } else if (!isAbsent(object[key])) given.set(name, object[key]);
  }
  const read = userMap<unknown>();
  for (const [name, field] of entriesOf(fields)) {
    const value = given.has(name) ? field.read(given.get(name), within(path, name), unknown) : field.zero();
    if (field.shown || !field.isZero(value)) read[name] = value;
  }
  return read;
}

/** Validates the fields of a decoded object and adds any problems to `faults`. */
export function checkFields(fields: NamedEntryFields, object: UserMap<unknown>, path: string, faults: string[]): void {
  for (const [name, field] of entriesOf(fields))
    if (field.check !== anything)
      field.check(Object.hasOwn(object, name) ? object[name] : field.zero(), within(path, name), faults);
}

const entries = new WeakMap<NamedEntryFields, [string, EntryField][]>();

/** Listing the fields again for each of thousands of items would cost more than reading them. */
function entriesOf(fields: NamedEntryFields): [string, EntryField][] {
  return entries.getOrInsertComputed(fields, Object.entries);
}

const within = (path: string, key: string): string => (path === "" ? key : `${path}.${key}`);

/** Each item of a list can have several faults, which would make a reply of megabytes. */
const FAULTS_SHOWN_MAX = 100;

/** Joins errors into one message, in the format of Go's multierror. */
export function listed(faults: readonly string[], explain: (fault: string) => string = String): string {
  const head = faults.length === 1 ? "1 error occurred:" : `${faults.length} errors occurred:`;
  const shown = faults.slice(0, FAULTS_SHOWN_MAX).map(explain);
  if (shown.length < faults.length) shown.push(`and ${faults.length - shown.length} more`);
  return `${head}\n\t${shown.map((fault) => `* ${fault}`).join("\n\t")}\n\n`;
}

/** The error message for an unknown key. */
export function unknownKey(path: string): string {
  const enterprise = path.toLowerCase().endsWith("namespace") ? ", namespaces are a consul enterprise feature" : "";
  return `invalid config key ${quote(path)}${enterprise}`;
}
