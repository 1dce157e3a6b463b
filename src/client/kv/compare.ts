// Compares the values that a schema has parsed, so that `update` can tell what the program's function has changed. They
// need not be JSON: a schema may return a Date or a Set.
import { identityOf } from "../process-wide.ts";

/** An object that consists of its fields. */
export type FieldRecord = Record<string, unknown>;

/** A text that is the same for equal values, also for those that JSON lacks. The order of fields does not count. */
export function print(value: unknown): string {
  if (Object(value) !== value) return typeof value === "bigint" ? `${value}` : `${JSON.stringify(value)}`;
  const { toJSON } = value as FieldRecord;
  if (typeof toJSON === "function") return print(toJSON.call(value));
  if (Array.isArray(value)) return `[${value.map(print)}]`;
  if (Symbol.iterator in (value as object)) return `<${Array.from(value as Iterable<unknown>, print)}>`;
  if (!isRecord(value)) return `#${identityOf(value as object)}`;
  const names = Object.keys(value).filter((name) => value[name] !== undefined);
  return `{${names.sort().map((name) => JSON.stringify(name) + print(value[name]))}}`;
}

/** Whether this is an object that consists of its fields, unlike a Date, a Set or a RegExp. */
export function isRecord(value: unknown): value is FieldRecord {
  if (!value || typeof value !== "object" || Symbol.iterator in value) return false;
  // A comparison with `Object.prototype` would miss the objects of another realm.
  const isPlain = !Object.getPrototypeOf(Object.getPrototypeOf(value) ?? value);
  return typeof (value as FieldRecord).toJSON !== "function" && (isPlain || Object.keys(value).length > 0);
}

/** Whether both are records, or lists of one length. */
export const isSameForm = (one: unknown, other: unknown): boolean =>
  Array.isArray(one) ? Array.isArray(other) && one.length === other.length : isRecord(one) && isRecord(other);

/** An own field or item of any value. */
export const fieldOf = (value: unknown, name: string): unknown =>
  Object.hasOwn(Object(value), name) ? (value as FieldRecord)[name] : undefined;

/** The part of `value` that `path` leads to, if any. */
export const partAt = (value: unknown, path: readonly string[]): unknown => path.reduce(fieldOf, value);
