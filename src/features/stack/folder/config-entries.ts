// Reads and checks the config entries in a stack's folder. Their fields keep the user's spelling, because the route
// that stores them takes every spelling.
import { CONFIG_ENTRY_KINDS, isConfigEntryKind } from "../../../types/config-entry-kinds.ts";
import { foldSnake, isAbsent } from "../../../util/decode-json.ts";
import { messageOf } from "../../../util/error-reason.ts";
import { quote } from "../../../util/quote.ts";
import { type EntryField, type NamedEntryFields, fieldReader } from "../../mesh/config-entry/field-types.ts";
import { configEntryFields } from "../../mesh/config-entry/kind-fields.ts";
import { judgedConfigEntry, readConfigEntry } from "../../mesh/endpoints/config-entry.ts";
import { masker } from "../secrets.ts";
import { A_DURATION, hasField, nameAt, spotOf } from "./fields.ts";
import { type Draft, type Layer, resolved } from "./layer.ts";
import { expectedNames } from "./problems.ts";
import { type Data, FromEnv, isData, type Spot } from "./source.ts";

const READ_ONLY = /^(?:createindex|modifyindex|hash)$/;
const EXPECTED: Readonly<Record<string, string>> = {
  string: "a string",
  bool: "true or false",
  int: "a whole number",
  uint32: "a whole number from 0 to 2^32 - 1",
  float32: "a number",
  "time.Duration": A_DURATION,
};
const readNoFields = fieldReader({});

/** The mesh's reader stops at the first wrong type, and knows no lines. So each value is put to it alone. */
function checkValue(given: Spot, field: EntryField): void {
  const { type } = field;
  if (isAbsent(given.value)) return;
  if (typeof type === "object" && "list" in type) return given.items().forEach((item) => checkValue(item, type.list));
  const spot = Array.isArray(given.value) && given.value.length === 1 ? given.at(0) : given;
  if (typeof type === "object" && !("words" in type)) {
    if (!isData(spot.value)) spot.expected("one object");
    else if ("fields" in type) checkFields(spot.fields(), type.fields);
    else for (const [, inner] of spot.fields()) checkValue(inner, type.map);
    return;
  }
  try {
    if (!(spot.value instanceof FromEnv)) field.read(spot.value, "", []);
  } catch {
    const expected = typeof type === "string" ? (EXPECTED[type] ?? type) : `one of ${type.words.map(quote).join(", ")}`;
    if (typeof spot.value === "object") spot.expected(expected);
    else spot.refuse(`expected ${expected}`);
  }
}

function checkFields(given: readonly [string, Spot][], fields: NamedEntryFields): void {
  const names = Object.keys(fields);
  const seen = new Set<string>();
  for (const [key, spot] of given) {
    const isSpelt = (name: string): boolean => [name, ...fields[name]!.aliases].map(foldSnake).includes(foldSnake(key));
    const name = Object.hasOwn(fields, key) ? key : names.find(isSpelt);
    if (name === undefined) {
      // The mesh passes over some empty fields of Consul Enterprise.
      const unknown: string[] = [];
      readNoFields({ [key]: spot.value }, unknown);
      if (unknown.length > 0) spot.refuse(`unknown field; ${expectedNames(key, names)}`);
    } else {
      if (seen.has(name)) spot.refuse(`${name} is given twice`);
      seen.add(name);
      checkValue(spot, fields[name]!);
    }
  }
}

/** Applies the rules that need no other entry. */
function judge(layer: Layer, draft: Draft, spot: Spot): void {
  const { record, unset } = resolved(draft, layer.variables);
  if (unset.length > 0) return;
  try {
    judgedConfigEntry(readConfigEntry(record.body));
  } catch (error) {
    const message = masker([record], layer.variables)(messageOf(error));
    const faults = message.includes("\n\t* ") ? message.split("\n\t* ").slice(1) : [message];
    for (const fault of faults) layer.problems.add(placeIn(spot, fault), `${draft.name}: ${fault.trim()}`);
  }
}

/** The place of the field with which a message begins, such as `Routes[2].Match`, as far as the file has it. */
function placeIn(entry: Spot, fault: string): Spot["place"] {
  let spot = entry;
  for (const step of /^[\w.[\]]*/.exec(fault)![0].match(/\w+/g) ?? [])
    spot = /^\d+$/.test(step) ? (spot.items()[Number(step)] ?? spot) : spotOf(spot, step);
  return spot.place;
}

/** Reads one entry. */
export function readEntry(layer: Layer, spot: Spot): void {
  const valueOf = (field: string): unknown => (hasField(spot, field) ? spotOf(spot, field).value : undefined);
  const kind = valueOf("Kind");
  if (typeof kind !== "string") return spotOf(spot, "Kind").refuse('expected a Kind, such as "service-defaults"');
  if (!isConfigEntryKind(kind))
    return spotOf(spot, "Kind").refuse(`unknown kind ${quote(kind)}; ${expectedNames(kind, CONFIG_ENTRY_KINDS)}`);
  const before = layer.problems.count;
  const given = spot.fields().filter(([key]) => !READ_ONLY.test(foldSnake(key)));
  checkFields(given, configEntryFields[kind]);
  const written = valueOf("Name");
  const only = kind === "mesh" ? "mesh" : kind === "proxy-defaults" ? "global" : undefined;
  const isScalar = written !== undefined && typeof written !== "object";
  const name = nameAt(spot, "Name", (isScalar ? String(written) : written) || (only ?? written));
  if (name === null) {
    if (layer.problems.count === before) spotOf(spot, "Name").expected("a string");
    return;
  }
  const rest = given.filter(([key]) => !/^(?:kind|name)$/.test(foldSnake(key))).map(([key, { value }]) => [key, value]);
  // Consul's mesh entry has no such field.
  const body: Data = { Kind: kind, ...(kind !== "mesh" || written ? { Name: name } : {}), ...Object.fromEntries(rest) };
  const draft: Draft = { kind: "config", name: `${kind}/${name}`, body, place: spot.place };
  if (layer.problems.count === before) judge(layer, draft, spot);
  layer.add(draft);
}
