// The table that holds the state of a migration from Consul in a single row.

import type { Migration } from "../../types/migration.ts";
import { integer, list, number, record, text } from "../../util/shape-check.ts";
import { SingleRowTable } from "../storage/row-table.ts";
import type { TableDescriptor } from "../table-descriptor.ts";

/** The state of the migration. */
export const MIGRATION_TOPIC = "migration";

/** The descriptor of the `migration` table. */
export const migration: TableDescriptor<Migration, SingleRowTable<Migration>> = {
  formatVersion: 2,
  position: 22,
  label: "Migration",
  form: record<Migration>({
    Phase: text,
    Epoch: integer,
    SinceMs: number,
    CopiedAtMs: number,
    ConsulIndex: integer,
    ReturnIndex: integer,
    Restorer: text,
    Locks: list(text),
  }),
  key: () => "",
  create: () => new SingleRowTable(),
  topics: () => [MIGRATION_TOPIC],
};
