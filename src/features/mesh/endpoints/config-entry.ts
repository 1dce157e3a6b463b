// Configuration entries: https://developer.hashicorp.com/consul/api-docs/config.
import { configEntryList } from "../../../endpoint/config-entries.ts";
import {
  type CommandEndpoint,
  everything,
  keyOf,
  type Prepared,
  type QueryEndpoint,
} from "../../../endpoint/endpoint.ts";
import type { ForPrimary } from "../../../endpoint/federation.ts";
import { compileFilter } from "../../../filter/filter.ts";
import type { CommandResult } from "../../../state/command.ts";
import type { StateStore } from "../../../state/store.ts";
import { CONFIG_ENTRY_KINDS, type ConfigEntryKind, isConfigEntryKind } from "../../../types/config-entry-kinds.ts";
import { OperationalError, refused } from "../../../types/error.ts";
import type { ConfigEntry, ConfigEntryInput, Uint64 } from "../../../types/records.ts";
import { utf8 } from "../../../util/bytes.ts";
import { fnv1a64 } from "../../../util/fnv.ts";
import { stringifyJson } from "../../../util/json.ts";
import { fieldReader, listed, unknownKey } from "../config-entry/field-types.ts";
import { configEntryFields } from "../config-entry/kind-fields.ts";
import { entryWriteNeeds, storedEntryNeeds } from "../config-entry/permissions.ts";
import { checkChange } from "../config-entry/cross-entry-rules.ts";
import type { EntryFields } from "../config-entry/rule-helpers.ts";
import { checkEntry, completeEntry } from "../config-entry/kind-rules.ts";
import { serviceDefaultsFields } from "./filter-fields.ts";

const readers = new Map(CONFIG_ENTRY_KINDS.map((kind) => [kind, fieldReader(configEntryFields[kind])] as const));

/** @throws OperationalError `refused` for a kind that does not exist. */
export function requireKind(kind: string): ConfigEntryKind {
  if (!isConfigEntryKind(kind)) throw refused(`invalid config entry kind: ${kind}`);
  return kind;
}

/** Keys that appear in replies and are ignored when a client writes the entry back. */
const READ_ONLY = /^(?:createindex|modifyindex|hash)$/i;

/** Converts a user's entry to its stored form. @throws Error with Consul's message if it is malformed. */
export function readConfigEntry(value: unknown): ConfigEntryInput {
  if (typeof value !== "object" || value === null || Array.isArray(value))
    throw new Error(
      `json: cannot unmarshal ${Array.isArray(value) ? "array" : typeof value} into value of type object`,
    );
  const given = value as Record<string, unknown>;
  const kind = Object.hasOwn(given, "Kind") ? given["Kind"] : given["kind"];
  if (kind === undefined) throw new Error("Payload does not contain a kind/Kind key at the top level");
  if (typeof kind !== "string") throw new Error("Kind value in payload is not a string");
  const unknown: string[] = [];
  const entry = readers.get(requireKind(kind))!(given, unknown);
  const faults = unknown.filter((key) => !READ_ONLY.test(key.replaceAll("_", "")));
  if (faults.length > 0) throw new Error(listed(faults, unknownKey));
  return { ...entry, Kind: kind, Name: entry["Name"] as string };
}

/** Creates or replaces an entry; false when its ModifyIndex is not `cas`. */
export const configEntrySet: CommandEndpoint<{ entry: ConfigEntryInput; cas: Uint64 | null } & ForPrimary, boolean> = {
  kind: "command",
  name: "config-entry.set",
  needs: ({ entry }, state) => entryWriteNeeds(state, entry),
  isForPrimary: true,
  prepare({ state }, { entry, cas }): Prepared<boolean> {
    return {
      command: { type: "config.set", entry: completed(state, entry), cas },
      reply: applied,
    };
  },
};

/**
 * @throws OperationalError `not-primary` if the primary changed before the command was applied. The forwarding agent
 * then retries at the new primary.
 */
