// Whether plain data from elsewhere has the form that a type says: without a copy, and without a word while all is well, since it
// is asked of every write. Fields that a form does not name are let through: newer versions may send some.
//
//   const point: Form<Point> = record<Point>({ x: integer, y: integer, label: optional(text) });
//   point({ x: 1, y: "2" })      // "y"

/**
 * The dotted path of the first field that has not the form, "" for the value itself; null when it has it. A function takes what its
 * parameter says or more: the compiler refuses a form that is narrower than its field, such as `text` for one that may be absent.
 */
export type Form<T> = (value: T) => string | null;

/** The form of each field of a record. */
export type Fields<T> = { readonly [K in keyof T]-?: Form<T[K]> };

/** A string. */
export const text: Form<string> = (value: unknown) => (typeof value === "string" ? null : "");
/** True or false. */
export const flag: Form<boolean> = (value: unknown) => (typeof value === "boolean" ? null : "");
/** Any number, not finite ones too. */
export const number: Form<number> = (value: unknown) => (typeof value === "number" ? null : "");
/** An integer within ±2^53. */
export const integer: Form<number> = (value: unknown) => (Number.isSafeInteger(value) ? null : "");
/** No less than 0; past 2^53 a bigint, which the codec keeps below 2^64. */
export const uint64: Form<number | bigint> = (value: unknown) =>
  (Number.isSafeInteger(value) || typeof value === "bigint") && (value as number | bigint) >= 0 ? null : "";
/** A byte string. */
export const bytes: Form<Uint8Array> = (value: unknown) => (value instanceof Uint8Array ? null : "");

/** As `form`, or absent. */
export function optional<T>(form: Form<T>): Form<T | undefined> {
  return (value) => (value === undefined ? null : form(value));
}

/** As `form`, or null. */
export function nullable<T>(form: Form<T>): Form<T | null> {
  return (value) => (value === null ? null : form(value));
}

/** An array of such items. */
export function list<T>(item: Form<T>): Form<readonly T[]> {
  return (values: unknown) => {
    if (!Array.isArray(values)) return "";
    for (let at = 0; at < values.length; at += 1) {
      const flaw = item(values[at] as T);
      if (flaw !== null) return within(String(at), flaw);
    }
    return null;
  };
}

/** A map with keys of the user. */
export function map<T>(item: Form<T>): Form<Readonly<Record<string, T>>> {
  return (values: unknown) => {
    if (!isObject(values)) return "";
    for (const key of Object.keys(values)) {
      const flaw = item(values[key] as T);
      if (flaw !== null) return within(key, flaw);
    }
    return null;
  };
}

/** A map of whatever there is. */
export const anyMap: Form<Readonly<Record<string, unknown>>> = (value: unknown) => (isObject(value) ? null : "");

/** An object with these fields, and maybe others. */
export function record<T extends object>(fields: Fields<T>): Form<T> {
  const forms = Object.entries(fields) as [string, Form<unknown>][];
  return (value: unknown) => {
    if (!isObject(value)) return "";
    for (const [name, form] of forms) {
      const flaw = form(value[name]);
      if (flaw !== null) return within(name, flaw);
    }
    return null;
  };
}

/** One of several records, told apart by the text in the field `tag`: for each text the other fields. */
export function oneOf<T extends Record<K, string>, K extends string>(
  tag: K,
  records: { readonly [V in T[K]]: Fields<Omit<Extract<T, Record<K, V>>, K>> },
): Form<T> {
  // A map: a tag from elsewhere may be "constructor".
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

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value) && !(value instanceof Uint8Array);
}
