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
import type { CallArgs } from "../../../endpoint/gateway-checks.ts";
import { compileFilter } from "../../../filter/filter.ts";
import type { CommandResult } from "../../../state/command.ts";
import type { StateStore } from "../../../state/store.ts";
import { CONFIG_ENTRY_KINDS, type ConfigEntryKind, isConfigEntryKind } from "../../../types/config-entry-kinds.ts";
import { OperationalError, refused } from "../../../types/error.ts";
import type { ConfigEntry, ConfigEntryInput, Uint64 } from "../../../types/records.ts";
import { utf8 } from "../../../util/bytes.ts";
import { fnv1a64 } from "../../../util/fnv.ts";
import { finish, type Work } from "../../../util/interruptible-work.ts";
import { stringifyJson } from "../../../util/json.ts";
import { inSteps } from "../../../util/resumable.ts";
import { fieldReader, listed, unknownKey } from "../config-entry/field-types.ts";
import { configEntryFields } from "../config-entry/kind-fields.ts";
import { entryWriteNeeds, storedEntryNeeds } from "../config-entry/permissions.ts";
import { checkChange } from "../config-entry/cross-entry-rules.ts";
import type { EntryFields } from "../config-entry/rule-helpers.ts";
import { checkEntry, completeEntry } from "../config-entry/kind-rules.ts";
import { textSize } from "../config-entry/text-size.ts";
import { serviceDefaultsFields } from "./filter-fields.ts";

const readers = new Map(CONFIG_ENTRY_KINDS.map((kind) => [kind, fieldReader(configEntryFields[kind])] as const));

