// src/client/entry-definitions.ts: the types of config entries, from the field tables that decode them. The client may
// not import those tables.
import type { EntryField, NamedEntryFields } from "../../src/features/mesh/config-entry/field-types.ts";
import { configEntryFields } from "../../src/features/mesh/config-entry/kind-fields.ts";

/** The formatter's line width. The file is written as the formatter would leave it. */
const WIDTH = 120;

const SCALARS: Record<string, string> = {
  string: "string",
  bool: "boolean",
  int: "number",
  uint32: "number",
  float32: "number",
  "time.Duration": "string | number",
  any: "unknown",
};

/** The server gives these kinds their only name. */
const UNNAMED = new Set(["proxy-defaults", "mesh"]);

const pascal = (kind: string): string => kind.replaceAll(/(?:^|-)(\w)/g, (_, letter: string) => letter.toUpperCase());

/** Names the objects that occur more than once, after the field that first holds them. */
function sharedObjects(): Map<NamedEntryFields, string> {
  const seen = new Map<NamedEntryFields, string>();
  const shared = new Map<NamedEntryFields, string>();
  const visit = ({ type }: EntryField, name: string): void => {
    if (typeof type === "string" || "words" in type) return;
    if (!("fields" in type)) return visit("list" in type ? type.list : type.map, name);
    const first = seen.get(type.fields);
    if (first === undefined) {
      seen.set(type.fields, name);
      for (const [key, field] of Object.entries(type.fields)) visit(field, key);
    } else if (!shared.has(type.fields) && ![...shared.values()].includes(`${first}Fields`))
      shared.set(type.fields, `${first}Fields`);
  };
  for (const fields of Object.values(configEntryFields))
    for (const [key, field] of Object.entries(fields)) visit(field, key);
  return shared;
}

/** Renders the file. */
export function entryDefinitions(): string {
  const shared = sharedObjects();

  /** @param indent that of the line on which the type starts, or null to write it on one line */
  function typeOf({ type }: EntryField, indent: string | null): string {
    if (typeof type === "string") {
      if (!(type in SCALARS)) throw new Error(`add the type ${type} to SCALARS`);
      return SCALARS[type]!;
    }
    if ("words" in type) return type.words.flatMap((word) => (word === "" ? [] : `"${word}"`)).join(" | ");
    if ("list" in type) return `readonly ${typeOf(type.list, indent)}[]`;
    if ("map" in type) return `Record<string, ${typeOf(type.map, null)}>`;
    return shared.get(type.fields) ?? objectOf(type.fields, indent);
  }

  function memberOf(name: string, field: EntryField, indent: string): string {
    const flat = `${indent}${name}?: ${typeOf(field, null)};`;
    if (flat.length <= WIDTH) return flat;
    const { type } = field;
    const inner = `${indent}  `;
    if (typeof type !== "string" && "words" in type)
      return `${indent}${name}?:${` | ${typeOf(field, null)}`.replaceAll(" | ", `\n${inner}| `)};`;
    if (typeof type !== "string" && "map" in type)
      return `${indent}${name}?: Record<\n${inner}string,\n${inner}${typeOf(type.map, inner)}\n${indent}>;`;
    return `${indent}${name}?: ${typeOf(field, indent)};`;
  }

  function objectOf(fields: NamedEntryFields, indent: string | null, head: readonly string[] = []): string {
    const all = Object.entries(fields);
    if (indent === null) return `{ ${all.map(([name, field]) => `${name}?: ${typeOf(field, null)}`).join("; ")} }`;
    return ["{", ...head, ...all.map(([name, field]) => memberOf(name, field, `${indent}  `)), `${indent}}`].join("\n");
  }

  const kinds = Object.entries(configEntryFields);
  const blocks = [
    "// Written by `npm run generate` from the field tables in src/features/mesh/config-entry. Do not edit it.\n",
    "/** The fields of each kind of configuration entry. */\n" +
      `export type EntryOfKind = {\n${kinds.map(([kind]) => `  ${kind.includes("-") ? `"${kind}"` : kind}: ${pascal(kind)}Entry;\n`).join("")}};`,
    ...kinds.map(([kind, { Kind: _kind, Name: _name, ...fields }]) => {
      const head = [`  Kind: "${kind}";`, `  Name${UNNAMED.has(kind) ? "?" : ""}: string;`];
      return `type ${pascal(kind)}Entry = ${objectOf(fields, "", head)};`;
    }),
    ...[...shared].map(([fields, name]) => {
      const flat = `type ${name} = ${objectOf(fields, null)};`;
      return flat.length <= WIDTH ? flat : `type ${name} = ${objectOf(fields, "")};`;
    }),
  ];
  return `${blocks.join("\n")}\n`;
}
