// Configuration entries as text.
import { stringifyJson } from "../../src/client/json.ts";
import { compactJson, formatJson } from "./json.ts";
import { compare } from "./words.ts";

/** An entry as indented JSON, without the fields that the server maintains. */
export function entryText(config: object): string {
  const own = Object.entries(config).filter(([field]) => !["CreateIndex", "ModifyIndex", "Hash"].includes(field));
  return formatJson(stringifyJson(Object.fromEntries(own)));
}

/** The body that writes an entry. Indentation and the defaults of intentions could make it too large. */
export function entryBody(text: string): string {
  const entry = JSON.parse(text);
  if (entry.Kind !== "service-intentions" || !Array.isArray(entry.Sources)) return compactJson(text);
  for (const source of entry.Sources) {
    delete source?.Precedence;
    if (source?.Type === "consul") delete source.Type;
  }
  return JSON.stringify(entry);
}

/** Whether two entries say the same. Field order and empty top-level fields, which servers add or drop, do not count. */
export const isSameEntry = (a: object, b: object): boolean => contentOf(a) === contentOf(b);

function contentOf(config: object): string {
  const fields = Object.entries(JSON.parse(entryText(config))).filter(
    ([, value]) => value && !["{}", "[]"].includes(JSON.stringify(value)),
  );
  return JSON.stringify(Object.fromEntries(fields), (_, value) =>
    value && typeof value === "object" && !Array.isArray(value)
      ? Object.fromEntries(Object.entries(value).sort(([a], [b]) => compare(a, b)))
      : value,
  );
}
