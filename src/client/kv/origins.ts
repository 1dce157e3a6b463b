// An `update` through `json(schema)` gives the program's function what the schema has parsed. That may lack stored
// fields, such as those that the schema does not know, and writing it back would lose them. So this notes each part's
// origin, which is where it was stored, and puts what the parsed value lacks back into the changed one.
import { parseJson, stringifyJson } from "../json.ts";
import { type FieldRecord, fieldOf, isRecord, isSameForm, partAt, print } from "./compare.ts";

/** A part of the parsed value, as it was before the function could change it. */
export interface PartOrigin {
  /** Its JSON in the store. Undefined if the schema added it, as with a default. */
  readonly stored?: unknown;
  /** Its parsed form, as a text that is the same for equal values. */
  readonly printed?: string;
  /** Its fields or items, if it has the same form as in the store. */
  readonly parts?: ReadonlyMap<string, PartOrigin>;
  /** Whether it has no `parts`, and lacks something that is stored. */
  isLossy?: boolean;
}

/** The origins of a value, and of each of its objects by identity. */
export interface PartOrigins {
  readonly root?: PartOrigin;
  readonly byObject: ReadonlyMap<unknown, PartOrigin>;
}

/** What `merged` writes where it has a choice. */
export interface MergeChoices {
  /** Whether a stored field that the schema stripped is put back. */
  readonly keepsStripped: (name: string) => boolean;
  /** What to write for a part that the function left alone. Undefined leaves it out. */
  readonly unchanged: (value: unknown, origin: PartOrigin, path: string[]) => unknown;
  /** Throws, since the part would lose stored data. A copy might have been meant to keep it. */
  readonly refuse: (path: readonly string[], mayBeCopied?: boolean) => never;
}

/** @param read applies the schema to a text, and gives undefined if it is rejected */
export function originsOf(text: string, value: unknown, read: (text: string) => unknown): PartOrigins {
  const byObject = new Map<unknown, PartOrigin>();
  const lossy: [PartOrigin, string[]][] = [];
  const originOf = (stored: unknown, parsed: unknown, path: string[]): PartOrigin => {
    const printed = print(parsed);
    if (!isSameForm(stored, parsed) || isReordered(stored, parsed)) {
      const origin = { stored, printed, isLossy: typeof stored === "bigint" };
      if (hasMore(stored, parsed)) lossy.push([origin, path]);
      return origin;
    }
    const parts = new Map<string, PartOrigin>();
    for (const [name, part] of Object.entries(parsed as FieldRecord))
      if (part !== undefined) parts.set(name, originOf(fieldOf(stored, name), part, [...path, name]));
    const origin = { stored, printed, parts };
    byObject.set(parsed, origin);
    return origin;
  };
  const root = originOf(parseJson(text), value, []);
  if (lossy.length) {
    // Put nonsense in place of each such part, and parse again. If it reads the same, the stored part was invalid, and
    // the schema has repaired it, as with `catch`. That is no loss.
    const probe = { top: parseJson(text) };
    for (const [, path] of lossy) {
      const names = ["top", ...path];
      const last = names.pop()!;
      (partAt(probe, names) as FieldRecord)[last] = [[null]];
    }
    const repaired = read(stringifyJson(probe.top));
    for (const [origin, path] of lossy) origin.isLossy = print(partAt(repaired, path)) !== origin.printed;
  }
  return { root, byObject };
}

/** Whether the schema has sorted a list, so that an item's position does not tell where it was stored. */
function isReordered(stored: unknown, parsed: unknown): boolean {
  if (!Array.isArray(parsed) || !isRecord(parsed[0])) return false;
  return Object.keys(parsed[0]).some((name) => {
    const column = (items: unknown): string[] => (items as unknown[]).map((item) => print(fieldOf(item, name)));
    const before = column(stored);
    const after = column(parsed);
    return `${before}` !== `${after}` && `${before.sort()}` === `${after.sort()}`;
  });
}

/** Whether `stored` has a field, or an object in a list, that its parsed form lacks. */
function hasMore(stored: unknown, parsed: unknown): boolean {
  if (Object(stored) !== stored) return false;
  // Nothing shows what a Set or a Date has kept.
  if (Object(parsed) === parsed && !Array.isArray(parsed) && !isRecord(parsed)) return true;
  if (Array.isArray(stored) && Array.isArray(parsed) && stored.length > parsed.length && stored.some(isRecord))
    return true;
  const known = new Set(namesIn(parsed));
  return namesIn(stored).some((name) => !known.has(name));
}