/** @throws OperationalError `refused` for a kind that does not exist. */
export function requireKind(kind: string): ConfigEntryKind {
  if (!isConfigEntryKind(kind))
    throw new OperationalError("refused", `invalid config entry kind: ${kind}`, { subcode: "kind-unknown" });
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

/** A larger entry is validated in turns. */
const JUDGED_AT_ONCE_CHARS = 32 * 1024;
const ITEMS_A_STEP = 512;
/** An item takes about as long as handling this many rows. */
const ITEM_ROWS = 4;

/** The large entries that have passed, with their defaults. */
const judged = new WeakMap<ConfigEntryInput, ConfigEntryInput>();

/** Creates or replaces an entry; false when its ModifyIndex is not `cas`. */
export const configEntrySet: CommandEndpoint<{ entry: ConfigEntryInput; cas: Uint64 | null } & ForPrimary, boolean> = {
  kind: "command",
  name: "config-entry.set",
  gateway: { route: "/v1/config", isWrite: true, values: null },
  needs: ({ entry }, state) => entryWriteNeeds(state, entry),
  isForPrimary: true,
  wide: {
    applies: ({ entry }) => textSize(entry) > JUDGED_AT_ONCE_CHARS,
    *check(_state, { entry }) {
      judged.set(entry, yield* judgeInSteps(entry));
    },
    *complete(isSet) {
      yield 0;
      return isSet;
    },
  },
  prepare: ({ state }, { entry, cas }) => preparedSet(state, judged.get(entry) ?? judgedConfigEntry(entry), cas),
};

/** Checks an entry that is valid by itself against the stored ones, and builds its command. @throws OperationalError */
export function preparedSet(state: StateStore, entry: ConfigEntryInput, cas: Uint64 | null): Prepared<boolean> {
  refusing(() => checkChange(state, entry.Kind, entry.Name, entry));
  return { command: { type: "config.set", entry, cas }, reply: applied };
}

function refusing<T>(check: () => T): T {
  try {
    return check();
  } catch (error) {
    throw refused((error as Error).message);
  }
}

/**
 * @throws OperationalError `not-primary` if the primary changed before the command was applied. The forwarding agent
 * then retries at the new primary.
 */
function applied(result: CommandResult): boolean {
  if (result.ok) return result.value as boolean;
  const { code, message } = result.error;
  throw code === "not-primary" ? new OperationalError(code, message) : refused(message);
}

/** Fills in defaults and validates the entry alone. @throws OperationalError listing every problem. */
export const judgedConfigEntry = (given: ConfigEntryInput): ConfigEntryInput => finish(judgeInSteps(given));

function* judgeInSteps(given: ConfigEntryInput): Work<ConfigEntryInput> {
  if (requireKind(given.Kind) === "bound-api-gateway")
    throw new OperationalError("permission-denied", "Permission denied: only writable by controller");
  // A forwarding agent may not have checked the types of the fields.
  for (const items of inSteps(() => refusing(() => readConfigEntry(given)), ITEMS_A_STEP)) yield items * ITEM_ROWS;
  // What follows cannot be cut, so each part gets a turn of its own.
  yield Infinity;
  const entry = structuredCopy(given);
  yield Infinity;
  judgeOwnEntry(entry);
  yield Infinity;
  return entry;
}

/** Like `judgedConfigEntry`, in place, for a new result of `readConfigEntry`. */
export function judgeOwnEntry(entry: ConfigEntryInput): void {
  const kind = requireKind(entry.Kind);
  refusing(() => {
    completeEntry(kind, entry as EntryFields);
    checkEntry(kind, entry as EntryFields);
  });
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

function kindAndName(args: unknown): string | null {
  const { kind, name }: CallArgs = Object(args);
  return typeof kind === "string" && typeof name === "string" ? `${kind}/${name}` : null;
}

/** Deletes an entry. With `cas`, returns false if the entry is missing or its ModifyIndex differs. */
export const configEntryDelete: CommandEndpoint<ConfigEntryName & { cas: Uint64 | null } & ForPrimary, boolean> = {
  kind: "command",
  name: "config-entry.delete",
  gateway: { route: "/v1/config/*", subject: kindAndName, isWrite: true, values: null },
  needs: ({ kind, name }, state) => storedEntryNeeds(state, kind, name, "write"),
  isForPrimary: true,
  prepare({ state }, { kind, name, cas }): Prepared<boolean> {
    requireKind(kind);
    if (state.configEntry(kind, name).value !== null) refusing(() => checkChange(state, kind, name, null));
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
  gateway: { route: "/v1/config/*", subject: kindAndName },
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
    const needsHash = filter.includes("Hash");
    return { ...read, value: read.value.filter((entry) => matches(needsHash ? configEntryShape(entry) : entry)) };
  },
};

const hashes = new WeakMap<ConfigEntry, Uint64>();

/** Hashing this much takes about as long as handling a row. */
const HASHED_ROW_CHARS = 64;

/** An entry in the API's format, which includes a hash of its content. */
export function configEntryShape(entry: ConfigEntry): Record<string, unknown> {
  const { CreateIndex, ModifyIndex, ...fields } = entry;
  const Hash = hashes.get(entry) ?? finish(hashInSteps(entry, [[stringifyJson(fields)]]));
  return { ...fields, Hash, CreateIndex, ModifyIndex };
}

/** The `Hash` of an entry. @param texts its JSON without the indexes, in parts. */
export function* hashInSteps(entry: ConfigEntry, texts: Iterable<readonly [string, ...unknown[]]>): Work<Uint64> {
  let hash = fnv1a64(new Uint8Array(0));
  let pending = "";
  for (const [text] of texts) {
    // Another reader may have finished first.
    if (hashes.has(entry)) return hashes.get(entry)!;
    if ((pending += text).length < 64 * HASHED_ROW_CHARS) continue;
    hash = fnv1a64(utf8(pending), hash);
    yield pending.length / HASHED_ROW_CHARS;
    pending = "";
  }
  hash = fnv1a64(utf8(pending), hash);
  hashes.set(entry, hash <= BigInt(Number.MAX_SAFE_INTEGER) ? Number(hash) : hash);
  return hashes.get(entry)!;
}