function applied(result: CommandResult): boolean {
  if (result.ok) return result.value as boolean;
  const { code, message } = result.error;
  throw code === "not-primary" ? new OperationalError(code, message) : refused(message);
}

/** Fills in defaults, then validates the entry alone and against the stored entries. @throws OperationalError */
function completed(state: StateStore, given: ConfigEntryInput): ConfigEntryInput {
  const entry = judgedConfigEntry(given);
  try {
    checkChange(state, entry.Kind, entry.Name, entry);
  } catch (error) {
    throw refused((error as Error).message);
  }
  return entry;
}

/** Fills in defaults and validates the entry alone. @throws OperationalError listing every problem. */
export function judgedConfigEntry(given: ConfigEntryInput): ConfigEntryInput {
  const kind = requireKind(given.Kind);
  if (kind === "bound-api-gateway")
    throw new OperationalError("permission-denied", "Permission denied: only writable by controller");
  const entry = structuredCopy(given) as EntryFields;
  try {
    // A forwarding agent may not have checked the types of the fields.
    readConfigEntry(given);
    completeEntry(kind, entry);
    checkEntry(kind, entry);
  } catch (error) {
    throw refused((error as Error).message);
  }
  return entry;
}

/** Deep-copies plain data. */
function structuredCopy<T>(value: T): T {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map(structuredCopy) as T;
  const copy = Object.create(Object.getPrototypeOf(value) as object | null) as Record<string, unknown>;
  for (const [key, inner] of Object.entries(value)) copy[key] = structuredCopy(inner);
  return copy as T;
}

/** Identifies an entry. */
export interface ConfigEntryName {
  kind: string;
  name: string;
}

/** Deletes an entry. With `cas`, returns false if the entry is missing or its ModifyIndex differs. */
export const configEntryDelete: CommandEndpoint<ConfigEntryName & { cas: Uint64 | null } & ForPrimary, boolean> = {
  kind: "command",
  name: "config-entry.delete",
  needs: ({ kind, name }, state) => storedEntryNeeds(state, kind, name, "write"),
  isForPrimary: true,
  prepare({ state }, { kind, name, cas }): Prepared<boolean> {
    requireKind(kind);
    try {
      if (state.configEntry(kind, name).value !== null) checkChange(state, kind, name, null);
    } catch (error) {
      throw refused((error as Error).message);
    }
    return {
      command: { type: "config.delete", kind, name, cas },
      reply: applied,
    };
  },
};

/** One entry, or null. */
export const configEntryGet: QueryEndpoint<ConfigEntryName, ConfigEntry | null> = {
  kind: "query",
  name: "config-entry.get",
  needs: ({ kind, name }, state) => storedEntryNeeds(state, kind, name, "read"),
  visible: everything,
  run: (state, { kind, name }) => state.configEntry(requireKind(kind), name),
  key: ({ kind, name }) => keyOf("config-entry.get", kind, name),
};

/** Takes the place of the core's list, to check the kind and to apply a filter. */
export const filteredEntryList: typeof configEntryList = {
  ...configEntryList,
  run(state, { kind, filter }) {
    const read = state.configEntries(kind === "" ? null : requireKind(kind));
    if (filter === "") return read;
    if (kind !== "service-defaults") throw refused(`filtering not supported for config entry kind=${kind}`);
    const matches = compileFilter(filter, serviceDefaultsFields);
    return { ...read, value: read.value.filter((entry) => matches(configEntryShape(entry))) };
  },
};

const hashes = new WeakMap<ConfigEntry, Uint64>();

/** An entry in the API's format, which includes a hash of its content. */
export function configEntryShape(entry: ConfigEntry): Record<string, unknown> {
  const { CreateIndex, ModifyIndex, ...fields } = entry;
  let Hash = hashes.get(entry);
  if (Hash === undefined) {
    const hash = fnv1a64(utf8(stringifyJson(fields)));
    Hash = hash <= BigInt(Number.MAX_SAFE_INTEGER) ? Number(hash) : hash;
    hashes.set(entry, Hash);
  }
  return { ...fields, Hash, CreateIndex, ModifyIndex };
}
