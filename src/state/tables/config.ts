// The table of config entries. Only the fields that all kinds share are checked here.

import type { ConfigEntry, Indexed } from "../../types/records.ts";
import { record, text } from "../../util/shape-check.ts";
import { GroupIndex } from "../storage/group-index.ts";
import { configKey, exact, fold, under } from "../row-key.ts";
import { collect } from "../storage/ordered-map.ts";
import { RowTable } from "../storage/row-table.ts";
import { INDEX_FIELDS, type TableDescriptor } from "../table-descriptor.ts";
import { partOf } from "../topic.ts";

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

/**
 * The entries of a kind that have a term, before or after a change. A term is a string by which an entry is found,
 * other than its name: the source of an intention, for example, or a service that it routes to.
 */
export function configTermTopic(kind: string, term: string): string {
  return partOf(configKindTopic(kind), term);
}

/** The term of the intentions that have this source. Case matters. */
export const sourceTerm = (source: string): string => "source:" + source;
/** The term of the intentions among which one has this ID. */
export const intentionIdTerm = (id: string): string => "id:" + id;
/** The term of the gateways that list this service or `*`, and of the entries that route to it. */
export const linkTerm = (service: string): string => "link:" + fold(service);

/** One field of each item of a list. The store does not check the fields of entries, so this trusts none. */
function fieldOfEach(list: unknown, field: string): unknown[] {
  return Array.isArray(list) ? list.map((each: Record<string, unknown> | null) => each?.[field]) : [];
}
const textOfEach = (list: unknown, field: string): string[] =>
  fieldOfEach(list, field).filter((value) => typeof value === "string");

/** The names that a terminating gateway's entry lists. */
export function linkedServices({ Kind, Services }: ConfigEntry): string[] {
  return Kind === "terminating-gateway" ? textOfEach(Services, "Name") : [];
}

/** Where a router, a splitter or a resolver sends requests. */
function destinationsOf({ Routes, Splits, Redirect, Failover }: ConfigEntry): unknown[] {
  const failovers = Object.values(Failover ?? {});
  const targets = fieldOfEach(failovers, "Targets");
  return [fieldOfEach(Routes, "Destination"), Splits, Redirect, failovers, ...targets].flat();
}

/** What finds an entry, other than its name. */
function termsOf(entry: ConfigEntry | null): string[] {
  if (entry === null) return [];
  if (entry.Kind === "service-intentions") {
    const { Sources } = entry;
    return [...textOfEach(Sources, "Name").map(sourceTerm), ...textOfEach(Sources, "LegacyID").map(intentionIdTerm)];
  }
  if (entry.Kind !== "ingress-gateway")
    return [...linkedServices(entry), ...new Set(textOfEach(destinationsOf(entry), "Service"))].map(linkTerm);
  return fieldOfEach(entry["Listeners"], "Services").flatMap((list) => textOfEach(list, "Name").map(linkTerm));
}

/** Entries; the key is kind and name. */
export class ConfigTable extends RowTable<ConfigEntry> {
  readonly #kinds: Map<string, number> = new Map();
  /** By kind, and then by term. A kind is indexed when it is first searched. */
  readonly #byTerm: Map<string, GroupIndex<ConfigEntry>> = new Map();

  override write(key: string, before: ConfigEntry | null, after: ConfigEntry | null): void {
    const index = this.#byTerm.get((after ?? before)?.Kind ?? "");
    if (index !== undefined) {
      for (const term of termsOf(before)) index.delete(term, key);
      for (const term of termsOf(after)) index.set(term, key, after!);
    }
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

  /** The entries of a kind that have any of these terms, sorted by name. */
  withAny(kind: string, terms: readonly string[]): ConfigEntry[] {
    let index = this.#byTerm.get(kind);
    if (index === undefined) {
      this.#byTerm.set(kind, (index = new GroupIndex()));
      for (const entry of this.ofKind(kind)) {
        const key = configKey(kind, entry.Name);
        for (const term of termsOf(entry)) index.set(term, key, entry);
      }
    }
    const found = new Set(terms.flatMap((term) => index.list(term)));
    return [...found].sort((a, b) => (fold(a.Name) < fold(b.Name) ? -1 : 1));
  }

  /** How many entries each kind has. */
  get kinds(): ReadonlyMap<string, number> {
    return this.#kinds;
  }
}

/** The descriptor of the `config` table. */
export const config: TableDescriptor<ConfigEntry, ConfigTable> = {
  formatVersion: 1,
  position: 6,
  label: "ConfigEntry",
  form: record<Pick<ConfigEntry, "Kind" | "Name" | keyof Indexed>>({ Kind: text, Name: text, ...INDEX_FIELDS }),
  key: (entry) => configKey(entry.Kind, entry.Name),
  create: () => new ConfigTable(),
  topics({ before, after }) {
    const entry = after ?? before;
    if (entry === null) return [];
    const { Kind, Name } = entry;
    const parts = [...termsOf(before), ...termsOf(after)].map((term) => configTermTopic(Kind, term));
    return [CONFIG_TOPIC, configKindTopic(Kind), configEntryTopic(Kind, Name), ...parts];
  },
  topicExists: {
    "config-kind": (table, kind) => table.kinds.has(kind),
    "config-entry"(table, name) {
      const slash = name.indexOf("/");
      return table.records.has(configKey(name.slice(0, slash), name.slice(slash + 1)));
    },
  },
};
