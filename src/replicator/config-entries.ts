// Replicates configuration entries, so that a secondary has exactly the primary's. Entries are compared by content,
// because indexes are local to a datacenter. https://developer.hashicorp.com/consul/docs/fundamentals/config-entry
import { type ConfigEntriesArgs, configEntryList } from "../endpoint/config-entries.ts";
import type { ConfigDelete, ConfigSet } from "../state/commands/config-entry.ts";
import { sameRecord } from "../state/deep-equal.ts";
import { configKey } from "../state/row-key.ts";
import type { ConfigEntry, ConfigEntryInput } from "../types/records.ts";
import { stringifyJson } from "../util/json.ts";
import type { ReplicatedKind, ReplicationPlan } from "./replicated-kind.ts";
import type { RemoteQuery, QuestionAnswer } from "./remote-queries.ts";

/** Limits of one batch. A single larger entry is still written. */
const BATCH_MAX = 64;
const BATCH_CHARS_MAX = 256 * 1024;

const ALL: ConfigEntriesArgs = { kind: "", filter: "" };

/** The commands to write, and the entries that they replace. */
export interface EntriesBatch {
  commands: (ConfigSet | ConfigDelete)[];
  /** Local entries that are different or missing in the primary. */
  replaced: ConfigEntry[];
}

/** Must match the store's key. If two stored entries had the same name here, replication would never converge. */
const nameOf = ({ Kind: kind, Name: name }: ConfigEntry): string => configKey(kind, name);

/** Returns the next batch of changes, or null if both sides are equal. Updates come before deletions. */
export function entriesBatch(remote: readonly ConfigEntry[], local: readonly ConfigEntry[]): EntriesBatch | null {
  const here = new Map(local.map((entry) => [nameOf(entry), entry]));
  const batch: EntriesBatch = { commands: [], replaced: [] };
  let chars = 0;
  for (const entry of remote) {
    const own = here.get(nameOf(entry));
    here.delete(nameOf(entry));
    if (own !== undefined && sameRecord(own, entry)) continue;
    const length = stringifyJson(entry).length;
    const isFull =
      batch.commands.length === BATCH_MAX || (batch.commands.length > 0 && chars + length > BATCH_CHARS_MAX);
    if (isFull) return batch;
    chars += length;
    batch.commands.push({ type: "config.set", entry: input(entry), cas: null });
    if (own !== undefined) batch.replaced.push(own);
  }
  for (const own of here.values()) {
    if (batch.commands.length === BATCH_MAX) return batch;
    batch.commands.push({ type: "config.delete", kind: own.Kind, name: own.Name, cas: null });
    batch.replaced.push(own);
  }
  return batch.commands.length === 0 ? null : batch;
}

/** Counts the entries that differ or exist on only one side. */
export function differingEntries(remote: readonly ConfigEntry[], local: readonly ConfigEntry[]): number {
  const here = new Map(local.map((entry) => [nameOf(entry), entry]));
  let count = 0;
  for (const entry of remote) {
    const own = here.get(nameOf(entry));
    if (own === undefined || !sameRecord(own, entry)) count += 1;
    here.delete(nameOf(entry));
  }
  return count + here.size;
}

function input({ CreateIndex: _create, ModifyIndex: _modify, ...entry }: ConfigEntry): ConfigEntryInput {
  return entry as ConfigEntryInput;
}

type Entries = readonly ConfigEntry[];

/** Access to the local store. */
export interface EntriesHere {
  primary(): string;
  entries(): readonly ConfigEntry[];
}

/** Replicates configuration entries from the current primary. */
export class ConfigEntriesKind implements ReplicatedKind<RemoteQuery, QuestionAnswer, EntriesBatch> {
  readonly #here: EntriesHere;
  /** The source's index in the last processed answer. With 0 the next query does not block. */
  #index = 0;

  constructor(here: EntriesHere) {
    this.#here = here;
  }

  begin(): void {
    this.#index = 0;
  }

  question(): RemoteQuery {
    const question: RemoteQuery<ConfigEntriesArgs, Entries> = {
      datacenter: this.#here.primary(),
      endpoint: configEntryList,
      args: ALL,
      index: this.#index,
      isWholeList: true,
    };
    return question as RemoteQuery;
  }

  plan({ value, index }: QuestionAnswer): ReplicationPlan<EntriesBatch> {
    const batch = entriesBatch(value as Entries, this.#here.entries());
    this.#index = index;
    return { batch, next: batch === null ? "wait" : "plan", index };
  }
}
