// The tables of an object's SQLite, and what is read and written of them in few words. A row in production holds at most
// 2 MB, where the local runtime takes 4: what may be larger is cut into parts of PART_BYTES.
import { OperationalError } from "../../../src/types/error.ts";
import type { ObjectStorage, SqlStorage, SqlValue } from "../object-state.ts";

/** The largest value that one row is given. */
export const PART_BYTES: number = 1024 * 1024;

/**
 * The form of the tables and of what stands in them. This one has no mark, as version 0.1.0 wrote it. A version that writes what this one
 * would not read sets `meta`'s FORMAT to a greater number, in the transaction in which it first does: who does not know that number
 * leaves the tables as they are.
 */
const FORMAT_KNOWN = 1;
const FORMAT = "format";

const META = "CREATE TABLE IF NOT EXISTS meta (k TEXT PRIMARY KEY, v) WITHOUT ROWID";

const TABLES: readonly string[] = [
  // Only the first part of an entry has a term and a kind.
  "CREATE TABLE IF NOT EXISTS raft_log " +
    "(at INTEGER, part INTEGER, term INTEGER, kind TEXT, data BLOB, PRIMARY KEY (at, part)) WITHOUT ROWID",
  // The state: a row a record, under its table. The weight stands before the value, so that it is read without it.
  "CREATE TABLE IF NOT EXISTS state (t TEXT, k BLOB, w INTEGER, v BLOB, PRIMARY KEY (t, k)) WITHOUT ROWID",
  "CREATE TABLE IF NOT EXISTS blob (name TEXT PRIMARY KEY, data BLOB, parts INTEGER) WITHOUT ROWID",
  "CREATE TABLE IF NOT EXISTS blob_part (id INTEGER, part INTEGER, data BLOB, PRIMARY KEY (id, part)) WITHOUT ROWID",
];

/** @throws OperationalError when a newer version has written the tables; nothing is changed then. */
function createMeta(sql: SqlStorage): void {
  sql.exec(META);
  const format = readMeta(sql, FORMAT) ?? FORMAT_KNOWN;
  if (format !== FORMAT_KNOWN) {
    const known = `it has format ${String(format)}, and this version knows ${FORMAT_KNOWN}`;
    throw new OperationalError(
      "unsupported",
      `The data was written by a newer version; upgrade this Worker (${known})`,
    );
  }
}

/** Makes what is not there yet; costs one look when all is. @throws as `createMeta` */
export function createTables(sql: SqlStorage): void {
  createMeta(sql);
  for (const table of TABLES) sql.exec(table);
}

/** The same for a checker: what it is to run, what must outlive a sleep of each check, and whether the datacenter knows. */
export function createCheckerTables(sql: SqlStorage): void {
  createMeta(sql);
  sql.exec(
    "CREATE TABLE IF NOT EXISTS task " +
      "(id TEXT PRIMARY KEY, revision INTEGER, spec TEXT, kept TEXT, told INTEGER) WITHOUT ROWID",
  );
}

/** Deletes what those tables hold. */
export function forgetAll(storage: Pick<ObjectStorage, "sql" | "transactionSync">): void {
  storage.transactionSync(() => {
    for (const table of ["meta", "raft_log", "state", "blob", "blob_part"]) storage.sql.exec(`DELETE FROM ${table}`);
  });
}

/** One value of `meta`; undefined when it is not set. */
export function readMeta(sql: SqlStorage, key: string): SqlValue | undefined {
  return first(sql, "SELECT v FROM meta WHERE k = ?", key)?.[0];
}

/** Sets one value of `meta`. */
export function writeMeta(sql: SqlStorage, key: string, value: SqlValue): void {
  sql.exec("INSERT INTO meta (k, v) VALUES (?, ?) ON CONFLICT (k) DO UPDATE SET v = excluded.v", key, value);
}

/** The first row that a query gives. */
export function first(sql: SqlStorage, query: string, ...bindings: SqlValue[]): SqlValue[] | undefined {
  for (const row of sql.exec(query, ...bindings).raw()) return row;
  return undefined;
}

/** A BLOB column as bytes. */
export const bytesOf = (value: SqlValue | undefined): Uint8Array<ArrayBuffer> => new Uint8Array(value as ArrayBuffer);
