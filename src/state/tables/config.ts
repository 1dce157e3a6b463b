// The table of config entries. Only the fields that all kinds share are checked here.

import type { ConfigEntry, Indexed } from "../../types/records.ts";
import { record, text } from "../../util/shape-check.ts";
import { configKey, exact, fold, under } from "../row-key.ts";
import { collect } from "../ordered-map.ts";
import { RowTable } from "../row-table.ts";
import { INDEX_FIELDS, type TableDescriptor } from "../table-descriptor.ts";

/** All config entries. */
export const CONFIG_TOPIC = "config";

/** The config entries of one kind. */
export function configKindTopic(kind: string): string {
  return "config-kind:" + kind;
}

/** One config entry. */
export function configEntryTopic(kind: string, name: string): string {
  return "config-entry:" + kind + "/" + fold(name);
}

/** The names that a terminating gateway's entry lists. The store does not check its fields, so this trusts none. */
export function linkedServices({ Kind, Services }: ConfigEntry): string[] {
  if (Kind !== "terminating-gateway" || !Array.isArray(Services)) return [];
  return Services.map((each: { Name?: unknown } | null) => each?.Name).filter((name) => typeof name === "string");
}

/** Entries; the key is kind and name. */
export class ConfigTable extends RowTable<ConfigEntry> {
  readonly #kinds: Map<string, number> = new Map();

  override write(key: string, before: ConfigEntry | null, after: ConfigEntry | null): void {
    if (before !== null) this.#count(before.Kind, -1);
    if (after === null) {
      this.records.delete(key);
      return;
    }
    this.records.set(key, after);
    this.#count(after.Kind, 1);
  }

  #count(kind: string, by: number): void {
    const count = (this.#kinds.get(kind) ?? 0) + by;
    if (count === 0) this.#kinds.delete(kind);
    else this.#kinds.set(kind, count);
  }

  get(kind: string, name: string): ConfigEntry | undefined {
    return this.records.get(configKey(kind, name));
  }

  /** The entries of a kind, sorted by name. Null selects all kinds. */
  ofKind(kind: string | null): ConfigEntry[] {
    return collect(this.records, kind === null ? "" : under(exact(kind)));
  }

  /** How many entries each kind has. */
  get kinds(): ReadonlyMap<string, number> {
    return this.#kinds;
  }
}

/** The descriptor of the `config` table. */
export const config: TableDescriptor<ConfigEntry, ConfigTable> = {
  level: 1,
  position: 6,
  label: "ConfigEntry",
  form: record<Pick<ConfigEntry, "Kind" | "Name" | keyof Indexed>>({ Kind: text, Name: text, ...INDEX_FIELDS }),
  key: (entry) => configKey(entry.Kind, entry.Name),
  create: () => new ConfigTable(),
  topics(change) {
    const entry = change.after ?? change.before;
    return entry === null ? [] : [CONFIG_TOPIC, configKindTopic(entry.Kind), configEntryTopic(entry.Kind, entry.Name)];
  },
  topicExists: {
    "config-kind": (table, kind) => table.kinds.has(kind),
    "config-entry"(table, name) {
      const slash = name.indexOf("/");
      return table.records.has(configKey(name.slice(0, slash), name.slice(slash + 1)));
    },
  },
};
