// The store's tables in an object's SQLite. They share one SQL table, to keep wake-ups cheap. Keys are bytes that sort
// like UTF-16 code units. An oversized record continues in another row. It cannot be refused, because other datacenters
// may accept such values, and a log entry that cannot be applied would make every start fail.
import type { StagedTables, StoredTable, TableStorage } from "../../../src/state/storage/stored-tables.ts";
import { concat, text, utf8 } from "../../../src/util/bytes.ts";
import type { DurableStorage, SqlStorage, SqlValue } from "../object-state.ts";
import { unlessOverQuota } from "../quota/quota-error.ts";
import { bytesOf, first, INLINE_BYTES_MAX, LIVE, PART_BYTES, type Shelf, writeMeta } from "./schema.ts";
import { type Later, WriteBehindTable } from "./write-behind-table.ts";
import { beginStaging, commitStaged, discardStaged, STAGED } from "./restore-staging.ts";

/** With `later`, writes outside a transaction wait while a quota is used up (write-behind-table.ts). */
type Storage = Pick<DurableStorage, "sql" | "transactionSync"> & { later?: Later };

/** Selects a key as text if it is ASCII without NUL, which is far cheaper to receive than a buffer. */
const KEY = "CASE length(CAST(k AS TEXT)) WHEN length(k) THEN CAST(k AS TEXT) ELSE k END";

/** All tables of one object. */
export class SqlTables implements TableStorage {
  readonly #storage: Storage;
  readonly #live: OpenShelf;
  readonly #writeBehind = new Map<string, WriteBehindTable>();
  #transactions = 0;

  /** Deletes the staged rows that an earlier instance left. */
  constructor(storage: Storage) {
    this.#storage = storage;
    this.#live = new OpenShelf(storage.sql, LIVE);
    unlessOverQuota(() => discardStaged(storage.sql));
  }

  table(name: string): StoredTable {
    const later = this.#storage.later?.bind(this.#storage);
    if (later === undefined) return this.#live.table(name);
    return this.#writeBehind.getOrInsertComputed(
      name,
      () => new WriteBehindTable(name, this.#live.table(name), later, () => this.#transactions === 0),
    );
  }

  transaction<T>(run: () => T): T {
    this.#transactions += 1;
    try {
      return this.#storage.transactionSync(run);
    } finally {
      this.#transactions -= 1;
    }
  }

  requireWritable(): void {
    writeMeta(this.#storage.sql, "writable", 1);
  }

  stage(): StagedTables {
    const { sql } = this.#storage;
    beginStaging(sql);
    const staged = new OpenShelf(sql, STAGED);
    return {
      table: (name) => staged.table(name),
      commit: (names) => {
        this.transaction(() => commitStaged(sql, names));
        this.#live.forget();
      },
      discard: () => void unlessOverQuota(() => discardStaged(sql)),
    };
  }
}

/**
 * The tables on one shelf (the live pair of SQL tables, or the pair that a restore fills), and what is known about them
 * without a query.
 */
class OpenShelf {
  readonly sql: SqlStorage;
  readonly names: Shelf;
  /** False if there is no large value, which saves each write a statement. Null until first needed. */
  #mayHaveLarge: boolean | null = null;
  readonly #tables = new Map<string, SqlTable>();

  constructor(sql: SqlStorage, names: Shelf) {
    this.sql = sql;
    this.names = names;
  }

  table(name: string): SqlTable {
    let table = this.#tables.get(name);
    if (table === undefined) this.#tables.set(name, (table = new SqlTable(this, name)));
    return table;
  }

