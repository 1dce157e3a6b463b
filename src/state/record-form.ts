// Checks the records of an uploaded backup. Checksums prove that the backup is intact, but not that a store wrote it. A
// restore goes into every server's log, so a malformed record would stop all servers, and again after each restart.

import { OperationalError } from "../types/error.ts";
import { type Validator, integer, list, oneOf, optional, text } from "../util/shape-check.ts";
import { type TableName, TABLES } from "./schema.ts";
import type { SnapshotRecord } from "./snapshot.ts";

const rows = Object.fromEntries(TABLES.map((table) => [table.name, { record: table.form }]));

const form: Validator<SnapshotRecord> = oneOf<SnapshotRecord, "table">("table", {
  header: { version: integer, index: integer, floor: integer, writes: optional(list(() => null)) },
  ...(rows as Record<TableName, { record: Validator<object> }>),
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
