// A restore builds the next store in a second pair of SQL tables (a `Shelf`), while the present pair goes on serving.
// The two pairs then swap names, so no row is written twice. No table is ever dropped: SQLite refuses that while an
// abandoned cursor awaits garbage collection.
import type { SqlStorage } from "../object-state.ts";
import { createShelf, first, LIVE, readMeta, type Shelf, writeMeta } from "./schema.ts";

/** The pair of SQL tables that a restore fills. It is empty at other times. */
export const STAGED: Shelf = { rows: "staged", large: "staged_large" };
/** Set in `meta` while that shelf may have rows. */
const STAGING = "staging";
const KINDS = ["rows", "large"] as const;

/** Provides an empty shelf. */
export function beginStaging(sql: SqlStorage): void {
  discardStaged(sql);
  createShelf(sql, STAGED);
  writeMeta(sql, STAGING, 1);
}

/** Deletes the staged rows, if there are any. */
export function discardStaged(sql: SqlStorage): void {
  if (readMeta(sql, STAGING) === undefined) return;
  for (const kind of KINDS) sql.exec(`DELETE FROM ${STAGED[kind]}`);
  sql.exec("DELETE FROM meta WHERE k = ?", STAGING);
}

/** Puts the staged tables in the place of those named. All other tables keep their rows. Call it in a transaction. */
export function commitStaged(sql: SqlStorage, names: readonly string[]): void {
  // A name that ends in "+" is the overflow of a table.
  const kept = tableNames(sql).filter((name) => !names.includes(name.replace(/\++$/, "")));
  for (const kind of KINDS) {
    const live = LIVE[kind];
    const staged = STAGED[kind];
    for (const name of kept) sql.exec(`INSERT INTO ${staged} SELECT * FROM ${live} WHERE t = ?`, name);
    sql.exec(`ALTER TABLE ${live} RENAME TO swapped`);
    sql.exec(`ALTER TABLE ${staged} RENAME TO ${live}`);
    sql.exec(`ALTER TABLE swapped RENAME TO ${staged}`);
  }
  discardStaged(sql);
}

/** The tables that have rows. It seeks from one to the next, so their size does not matter. */
function tableNames(sql: SqlStorage): string[] {
  const names: string[] = [];
  for (;;) {
    const next = first(sql, `SELECT min(t) FROM ${LIVE.rows} WHERE t > ?`, names.at(-1) ?? "")?.[0];
    if (typeof next !== "string") return names;
    names.push(next);
  }
}
