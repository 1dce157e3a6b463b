// Writes the result of an `update` through `json(schema)`. A schema may strip or convert stored fields, and cannot be
// run backwards, so simply encoding the result could lose data.
//
// It writes the function's result, plus the fields that the schema stripped. If the schema cannot read its own output,
// what the function left alone stays as stored instead. Plain `json()` takes the same way if the value has an integer
// that parsing would round.
import { parseJson, stringifyJson } from "../json.ts";
import { type Codec, json } from "./codec.ts";
import { type FieldRecord, fieldOf, isSameForm, partAt, print } from "./compare.ts";
import { type MergeChoices, merged, type PartOrigin, originsOf, strippedFrom } from "./origins.ts";

/** Gives the text to store for a changed value, and what a read of that gives. @throws Error if something is lost */
export type WriteBack<T> = (changed: T) => [encoded: string | Uint8Array, value: T];

/** Applies the schema to a text. Undefined if it is rejected. */
type Reader<T> = (text: string) => T | undefined;
/** Gives the text of the changed value. */
type Writer = (keepsStripped: MergeChoices["keepsStripped"], unchanged: MergeChoices["unchanged"]) => string;

/**
 * Call this before anything can change `value`.
 * @param bytes what `value` was decoded from, unless the key is missing
 */
export function writeBack<T>(key: string, codec: Codec<T>, value: T | null, bytes?: Uint8Array): WriteBack<T> {
  const stored = "isChecked" in codec.encode || codec === json() ? new TextDecoder().decode(bytes) : null;
  // Without a schema, only an integer that is too long for a number can be lost.
  if (stored === null || (codec === json() && !/\d{16}/.test(stored)))
    return (changed) => [codec.encode(changed), changed];
  let cause: unknown;
  const read: Reader<T> = (text) => {
    try {
      return codec.decode(new TextEncoder().encode(text));
    } catch (error) {
      cause = error;
      return undefined;
    }
  };
  const fail = (reason: string, options?: ErrorOptions): never => {
    throw new Error(`${key}: nothing was written, because ${reason}`, options);
  };
  const refuse: MergeChoices["refuse"] = (path, mayBeCopied) =>
    fail(`${nameOf(path)} would lose stored data: ${mayBeCopied ? IN_PLACE : ""}${NO_SCHEMA}`);
  const isReadBack = (output: unknown): boolean => print(read(stringifyJson(output))) === print(output);
  // If reading has lost nothing, it does not matter which object came from where.
  const isIntact = !bytes || stringifyJson(value) === stored;
  const origins = isIntact ? undefined : originsOf(stored, value, read);
  const wasReadBack = isIntact || isReadBack(value);

  return (changed) => {
    const plain = stringifyJson(changed);
    const write: Writer = (keepsStripped, unchanged) =>
      origins ? stringifyJson(merged(changed, origins, { keepsStripped, unchanged, refuse })) : plain;
    const expected = wasReadBack ? read(plain) : undefined;
    // A schema may normalise the result, as `trim` does. Unlike a conversion, that changes nothing the second time.
    // What JSON itself drops, such as the items of a Set, is not normalised but lost.
    const isNormalised = (): boolean => print(parseJson(plain)) === print(changed) && isReadBack(expected);
    if (expected !== undefined && (print(expected) === print(changed) || isNormalised())) {
      const result = withStripped(changed, expected, write, (text) => (text === plain ? expected : read(text)));
      if (result) return result;
    }
    const encoded = withStoredForms(write, read);
    const result = read(encoded);
    if (result === undefined)
      return fail(`the schema rejects the new value: correct it, or for a transform, ${NO_SCHEMA}\n${cause}`, {
        cause,
      });
    const path = misreadAt(changed, result, (origins ?? (bytes && originsOf(stored, read(stored), read)))?.root);
    return path ? fail(`the schema would read ${nameOf(path)} back as another value: ${NO_SCHEMA}`) : [encoded, result];
  };
}

const IN_PLACE = "change objects in place instead of copying them, remove and add them in separate updates, or ";
const NO_SCHEMA = "make this change with json() and no schema";

const nameOf = (path: readonly string[]): string => (path.length ? JSON.stringify(path.join(".")) : "the value");

/** The function's result with what the schema stripped, if that reads as `expected`, like the result alone. */
function withStripped<T>(changed: T, expected: T, write: Writer, read: Reader<T>): [string, T] | undefined {
  const attempt = (keeps: MergeChoices["keepsStripped"]): [string, T] | undefined => {
    const encoded = write(keeps, (value, { stored, isLossy }) => (isLossy ? stored : value));
    const result = read(encoded);
    return result !== undefined && agree(changed, expected, result) ? [encoded, result] : undefined;
  };
  const names = new Set<string>();
  // A field that changes the reading was not stripped but consumed, as by a migration, and would undo the change.
  const withoutConsumed = (): [string, T] | undefined => {
    for (const name of names) if (!attempt((each) => each === name)) names.delete(name);
    return attempt((name) => names.has(name));
  };
  return attempt((name) => !!names.add(name)) ?? withoutConsumed();
}

/** The function's changes alone, and those defaults that read back, since a computed one may differ next time. */
function withStoredForms(write: Writer, read: Reader<unknown>): string {
  /** What the schema added, by field name. */
  const added = new Map<string | undefined, [path: string[], printed?: string][]>();
  const textWith = (names: readonly unknown[]): string =>
    write(
      () => true,
      (value, { stored }, path) => (stored === undefined && names.includes(path.at(-1)) ? value : stored),
    );
  write(
    () => true,
    (_, { stored, printed }, path) => {
      const name = path.at(-1);
      if (stored === undefined) (added.get(name) ?? added.set(name, []).get(name)!).push([path, printed]);
    },
  );
  return textWith(
    [...added.keys()].filter((name) => {
      const result = read(textWith([name]));
      return added.get(name)!.every(([path, printed]) => print(partAt(result, path)) === printed);
    }),
  );
}

/** Whether two readings of `value` are the same, but for defaults that it lacks, which may differ each time. */
function agree(value: unknown, one: unknown, other: unknown): boolean {
  if (one === other || print(one) === print(other)) return true;
  if (value === undefined) return one !== undefined && other !== undefined;
  return (
    isSameForm(one, other) &&
    Object.keys({ ...(one as FieldRecord), ...(other as FieldRecord) }).every((name) =>
      agree(fieldOf(value, name), fieldOf(one, name), fieldOf(other, name)),
    )
  );
}

/** The path of a change that `read` does not show. Other fields may differ, since a schema can derive them. */
function misreadAt(value: unknown, read: unknown, origin?: PartOrigin): string[] | undefined {
  const printed = print(value);
  if (value === undefined || printed === origin?.printed || printed === print(read)) return undefined;
  if (!isSameForm(value, read)) return [];
  for (const [name, part] of Object.entries(value as FieldRecord)) {
    const path = misreadAt(part, fieldOf(read, name), Array.isArray(value) ? undefined : origin?.parts?.get(name));
    if (path) return [name, ...path];
  }
  // The schema may have made a removed field from one with another name, and done so again.
  for (const [name, part] of origin && strippedFrom(origin).length ? origin.parts! : [])
    if (fieldOf(value, name) === undefined && print(fieldOf(read, name)) === part.printed) return [name];
  return undefined;
}
