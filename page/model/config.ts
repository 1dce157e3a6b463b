// Configuration entries as text.
import { stringifyJson } from "../../src/client/json.ts";
import { formatJson } from "./json.ts";

/** An entry as indented JSON, without the fields that the server maintains. */
export function entryText(config: object): string {
  const own = Object.entries(config).filter(([field]) => !["CreateIndex", "ModifyIndex", "Hash"].includes(field));
  return formatJson(stringifyJson(Object.fromEntries(own)));
}
