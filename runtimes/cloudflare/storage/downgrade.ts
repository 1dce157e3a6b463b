// Keeps a rollback to 0.1.0 or 0.2.0 possible, although they expect every value in its row of `state`. Before they read
// anything, both delete the blob parts that belong to no blob. We leave them one such part, with a trigger that moves
// the large values back.
import type { SqlStorage } from "../object-state.ts";
import { LIVE } from "./schema.ts";

/** The id of that part. The ids of blobs start at 1. */
export const DOWNGRADE_PART = 0;

/** Call it in each transaction that stores a large value. It writes only the first time. */
export function prepareDowngrade(sql: SqlStorage): void {
  const { rows, large } = LIVE;
  sql.exec(
    `CREATE TRIGGER IF NOT EXISTS downgrade AFTER DELETE ON blob_part WHEN old.id = ${DOWNGRADE_PART} BEGIN ` +
      `UPDATE ${rows} SET v = (SELECT v FROM ${large} WHERE t = ${rows}.t AND k = ${rows}.k) ` +
      `WHERE (t, k) IN (SELECT t, k FROM ${large}); DELETE FROM ${large}; END`,
  );
  sql.exec("INSERT OR IGNORE INTO blob_part (id, part) VALUES (?, 0)", DOWNGRADE_PART);
}

/** Call it before the tables are renamed, because a trigger follows its tables. */
export function cancelDowngrade(sql: SqlStorage): void {
  sql.exec("DROP TRIGGER IF EXISTS downgrade");
  sql.exec("DELETE FROM blob_part WHERE id = ?", DOWNGRADE_PART);
}
