// The commands of the `migration` table, and the write freeze that its record puts on the store. While Consul is the
// source of truth in a migration, the store is a copy of Consul's data, and takes no other writes to the copied tables.
// Every server obeys these commands, whichever features it has.

import type { KeyFields } from "../../types/key-fields.ts";
import type { Migration } from "../../types/migration.ts";
import type { HealthCheck, NodeService } from "../../types/records.ts";
import { flag, type Validator, integer, list } from "../../util/shape-check.ts";
import type { Change } from "../change.ts";
import { serviceTopicsOfNode, writeCheck } from "./check.ts";
import type { CommandDescriptor, Refusal } from "./descriptor.ts";
import type { RowTable, SingleRowTable } from "../storage/row-table.ts";
import { type ListedTable, TABLE_BY_NAME, type TableName } from "../schema.ts";
import { migration as migrationTable } from "../tables/migration.ts";
import type { Transaction } from "./in-progress.ts";
import { assignVirtualIps } from "./virtual-ip.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "a row from Consul that has one is refused" }>;

/** The tables that are copied from Consul. A row refers only to rows of earlier tables. */
export const COPIED_TABLES: readonly TableName[] = [
  "aclPolicies",
  "aclRoles",
  "aclAuthMethods",
  "aclBindingRules",
  "aclTokens",
  "aclBootstrap",
  "nodes",
  "services",
  "checks",
  "sessions",
  "queries",
  "config",
  "kv",
];

/** True if the copied tables accept no writes, apart from the copy itself. */
export const isFrozen = (migration: Migration | null): boolean =>
  migration !== null && migration.Phase !== "lead" && migration.Phase !== "done";

/**
 * Says whether these changes set, move or lift the write freeze. The record is the first row that such a command
 * writes.
 */
export function fenceMove(changes: readonly Change[]): { hasFrozenOrThawed: boolean } | null {
  const first = changes[0];
  return first?.table === "migration" ? { hasFrozenOrThawed: isFrozen(first.before) !== isFrozen(first.after) } : null;
}

/** The refusal of a request that the store may not serve in this phase. */
export const FENCED: Refusal = {
  code: "migrating",
  message: 'This request is not available in this phase of the migration from Consul: see "proconsul migrate status"',
};

/** A row from Consul, or null to remove the row with that key. */
export type CopiedRow = readonly [table: string, key: string, row: object | null];

const copiedRowForm: Validator<CopiedRow> = ([name, key, row]) => {
  const table = TABLE_BY_NAME.get(name);
  if (table === undefined || !COPIED_TABLES.includes(table.name) || typeof key !== "string") return "";
  // Consul has no deadlines, and servers below their format version would hash such a row differently.
  if (name === "kv" && (row as { ExpiresAtMs?: unknown } | null)?.ExpiresAtMs !== undefined) return "";
  return row === null ? null : (table.form(row) ?? (table.key(row) === key ? null : ""));
};

interface MigrationSet {
  type: "migration.set";
  epoch: number;
  record: Migration;
  /** The store's index jumps to this value if it is lower. */
  minIndex: number;
  /** Every read, except that of an existing key, reports at least this command's index from now on. */
  raisesIndexes: boolean;
}

/** Replaces the state of the migration from Consul. The result is false unless its epoch is still `epoch`. */
export const migrationSetCommand: CommandDescriptor<MigrationSet, boolean> = {
  type: "migration.set",
  formatVersion: 2,
  ignoresFreeze: true,
  importsRows: true,
  metric: ["migration", "set"],
  fields: { epoch: integer, record: migrationTable.form, minIndex: integer, raisesIndexes: flag },
  apply(tx, command, topics) {
    const { migration, kv, floor } = tx.tables;
    if ((migration.record?.Epoch ?? 0) !== command.epoch) return false;
    tx.write({ table: "migration", key: "", before: migration.record, after: command.record });
    if (command.raisesIndexes) {
      // Copied instances were not registered here, so they have no virtual IPs yet.
      assignVirtualIps(tx);
      kv.reap(tx.index, Infinity);
      floor.raise(tx.index);
      for (const [topic] of Array.from(topics.snapshot().scan())) topics.touch(topic, tx.index);
    }
    return true;
  },
};

interface MigrationCopy {
  type: "migration.copy";
  epoch: number;
  rows: CopiedRow[];
  /** The store's index jumps to this value if it is lower. */
  minIndex: number;
}

/** Writes rows from Consul exactly as given, with their own indexes. The result is false if the epoch has changed. */
export const migrationCopyCommand: CommandDescriptor<MigrationCopy, boolean> = {
  type: "migration.copy",
  formatVersion: 2,
  ignoresFreeze: true,
  importsRows: true,
  metric: ["migration", "copy"],
  fields: { epoch: integer, rows: list(copiedRowForm), minIndex: integer },
  apply(tx, { epoch, rows }) {
    if (tx.tables.migration.record?.Epoch !== epoch) return false;
    for (const [name, key, after] of rows) {
      const table = TABLE_BY_NAME.get(name) as ListedTable;
      const before = rowOf(tx, table, key);
      if (before === null && after === null) continue;
      if (name === "services") tx.writeService(key, before as NodeService | null, after as NodeService | null);
      else if (name === "checks") writeCheck(tx, before as HealthCheck | null, after as HealthCheck | null);
      else if (name === "nodes")
        tx.write({ table: name, key, before, after, concerns: serviceTopicsOfNode(tx.tables, key) } as Change);
      else tx.write({ table: name, key, before, after } as Change);
    }
    // Only Consul decides which sessions end.
    tx.doomed.length = 0;
    return true;
  },
};

function rowOf({ tables }: Transaction, table: ListedTable, key: string): object | null {
  if (table.name === "kv") return tables.kv.entries.get(key) ?? null;
  const rows = tables.open(table) as RowTable<object> | SingleRowTable<object>;
  return "records" in rows ? (rows.records.get(key) ?? null) : rows.record;
}
