// What a replicated table declares about itself. Changes, rollback, topics, the state hash, snapshots and storage all
// work from these descriptors. See "How to add a table" in DESIGN.md.

import type { Indexed, Unindexed } from "../types/records.ts";
import { type Fields, type Validator, integer, record } from "../util/shape-check.ts";
import type { HashFields } from "./state-hash.ts";
import type { StateStorage } from "./storage/stored-tables.ts";
import type { Floor } from "./tombstone.ts";

/** Describes a table of type `T` with rows of type `Row`. `Extra` holds any additional fields of its changes. */
export interface TableDescriptor<Row, T extends Table<Row>, Extra = unknown> {
  /**
   * The group format version that introduced the table (`FORMAT_VERSIONS` in version.ts). Below that format version it
   * must stay empty.
   */
  readonly formatVersion: number;
  /** The table's place in a snapshot. A new table takes the next free number. */
  readonly position: number;
  /** The name of the row type in reports, as Consul spells it. */
  readonly label: string;
  /** Checks a row of an uploaded backup. */
  readonly form: Validator<Row>;
  /** The primary key of a row. */
  key(row: Row): string;
  /** Creates the table with its secondary indexes. Only a table with `ownStorage` needs `storage`. */
  create(floor: Floor, storage: StateStorage | null): T;
  /** The topics that a change touches. They may repeat. */
  topics(change: RowChange<Row> & Extra): string[];
  /**
   * For each kind of topic `kind:name`, tests whether the table still has rows for that name. The index of a topic is
   * reaped once no table has any. Kinds that no table lists are never reaped.
   */
  readonly topicExists?: Readonly<Record<string, (table: T, name: string) => boolean>>;
  /** Hashes a row faster than the default, which walks over all its fields. */
  readonly hash?: HashFields<Row>;
  /** A folded name by which `RowCache.named` finds a stored row without loading the table. */
  lookupName?(row: Row): string;
  /**
   * The stored tables that this table reads and writes itself. By default the store writes each row under the table's
   * name, and loads all rows on first use.
   */
  readonly ownStorage?: readonly string[];
}

/** The rows and secondary indexes of one table. */
export interface Table<Row> {
  /** Applies a change. Calling it again with `before` and `after` swapped must undo the change. */
  write(key: string, before: Row | null, after: Row | null): void;
  /** Takes a snapshot in constant time. */
  snapshot(): TableSnapshot<Row>;
  /** Called after all rows were loaded from a snapshot or from storage. */
  loaded?(): void;
  /** Called before the first row if the rows do not fit in memory (stand-ins.ts). It should then copy none of them. */
  holdsStandIns?(): void;
}

/** The rows of a table in key order, unaffected by later writes. */
export interface TableSnapshot<Row> {
  scan(): Iterable<readonly [key: string, row: Row]>;
}

/** The creation, replacement or removal of one row. Rows are immutable, so callers may keep them. */
export interface RowChange<Row> {
  /** The row's primary key. */
  key: string;
  /** Null if the row was created. */
  before: Row | null;
  /** Null if the row was removed. */
  after: Row | null;
}

/** The forms of the indexes that the store adds to a row. */
export const INDEX_FIELDS: Fields<Indexed> = { CreateIndex: integer, ModifyIndex: integer };
const indexed = record<Indexed>(INDEX_FIELDS);

/** Extends the form of a row in a command to the form of the stored row. */
export function withIndexes<Row extends Indexed>(form: Validator<Unindexed<Row>>): Validator<Row> {
  return (row) => form(row) ?? indexed(row);
}
