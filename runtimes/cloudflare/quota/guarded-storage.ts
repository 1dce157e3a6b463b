// An object's storage on a plan with daily quotas. It counts rows, turns Cloudflare's refusals into our errors, and
// makes up for the writes that can wait.
//
// When the rows written are used up, no alarm can be set either, so nothing would wake the object after midnight. It
// therefore stays awake until the writes that wait have succeeded. A timer alone does not ensure that: Cloudflare
// evicts an object that gets no request for about a minute. So the object calls itself.
import { isOverQuota, type OperationalError } from "../../../src/types/error.ts";
import type { Used } from "../../../src/types/usage.ts";
import { backoffMs } from "../../../src/util/backoff.ts";
import type { ObjectNamespace, ObjectState, DurableStorage, SqlCursor, SqlStorage, SqlValue } from "../object-state.ts";
import { quotaErrorOf, unlessOverQuota } from "./quota-error.ts";

const STAY_AWAKE_URL = "https://object.internal/object/stay-awake";
const RETRY_MS = 1000;
const RETRY_MS_MAX = 30_000;

/** True for an object's call to itself. Any reply will do. */
export const isStayAwake = (request: Request): boolean => request.url === STAY_AWAKE_URL;

/** Who is told what the storage does. */
export interface StorageListener {
  /** Adds to the amounts used. */
  count?(quota: keyof Used, amount: number): void;
  /** Called before a read throws because a quota is used up. */
  readRefused?(error: OperationalError): void;
}

/** The storage of one instance of an object. */
export class GuardedStorage implements DurableStorage {
  readonly sql: SqlStorage;
  /** Set if the last write was refused. */
  refusal: OperationalError | null = null;
  readonly #storage: DurableStorage;
  readonly #self: () => Promise<Response> | undefined;
  readonly #listener: StorageListener;
  /** The writes that wait, by name, oldest first. */
  readonly #waiting = new Map<string, () => void>();
  /** The time of an alarm that could not be set. */
  #alarmAt: number | null = null;
  #isRetrying = false;

  /** @param objects the namespace of the object itself. */
  constructor({ storage, id }: ObjectState, objects: ObjectNamespace | undefined, listener: StorageListener = {}) {
    this.#storage = storage;
    this.#self = () => objects?.get(id).fetch(new Request(STAY_AWAKE_URL));
    this.#listener = listener;
    this.sql = {
      exec: (query, ...bindings) => this.#exec(query, bindings),
      get databaseSize() {
        return storage.sql.databaseSize;
      },
    };
  }

  /** True while the object stays awake for a write. */
  get isWaiting(): boolean {
    return this.#waiting.size > 0 || this.#alarmAt !== null;
  }

  transactionSync<T>(run: () => T): T {
    return this.#storage.transactionSync(run);
  }

  async getAlarm(): Promise<number | null> {
    if (this.#alarmAt !== null) return this.#alarmAt;
    this.#listener.count?.("RowsRead", 1);
    return this.#storage.getAlarm().catch((error: unknown) => Promise.reject(this.#failure(error, true)));
  }

  /** If it is refused, the alarm is set as soon as that is possible again. */
  async setAlarm(atMs: number): Promise<void> {
    this.#alarmAt = null;
    try {
      await this.#storage.setAlarm(atMs);
      this.#wrote(1);
    } catch (error) {
      if (!isOverQuota(this.#failure(error))) throw error;
      this.#alarmAt = Math.min(atMs, this.#alarmAt ?? atMs);
      void this.#retry();
    }
  }

  /** If it is refused, the alarm goes off once more, which is harmless. */
  async deleteAlarm(): Promise<void> {
    this.#alarmAt = null;
    try {
      await this.#storage.deleteAlarm();
      this.#wrote(1);
    } catch (error) {
      if (!isOverQuota(this.#failure(error))) throw error;
    }
  }

  /**
   * Repeats a refused write until it succeeds. It replaces any waiting write of the same name. A null `write` only
   * cancels that one.
   */
  later(name: string, write: (() => void) | null): void {
    this.#waiting.delete(name);
    if (write === null) return;
    this.#waiting.set(name, write);
    void this.#retry();
  }

  async #retry(): Promise<void> {
    if (this.#isRetrying) return;
    this.#isRetrying = true;
    try {
      for (let tries = 0; this.isWaiting; tries++) {
        if (tries > 0) await this.#self()?.then(({ body }) => body?.cancel(), console.log);
        await new Promise((resolve) => setTimeout(resolve, backoffMs(tries, RETRY_MS, RETRY_MS_MAX)));
        await this.#catchUp();
      }
    } finally {
      this.#isRetrying = false;
    }
  }

  async #catchUp(): Promise<void> {
    for (const [name, write] of this.#waiting) {
      if (!unlessOverQuota(write)) return;
      this.#waiting.delete(name);
    }
    if (this.#alarmAt !== null) await this.setAlarm(Math.max(this.#alarmAt, Date.now() + 1));
  }

  #exec(query: string, bindings: SqlValue[]): SqlCursor {
    let cursor: SqlCursor;
    try {
      cursor = this.#storage.sql.exec(query, ...bindings);
    } catch (error) {
      throw this.#failure(error, query.startsWith("SELECT"));
    }
    if (cursor.rowsWritten > 0) this.#wrote(cursor.rowsWritten);
    return new CountedCursor(cursor, this.#listener);
  }

  #wrote(rows: number): void {
    this.refusal = null;
    this.#listener.count?.("RowsWritten", rows);
  }

  /** Returns the error to throw. Cloudflare may refuse reads too when the rows written are used up. */
  #failure(error: unknown, isRead = false): unknown {
    const refusal = quotaErrorOf(error, isRead);
    if (refusal === null) return error;
    if (refusal.status !== 429) this.#listener.readRefused?.(refusal);
    else {
      if (this.refusal === null) console.log(`[ERROR] ${refusal.message}`);
      this.refusal = refusal;
    }
    return refusal;
  }
}

/** A cursor reads its rows as they are taken, so it is counted when it opens and when its reader stops. */
class CountedCursor implements SqlCursor {
  readonly #cursor: SqlCursor;
  readonly #listener: StorageListener;
  #counted = 0;

  constructor(cursor: SqlCursor, listener: StorageListener) {
    this.#cursor = cursor;
    this.#listener = listener;
    this.#count();
  }

  get rowsRead(): number {
    return this.#cursor.rowsRead;
  }

  get rowsWritten(): number {
    return this.#cursor.rowsWritten;
  }

  raw(): IterableIterator<SqlValue[]> {
    return this.#taking(this.#cursor.raw());
  }

  toArray(): Record<string, SqlValue>[] {
    return [...this];
  }

  [Symbol.iterator](): Iterator<Record<string, SqlValue>> {
    return this.#taking(this.#cursor);
  }

  /** A generator would take half as long again as the cursor itself. */
  #taking<T>(rows: Iterable<T>): IterableIterator<T> {
    const source = rows[Symbol.iterator]();
    const taking: IterableIterator<T> = {
      [Symbol.iterator]: () => taking,
      next: () => {
        let step: IteratorResult<T> | undefined;
        try {
          return (step = source.next());
        } finally {
          if (step === undefined || step.done === true) this.#count();
        }
      },
      return: () => {
        source.return?.();
        this.#count();
        return { done: true, value: undefined };
      },
    };
    return taking;
  }

  #count(): void {
    const { rowsRead } = this.#cursor;
    this.#listener.count?.("RowsRead", rowsRead - this.#counted);
    this.#counted = rowsRead;
  }
}
