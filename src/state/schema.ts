// The types and lookups that are derived from the list of tables in tables/index.ts.

import type { Change } from "./change.ts";
import type { Table, TableDescriptor } from "./table-descriptor.ts";
import { kv } from "./tables/kv.ts";
import { SERVICES_TOPIC } from "./tables/services.ts";
import { kvTopic } from "./topic.ts";
import * as descriptors from "./tables/index.ts";

type Descriptors = typeof descriptors;

/** The name of a replicated table. */
export type TableName = keyof Descriptors;
/** The row type of a table. */
export type RowOf<N extends TableName> = Parameters<Descriptors[N]["key"]>[0];
/** The type of a table's changes. */
export type ChangeOf<N extends TableName> = { table: N } & Parameters<Descriptors[N]["topics"]>[0];
/** Each table under its name. */
export type TablesByName = { readonly [N in TableName]: ReturnType<Descriptors[N]["create"]> };

/** A listed table with its row type erased, for code that treats all tables alike. */
export interface ListedTable extends TableDescriptor<object, Table<object>> {
  readonly name: TableName;
}

/** All tables, in snapshot order. */
export const TABLES: readonly ListedTable[] = Object.entries<object>(descriptors)
  .map(([name, descriptor]) => ({ name, ...descriptor }) as ListedTable)
  .sort((a, b) => a.position - b.position);

/** All tables, by name. */
export const TABLE_BY_NAME: ReadonlyMap<string, ListedTable> = new Map(TABLES.map((table) => [table.name, table]));

/** The distinct topics that a change touches. KV prefixes are not included, because they follow from the key. */
export function topicsOf(change: Change): string[] {
  // KV writes are the hot path, so they skip the lookup.
  if (change.table === "kv") return kv.topics(change);
  if (change.table === "service-names") return [SERVICES_TOPIC];
  return TABLE_BY_NAME.get(change.table)!.topics(change);
}

/** The distinct topics that the changes of one apply touch. */
export function topicsOfAll(changes: readonly Change[]): string[] {
  if (changes.length === 1) return topicsOf(changes[0]!);
  // A tree is deleted in key order, so its topics are distinct already.
  if (changes.every(({ table, key }, at) => table === "kv" && (at === 0 || changes[at - 1]!.key < key)))
    return changes.map(({ key }) => kvTopic(key));
  const topics = new Set<string>();
  let known: readonly string[] | null = null;
  for (let change of changes) {
    if (change.table === "checks") {
      // The checks of a node share one list, which has a topic for each service on the node.
      if (change.concerns === known) change = { ...change, concerns: [] };
      else if (change.concerns.length > 2) known = change.concerns;
    }
    for (const topic of topicsOf(change)) topics.add(topic);
  }
  return [...topics];
}