  /** The rows have been replaced. */
  forget(): void {
    this.#mayHaveLarge = null;
    for (const table of this.#tables.values()) table.forget();
  }

  getLarge(table: string, key: Uint8Array): SqlValue | undefined {
    return first(this.sql, `SELECT v FROM ${this.names.large} WHERE t = ? AND k = ?`, table, key)?.[0];
  }

  setLarge(table: string, key: Uint8Array, value: Uint8Array): void {
    this.#mayHaveLarge = true;
    this.sql.exec(
      `INSERT INTO ${this.names.large} (t, k, v) VALUES (?, ?, ?) ON CONFLICT (t, k) DO UPDATE SET v = excluded.v`,
      table,
      key,
      value,
    );
  }

  deleteLarge(where: string, ...bindings: SqlValue[]): void {
    this.#mayHaveLarge ??= first(this.sql, `SELECT 1 FROM ${this.names.large} LIMIT 1`) !== undefined;
    if (this.#mayHaveLarge) this.sql.exec(`DELETE FROM ${this.names.large} WHERE ${where}`, ...bindings);
  }
}

class SqlTable implements StoredTable {
  edition = 0;
  readonly #shelf: OpenShelf;
  readonly #sql: SqlStorage;
  /** The SQL table. */
  readonly #rows: string;
  readonly #name: string;
  /** The row count; null until first needed. */
  #size: number | null = null;

  constructor(shelf: OpenShelf, name: string) {
    this.#shelf = shelf;
    this.#sql = shelf.sql;
    this.#rows = shelf.names.rows;
    this.#name = name;
  }

  forget(): void {
    this.edition += 1;
    this.#size = null;
  }

  get size(): number {
    this.#size ??= first(this.#sql, `SELECT count(*) FROM ${this.#rows} WHERE t = ?`, this.#name)?.[0] as number;
    return this.#size;
  }

  /** The overflow table. It holds the bytes beyond PART_BYTES of each record, under the same key. */
  get #rest(): SqlTable {
    return this.#shelf.table(`${this.#name}+`);
  }

  #whole(key: string, value: SqlValue | undefined): Uint8Array {
    const bytes = bytesOf(typeof value === "number" ? this.#shelf.getLarge(this.#name, encodeKey(key)) : value);
    const rest = bytes.length < PART_BYTES ? undefined : this.#rest.get(key);
    return rest === undefined ? bytes : concat([bytes, rest]);
  }

  #record(row: SqlValue[]): [string, Uint8Array] {
    const key = decodeKey(row[0]);
    return [key, this.#whole(key, row[1])];
  }

  clear(): void {
    if (first(this.#sql, `SELECT 1 FROM ${this.#rows} WHERE t = ? LIMIT 1`, this.#name) === undefined) return;
    if (this.#rest.size > 0) this.#rest.clear();
    this.#shelf.deleteLarge("t = ?", this.#name);
    this.#sql.exec(`DELETE FROM ${this.#rows} WHERE t = ?`, this.#name);
    this.#size = 0;
  }

  get(key: string): Uint8Array | undefined {
    const row = first(this.#sql, `SELECT v FROM ${this.#rows} WHERE t = ? AND k = ?`, this.#name, encodeKey(key));
    return row === undefined ? undefined : this.#whole(key, row[0]);
  }

  has(key: string): boolean {
    return (
      first(this.#sql, `SELECT 1 FROM ${this.#rows} WHERE t = ? AND k = ?`, this.#name, encodeKey(key)) !== undefined
    );
  }

  set(key: string, value: Uint8Array, weight: number): void {
    const added = Number(this.#size !== null && !this.has(key));
    if (value.length > PART_BYTES) this.#rest.set(key, value.subarray(PART_BYTES), 0);
    else if (this.#rest.size > 0) this.#rest.delete(key);
    const column = encodeKey(key);
    const isLarge = value.length > INLINE_BYTES_MAX;
    if (isLarge) this.#shelf.setLarge(this.#name, column, value.subarray(0, PART_BYTES));
    else this.#shelf.deleteLarge("t = ? AND k = ?", this.#name, column);
    this.#sql.exec(
      `INSERT INTO ${this.#rows} (t, k, w, v) VALUES (?, ?, ?, ?) ` +
        "ON CONFLICT (t, k) DO UPDATE SET w = excluded.w, v = excluded.v",
      this.#name,
      column,
      weight,
      isLarge ? value.length : value,
    );
    if (this.#size !== null) this.#size += added;
  }

  delete(key: string): void {
    const removed = Number(this.#size !== null && this.has(key));
    if (this.#rest.size > 0) this.#rest.delete(key);
    const column = encodeKey(key);
    this.#shelf.deleteLarge("t = ? AND k = ?", this.#name, column);
    this.#sql.exec(`DELETE FROM ${this.#rows} WHERE t = ? AND k = ?`, this.#name, column);
    if (this.#size !== null) this.#size -= removed;
  }

  *rows(from: string | null, to: string | null, afterFrom = false, limit = -1): Generator<[string, Uint8Array]> {
    const { where, bindings } = range(this.#name, from, to, afterFrom);
    const query = `SELECT ${KEY}, v FROM ${this.#rows} WHERE ${where} ORDER BY k LIMIT ?`;
    for (const row of this.#sql.exec(query, ...bindings, limit).raw()) yield this.#record(row);
  }

  *keys(from: string | null, to: string | null): Generator<string> {
    const { where, bindings } = range(this.#name, from, to, false);
    for (const [key] of this.#sql.exec(`SELECT ${KEY} FROM ${this.#rows} WHERE ${where} ORDER BY k`, ...bindings).raw())
      yield decodeKey(key);
  }

  last(): [string, Uint8Array] | undefined {
    const row = first(this.#sql, `SELECT ${KEY}, v FROM ${this.#rows} WHERE t = ? ORDER BY k DESC LIMIT 1`, this.#name);
    return row && this.#record(row);
  }

  heavier(from: string | null, to: string | null, weight: number): Generator<[string, Uint8Array]> {
    return this.#weighed(from, to, "w > ?", weight);
  }

  weighing(from: string | null, to: string | null, weight: number): Generator<[string, Uint8Array]> {
    return this.#weighed(from, to, "w IN (0, ?)", weight);
  }

  *#weighed(
    from: string | null,
    to: string | null,
    condition: string,
    weight: number,
  ): Generator<[string, Uint8Array]> {
    const { where, bindings } = range(this.#name, from, to, false);
    const query = `SELECT ${KEY}, v FROM ${this.#rows} WHERE ${where} AND ${condition} ORDER BY k`;
    for (const row of this.#sql.exec(query, ...bindings, weight).raw()) yield this.#record(row);
  }

  maxWeight(from: string | null, to: string | null): number {
    const { where, bindings } = range(this.#name, from, to, false);
    return (
      (first(this.#sql, `SELECT max(w) FROM ${this.#rows} WHERE ${where}`, ...bindings)?.[0] as number | null) ?? 0
    );
  }
}

function range(
  name: string,
  from: string | null,
  to: string | null,
  afterFrom: boolean,
): { where: string; bindings: SqlValue[] } {
  const bindings: SqlValue[] = [name];
  let where = "t = ?";
  if (from !== null) {
    where += afterFrom ? " AND k > ?" : " AND k >= ?";
    bindings.push(encodeKey(from));
  }
  if (to !== null) {
    where += " AND k < ?";
    bindings.push(encodeKey(to));
  }
  return { where, bindings };
}

const SURROGATE = /[\ud800-\udfff]/;

/** Encodes as CESU-8 (UTF-8 with three bytes for each surrogate), so that the bytes sort like code units. */
function encodeKey(key: string): Uint8Array<ArrayBuffer> {
  if (!SURROGATE.test(key)) return utf8(key);
  const bytes: number[] = [];
  for (let at = 0; at < key.length; at++) {
    const unit = key.charCodeAt(at);
    if (unit < 0x80) bytes.push(unit);
    else if (unit < 0x800) bytes.push(0xc0 | (unit >> 6), 0x80 | (unit & 63));
    else bytes.push(0xe0 | (unit >> 12), 0x80 | ((unit >> 6) & 63), 0x80 | (unit & 63));
  }
  return new Uint8Array(bytes);
}

function decodeKey(column: SqlValue | undefined): string {
  if (typeof column === "string") return column;
  const bytes = bytesOf(column);
  // Only surrogates and a few other characters start with 0xED.
  if (!bytes.includes(0xed)) return text(bytes);
  let key = "";
  for (let at = 0; at < bytes.length;) {
    const head = bytes[at] as number;
    const a = bytes[at + 1] ?? 0;
    const b = bytes[at + 2] ?? 0;
    if (head < 0x80) key += String.fromCharCode(head);
    else if (head < 0xe0) key += String.fromCharCode(((head & 31) << 6) | (a & 63));
    else key += String.fromCharCode(((head & 15) << 12) | ((a & 63) << 6) | (b & 63));
    at += head < 0x80 ? 1 : head < 0xe0 ? 2 : 3;
  }
  return key;
}