function namesIn(value: unknown): string[] {
  if (Array.isArray(value)) return value.flatMap(namesIn);
  return isRecord(value) ? [...Object.keys(value), ...Object.values(value).flatMap(namesIn)] : [];
}

/** The names of an object's stored fields that the schema stripped. */
export const strippedFrom = ({ stored, parts }: PartOrigin): string[] =>
  parts ? Object.keys(stored as FieldRecord).filter((name) => !parts.has(name)) : [];

/** Whether the parsed value has all that is stored. */
const isWhole = (origin: PartOrigin): boolean =>
  !origin.isLossy && !strippedFrom(origin).length && [...(origin.parts?.values() ?? [])].every(isWhole);

/** The JSON to store for `changed`. */
export function merged(changed: unknown, { root, byObject }: PartOrigins, choices: MergeChoices): unknown {
  const { keepsStripped, unchanged, refuse } = choices;
  const used = new Set<PartOrigin>();
  /** Items and fields that may be gone, and whether something new stands beside them. */
  const old: [origin: PartOrigin, path: string[], hasNewSibling: boolean][] = [];
  /** An object for each set of field names among those that are new or are edited copies. */
  const shapes = new Map<string, FieldRecord>();

  const merge = (value: unknown, here: PartOrigin | undefined, path: string[]): unknown => {
    // An object that was moved takes its unknown fields along.
    const origin = byObject.get(value) ?? here ?? {};
    used.add(origin);
    if (!origin.parts && origin.printed === print(value)) return unchanged(value, origin, path);
    if (origin.isLossy && typeof origin.stored === "object" && value !== null) refuse(path);
    if (Array.isArray(value)) return mergeItems(value, Array.isArray(origin.stored) ? origin : {}, path);
    if (!isRecord(value)) return value;
    if (path.length && !byObject.has(value) && origin.printed !== print(value))
      shapes.set(`${Object.keys(value)}`, value);
    return mergeFields(value, isRecord(origin.stored) ? origin : {}, path);
  };

  const mergeFields = (value: FieldRecord, origin: PartOrigin, path: string[]): FieldRecord => {
    const { stored, parts } = origin;
    const copies = Object.keys(value).filter((name) => isRecord(value[name]) && !byObject.has(value[name]));
    const gained = new Set(
      copies.map((name) => print(value[name])).filter((now, at) => now !== parts?.get(copies[at]!)?.printed),
    );
    const hasNewName = copies.some((name) => !parts?.has(name));
    for (const [name, part] of parts ?? []) {
      const field = fieldOf(value, name);
      // Its copy may be under another name now, where it would get other unknown fields, or none.
      if (field === undefined && hasNewName) old.push([part, [...path, name], true]);
      if (gained.has(part.printed!) && print(field) !== part.printed && !isWhole(part)) refuse([...path, name], true);
    }
    const kept = new Set(strippedFrom(origin).filter(keepsStripped));
    // Stripped fields keep their places among the others.
    const fields = new Map(kept.size ? Object.entries(stored as FieldRecord) : []);
    for (const name of fields.keys()) if (!kept.has(name) && fieldOf(value, name) === undefined) fields.delete(name);
    for (const [name, field] of Object.entries(value))
      if (field !== undefined) fields.set(name, merge(field, parts?.get(name), [...path, name]));
    return Object.fromEntries(fields);
  };

  const mergeItems = (value: unknown[], { parts }: PartOrigin, path: string[]): unknown[] => {
    const before = [...(parts?.values() ?? [])].reverse();
    const present = new Set(value.map((item) => byObject.get(item)));
    const equals = new Map<string | undefined, PartOrigin[]>();
    for (const part of before) {
      if (present.has(part)) continue;
      if (!equals.has(part.printed)) equals.set(part.printed, []);
      equals.get(part.printed)!.push(part);
    }
    const matches = value.map((item) => byObject.get(item) ?? equals.get(print(item))?.pop());
    const hasNewItem = matches.includes(undefined);
    for (const part of before) old.push([part, path, hasNewItem]);
    return value.map((item, at) => merge(item, matches[at], [...path, `${at}`]));
  };

  const result = merge(changed, root, []);
  // What is gone was removed, unless something new could be its edited copy.
  const hasLookalike = ({ parts }: PartOrigin): boolean =>
    !!parts && [...shapes.values()].some((shape) => [...parts.keys()].every((name) => name in shape));
  for (const [origin, path, hasNewSibling] of old)
    if (!used.has(origin) && !isWhole(origin) && (hasNewSibling || hasLookalike(origin))) refuse(path, true);
  return result;
}
