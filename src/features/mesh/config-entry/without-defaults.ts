// An entry is read with its defaults, which can make it several times as large as it was written. Whatever writes it
// back must leave them out again, or the request may exceed the limit on a body.
import { isConfigEntryKind } from "../../../types/config-entry-kinds.ts";
import { isObject } from "../../../util/is-object.ts";
import type { EntryField } from "./field-types.ts";
import { configEntryFields } from "./kind-fields.ts";
import { textSize } from "./text-size.ts";

/** A smaller entry fits even if every character needs an escape. */
const SMALL_CHARS = 64 * 1024;

/** Whether `completeEntry` would fill in this value, by the field's path. */
const FILLED_IN = new Map<string, (value: unknown, parent: Record<string, unknown>) => boolean>([
  ["service-intentions.Sources.Precedence", () => true],
  ["service-intentions.Sources.Type", (type) => type === "consul"],
  ["ingress-gateway.Listeners.Protocol", (protocol) => protocol === "tcp"],
  ["api-gateway.Listeners.TLS.Certificates.Kind", (kind) => kind === "inline-certificate"],
  ["tcp-route.Parents.Kind", (kind) => kind === "api-gateway"],
  ["http-route.Parents.Kind", (kind) => kind === "api-gateway"],
  ["http-route.Rules.Matches.Path.Match", (match) => match === "prefix"],
  ["http-route.Rules.Matches.Path.Value", (value, { Match }) => value === "/" && Match === "prefix"],
]);

/** Returns a large entry without what the server adds by itself. A small one, and unknown fields, stay as they are. */
export function withoutDefaults<T extends Readonly<Record<string, unknown>>>(entry: T): T {
  const { CreateIndex: _created, ModifyIndex: _modified, Hash: _hash, ...own } = entry;
  const kind = String(entry["Kind"]);
  if (!isConfigEntryKind(kind) || textSize(entry) <= SMALL_CHARS) return entry;
  return shortened(own, { fields: configEntryFields[kind] }, kind) as T;
}

function shortened(value: unknown, type: EntryField["type"], path: string): unknown {
  if (typeof type === "string" || "words" in type) return value;
  if ("list" in type) return Array.isArray(value) ? value.map((item) => shortened(item, type.list.type, path)) : value;
  if (!isObject(value)) return value;
  const kept = Object.entries(value).flatMap(([name, given]) => {
    if ("map" in type) return [[name, shortened(given, type.map.type, path)]];
    if (!Object.hasOwn(type.fields, name)) return [[name, given]];
    const field = type.fields[name]!;
    const short = shortened(given, field.type, `${path}.${name}`);
    return isImplied(short, field) || FILLED_IN.get(`${path}.${name}`)?.(given, value) ? [] : [[name, short]];
  });
  return Object.fromEntries(kept);
}

/** An optional field's zero is null, so its `false` or `{}` means something. */
const isImplied = (value: unknown, field: EntryField): boolean =>
  isObject(value) ? Object.keys(value).length === 0 && field.zero() !== null : value === field.zero();
