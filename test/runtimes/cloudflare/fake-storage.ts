// Durable Object storage on `node:sqlite`, which all three runtimes have, for testing storage code without workerd.
import { DatabaseSync, type SQLInputValue, type StatementSync } from "node:sqlite";
import type { DurableStorage, SqlCursor, SqlStorage, SqlValue } from "../../../runtimes/cloudflare/object-state.ts";

/** The size limit of a value in production. The local runtime allows twice as much. */
const VALUE_BYTES_MAX = 2_000_000;

/** One object's storage, in memory. */
export class FakeStorage implements DurableStorage {
  readonly database: DatabaseSync = new DatabaseSync(":memory:");
  readonly sql: SqlStorage;
  alarm: number | null = null;
  /** Rows written so far, as the platform would bill them. */
  written = 0;
  #depth = 0;
  readonly #statements = new Map<string, StatementSync>();

  constructor() {
    this.sql = { exec: (query, ...bindings) => this.#exec(query, bindings), databaseSize: 0 };
  }

  #exec(query: string, bindings: SqlValue[]): SqlCursor {
    for (const value of bindings)
      if (value instanceof Uint8Array && value.length > VALUE_BYTES_MAX) throw new Error("string or blob too big");
    const statement = this.#prepared(query);
    const bound = bindings.map((value): SQLInputValue =>
      value instanceof ArrayBuffer ? new Uint8Array(value) : value,
    );
    const before = this.#changes();
    const rows = statement.all(...bound) as Record<string, unknown>[];
    const rowsWritten = this.#changes() - before;
    this.written += rowsWritten;
    const shown = rows.map((row) =>
      Object.fromEntries(Object.entries(row).map(([name, value]) => [name, shownValue(value)])),
    );
    return {
      toArray: () => shown,
      *raw() {
        for (const row of shown) yield Object.values(row);
      },
      [Symbol.iterator]: () => shown[Symbol.iterator](),
      rowsWritten,
      rowsRead: rows.length,
    };
  }

  /** Preparing a statement takes longer than running it. */
  #prepared(query: string): StatementSync {
    const statement = this.#statements.get(query) ?? this.database.prepare(query);
    this.#statements.set(query, statement);
    return statement;
  }

  #changes(): number {
    return Number((this.#prepared("SELECT total_changes() AS n").get() as { n: number }).n);
  }

  transactionSync<T>(run: () => T): T {
    const name = `s${this.#depth++}`;
    this.database.exec(`SAVEPOINT ${name}`);
    try {
      const result = run();
      this.database.exec(`RELEASE ${name}`);
      return result;
    } catch (error) {
      this.database.exec(`ROLLBACK TO ${name}; RELEASE ${name}`);
      throw error;
    } finally {
      this.#depth -= 1;
    }
  }

  getAlarm(): Promise<number | null> {
    return Promise.resolve(this.alarm);
  }
  setAlarm(atMs: number): Promise<void> {
    this.alarm = atMs;
    return Promise.resolve();
  }
  deleteAlarm(): Promise<void> {
    this.alarm = null;
    return Promise.resolve();
  }
}

/** Cloudflare returns BLOBs as `ArrayBuffer`s. */
function shownValue(value: unknown): SqlValue {
  return value instanceof Uint8Array ? (value.slice().buffer as ArrayBuffer) : (value as SqlValue);
}
