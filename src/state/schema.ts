// The types and lookups that are derived from the list of tables in tables/index.ts.

import type { Table, TableDescriptor } from "./table-descriptor.ts";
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

/** The names of all stored tables that a store uses. */
export const STATE_TABLES: readonly string[] = [
  ...TABLES.flatMap((table) => table.ownStorage ?? [table.name]),
  "topics",
  "topic-queue",
];
