// While Cloudflare's daily quota of writes is used up, this table keeps writes outside a transaction in memory, and
// stores them later. Such writes are an agent's notes to itself, such as deadlines. They come from timers and session
// renewals, which have nobody to tell of a refusal.
import type { StoredTable } from "../../../src/state/storage/stored-tables.ts";
import { isOverQuota } from "../../../src/types/error.ts";

/** Repeats a refused write until it succeeds, as `GuardedStorage.later` does. Null cancels the write of that name. */
export type Later = (name: string, write: (() => void) | null) => void;

/** Single rows are read as they were last written. Ranges and the size show only what is stored. */
export class WriteBehindTable implements StoredTable {
  readonly rows: StoredTable["rows"];
  readonly keys: StoredTable["keys"];
  readonly last: StoredTable["last"];
  readonly heavier: StoredTable["heavier"];
  readonly weighing: StoredTable["weighing"];
  readonly maxWeight: StoredTable["maxWeight"];
  readonly #name: string;
  readonly #table: StoredTable & { readonly edition: number };
  readonly #later: Later;
  readonly #mayWait: () => boolean;
  /** Undefined stands for a deletion. */
  readonly #waiting = new Map<string, Uint8Array | undefined>();

  constructor(name: string, table: StoredTable & { readonly edition: number }, later: Later, mayWait: () => boolean) {
    this.#name = name;
    this.#table = table;
    this.#later = later;
    this.#mayWait = mayWait;
    this.rows = table.rows.bind(table);
    this.keys = table.keys.bind(table);
    this.last = table.last.bind(table);
    this.heavier = table.heavier.bind(table);
    this.weighing = table.weighing.bind(table);
    this.maxWeight = table.maxWeight.bind(table);
  }

  get size(): number {
    return this.#table.size;
  }

  get edition(): number {
    return this.#table.edition;
  }

  get(key: string): Uint8Array | undefined {
    return this.#waiting.has(key) ? this.#waiting.get(key) : this.#table.get(key);
  }

  has(key: string): boolean {
    return this.#waiting.has(key) ? this.#waiting.get(key) !== undefined : this.#table.has(key);
  }

  set(key: string, value: Uint8Array, weight: number): void {
    this.#write(key, value, () => this.#table.set(key, value, weight));
  }

  delete(key: string): void {
    this.#write(key, undefined, () => this.#table.delete(key));
  }

  clear(): void {
    for (const key of this.#waiting.keys()) this.#forget(key);
    if (!this.#tried(() => this.#table.clear())) for (const key of Array.from(this.keys(null, null))) this.delete(key);
  }

  #write(key: string, value: Uint8Array | undefined, write: () => void): void {
    this.#forget(key);
    if (this.#tried(write) || (value === undefined && !this.#table.has(key))) return;
    this.#waiting.set(key, value);
    this.#later(`${this.#name}/${key}`, () => {
      write();
      this.#waiting.delete(key);
    });
  }

  #forget(key: string): void {
    if (this.#waiting.delete(key)) this.#later(`${this.#name}/${key}`, null);
  }

  /** Returns false if the write has to wait. */
  #tried(write: () => void): boolean {
    try {
      write();
      return true;
    } catch (error) {
      if (isOverQuota(error) && this.#mayWait()) return false;
      throw error;
    }
  }
}
