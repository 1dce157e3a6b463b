// The schema of an object's SQLite, and small query helpers. A row holds at most 2 MB in production (4 MB locally), so
// values that can be larger are split into parts of PART_BYTES.
import { OperationalError } from "../../../src/types/error.ts";
import type { DurableStorage, SqlStorage, SqlValue } from "../object-state.ts";

/** The largest value stored in one row. */
export const PART_BYTES: number = 1024 * 1024;

/**
 * The storage format. Format 1 is that of version 0.1.0 and has no marker. A version that writes incompatible data must
 * raise FORMAT in `meta`, in the same transaction as its first such write. Versions that do not know the number leave
 * the tables untouched.
 */
const FORMAT_KNOWN = 1;
const FORMAT = "format";

const META = "CREATE TABLE IF NOT EXISTS meta (k TEXT PRIMARY KEY, v) WITHOUT ROWID";

/** The two SQL tables that hold a set of stored tables. */
export interface Shelf {
  /** One row per record, keyed by table. The weight precedes the value, so it can be read on its own. */
  readonly rows: string;
  /** The values above `INLINE_BYTES_MAX`. Their row in `rows` has the length in place of the value. */
  readonly large: string;
}

/** The tables in use. */
export const LIVE: Shelf = { rows: "state", large: "state_large" };

/**
 * To compare a key in a WITHOUT ROWID table, SQLite reads the whole row, so one large value slows the lookups of its
 * neighbours (https://sqlite.org/withoutrowid.html). Other tables need an index, whose rows are billed too.
 */
export const INLINE_BYTES_MAX: number = 8 * 1024;

/** Creates the SQL tables of a shelf, if they are missing. */
export function createShelf(sql: SqlStorage, { rows, large }: Shelf): void {
  sql.exec(`CREATE TABLE IF NOT EXISTS ${rows} (t TEXT, k BLOB, w INTEGER, v BLOB, PRIMARY KEY (t, k)) WITHOUT ROWID`);
  sql.exec(`CREATE TABLE IF NOT EXISTS ${large} (t TEXT, k BLOB, v BLOB, PRIMARY KEY (t, k))`);
}

const TABLES: readonly string[] = [
  // Only the first part of an entry has a term and a kind.
  "CREATE TABLE IF NOT EXISTS raft_log " +
    "(at INTEGER, part INTEGER, term INTEGER, kind TEXT, data BLOB, PRIMARY KEY (at, part)) WITHOUT ROWID",
  // Versions 0.1.0 and 0.2.0 created these two WITHOUT ROWID. The same statements work on both kinds.
  "CREATE TABLE IF NOT EXISTS blob (name TEXT PRIMARY KEY, data BLOB, parts INTEGER)",
  "CREATE TABLE IF NOT EXISTS blob_part (id INTEGER, part INTEGER, data BLOB, PRIMARY KEY (id, part))",
];

/** Reads no row. `CREATE TABLE IF NOT EXISTS` counts as a write, so it may be refused when a quota is used up. */
function hasTable(sql: SqlStorage, name: string): boolean {
  try {
    first(sql, `SELECT 1 FROM ${name} LIMIT 0`);
    return true;
  } catch (error) {
    if (String(error).includes("no such table")) return false;
    throw error;
  }
}

/** @throws OperationalError, without changing anything, if a newer version wrote the tables. */
function createMeta(sql: SqlStorage): void {
  if (!hasTable(sql, "meta")) sql.exec(META);
  const format = readMeta(sql, FORMAT) ?? FORMAT_KNOWN;
  if (format !== FORMAT_KNOWN) {
    const known = `it has format ${String(format)}, and this version knows ${FORMAT_KNOWN}`;
    throw new OperationalError(
      "unsupported",
      `The data was written by a newer version; upgrade this Worker (${known})`,
    );
  }
}

/** Creates any missing tables. Cheap if they all exist. @throws see `createMeta` */
export function createTables(sql: SqlStorage): void {
  createMeta(sql);
  // It is the last to be created, and the newest.
  if (hasTable(sql, LIVE.large)) return;
  for (const table of TABLES) sql.exec(table);
  createShelf(sql, LIVE);
}

/** Creates a checker's tables: its tasks, each check's saved state, and whether that has been reported. */
export function createCheckerTables(sql: SqlStorage): void {
  createMeta(sql);
  if (hasTable(sql, "task")) return;
  sql.exec(
    "CREATE TABLE IF NOT EXISTS task " +
      "(id TEXT PRIMARY KEY, revision INTEGER, spec TEXT, kept TEXT, told INTEGER) WITHOUT ROWID",
  );
}

/** Empties the tables created by `createTables`. */
export function forgetAll(storage: Pick<DurableStorage, "sql" | "transactionSync">): void {
  storage.transactionSync(() => {
    for (const table of ["meta", "raft_log", LIVE.rows, LIVE.large, "blob", "blob_part"])
      storage.sql.exec(`DELETE FROM ${table}`);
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

/** Returns the first row of a query's result. */
export function first(sql: SqlStorage, query: string, ...bindings: SqlValue[]): SqlValue[] | undefined {
  for (const row of sql.exec(query, ...bindings).raw()) return row;
  return undefined;
}

/** A BLOB column as bytes. */
export const bytesOf = (value: SqlValue | undefined): Uint8Array<ArrayBuffer> => new Uint8Array(value as ArrayBuffer);
