// The form of the records of a snapshot that somebody hands in to be restored. Its checksums say that it is whole, not who made it, and the
// entry that restores it is in every server's log: a record that no command could have made would stop them all, again at each start.

import { OperationalError } from "../types/error.ts";
import { type Form, integer, list, oneOf, optional, text } from "../util/shape-check.ts";
import { type TableName, TABLES } from "./schema.ts";
import type { SnapshotRecord } from "./snapshot.ts";

const rows = Object.fromEntries(TABLES.map((table) => [table.name, { record: table.form }]));

const form: Form<SnapshotRecord> = oneOf<SnapshotRecord, "table">("table", {
  header: { version: integer, index: integer, floor: integer, writes: optional(list(() => null)) },
  ...(rows as Record<TableName, { record: Form<object> }>),
  tombstones: { key: text, index: integer },
  topics: { topic: text, index: integer },
  end: { records: integer, hash: text },
});

/** @throws OperationalError `invalid-request`, which names the field. */
export function checkSnapshotRecord(value: SnapshotRecord): void {
  const flaw = form(value);
  if (flaw === null) return;
  throw new OperationalError(
    "invalid-request",
    `the snapshot has a malformed record in ${JSON.stringify(value?.table ?? null)}: field ${flaw} is missing or of the wrong type`,
  );
}
