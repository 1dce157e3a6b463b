// The fields of entries and of a proxy's registration, from their tables.
import { proxy } from "../../../../../../src/config/definitions/proxy-definition.ts";
import type { EntryField, NamedEntryFields } from "../../../../../../src/features/mesh/config-entry/field-types.ts";
import type { Loose } from "./world.ts";

/** A field without parts, and a value of its type. In a path, "0" stands for the items of a list. */
export type Leaf = [path: string, value: unknown];

function leavesOf({ type }: Pick<EntryField, "type">, path: string): Leaf[] {
  if (typeof type === "string") return [[path, type === "bool" ? true : type === "string" ? "x" : 7]];
  if ("fields" in type)
    return Object.entries(type.fields).flatMap(([name, field]) => leavesOf(field, `${path}.${name}`));
  if ("list" in type) return leavesOf(type.list, `${path}.0`);
  return [[path, "words" in type ? type.words.at(-1) : { key: "x" }]];
}

const leavesOfValue = (zero: unknown, path: string): Leaf[] =>
  typeof zero === "object"
    ? Object.entries(zero!).flatMap(([name, value]) => leavesOfValue(value, `${path}.${name}`))
    : [[path, typeof zero === "boolean" ? true : typeof zero === "number" ? 7 : "x"]];

/** The fields of a kind of entry. */
export const ofKind = (kind: string, fields: NamedEntryFields): Leaf[] => leavesOf({ type: { fields } }, kind);

const everyList = { EnvoyExtensions: [{}], LocalServicePorts: [{}], Upstreams: [{}], Expose: { Paths: [{}] } };

/** The fields of a registration's `Proxy`. Their paths start with "proxy". */
export const OF_PROXY: Leaf[] = leavesOfValue(proxy(everyList, ""), "proxy");

/** The object that holds the last step of a path. What is missing on the way is made. */
export const parentOf = (world: Loose, steps: readonly string[]): Loose =>
  steps.slice(0, -1).reduce((at, step, depth) => (at[step] ??= steps[depth + 1] === "0" ? [] : {}), world);
