// The deadlines of expiring keys: their index, and how reads and writes leave overdue keys out.

import type { KVEntry } from "../types/records.ts";
import { createOrderedMap } from "./storage/ordered-map.ts";
import type { StoreRead } from "./reads/results.ts";
import type { StateStorage, StoredTable } from "./storage/stored-tables.ts";

/** The last time that a `Date` can hold. */
export const DEADLINE_MS_MAX = 8.64e15;
const DIGITS = 16;
const NOTHING = new Uint8Array(0);

/** True if the key has a deadline, and that is not after `atMs`. */
export const isOverdue = ({ ExpiresAtMs }: KVEntry, atMs: number): boolean =>
  ExpiresAtMs !== undefined && ExpiresAtMs <= atMs;

/** The entry if it has no deadline, or else null. Expiring keys stay out of the history and of other datacenters. */
export const ifLasting = (entry: KVEntry | null | undefined): KVEntry | null =>
  entry == null || entry.ExpiresAtMs !== undefined ? null : entry;

/** Leaves the overdue entries out of one answer, and learns until when that answer holds. */
export class Expiry {
  /** The earliest deadline among the entries that were shown so far, in epoch milliseconds. */
  untilMs: number = Infinity;
  readonly #wall: () => number;

  constructor(wall: () => number) {
    this.#wall = wall;
  }

  /** False if the entry is overdue. Only an expiring entry costs a look at the clock. */
  shows({ ExpiresAtMs }: KVEntry): boolean {
    if (ExpiresAtMs === undefined) return true;
    if (ExpiresAtMs <= this.#wall()) return false;
    this.untilMs = Math.min(this.untilMs, ExpiresAtMs);
    return true;
  }

  /** Ties a finished read to its earliest deadline, if it has one. */
  limit<T>(read: StoreRead<T>): StoreRead<T> {
    return this.untilMs === Infinity ? read : { ...read, expiry: this };
  }

  /** True once an entry that was shown is overdue. */
  get hasPassed(): boolean {
    return this.untilMs < Infinity && this.untilMs <= this.#wall();
  }
}

/** What the store's mark holds of the index, so that a start reads none of its rows. */
export type SavedDeadlines = readonly [count: number, firstMs: number];

/** A sorted set of strings. */
interface SortedSet {
  add(item: string): void;
  delete(item: string): void;
  /** The least items below `to`. */
  least(to: string | null, limit: number): string[];
}

function inMemory(): SortedSet {
  const map = createOrderedMap<true>();
  return {
    add: (item) => void map.set(item, true),
    delete: (item) => void map.delete(item),
    least(to, limit) {
      const items: string[] = [];
      map.visitKeys(null, to, (item) => items.push(item) < limit);
      return items;
    },
  };
}

const onStorage = (table: StoredTable): SortedSet => ({
  add: (item) => table.set(item, NOTHING, 0),
  delete: (item) => table.delete(item),
  least: (to, limit) => Array.from(table.rows(null, to, false, limit), ([item]) => item),
});

const padded = (ms: number): string => String(ms).padStart(DIGITS, "0");

/** The expiring keys, ordered by deadline and then by name. */
export class Deadlines {
  readonly #items: SortedSet;
  #count = 0;
  /** Null if it must be looked up. */
  #firstMs: number | null = Infinity;

  constructor(storage: StateStorage | null) {
    this.#items = storage === null ? inMemory() : onStorage(storage.tables.table("kv-deadlines"));
  }

  /** The number of expiring keys, including overdue ones. */
  get count(): number {
    return this.#count;
  }

  /** The earliest deadline, or Infinity. */
  get firstMs(): number {
    return (this.#firstMs ??= this.#count === 0 ? Infinity : Number(this.#items.least(null, 1)[0]!.slice(0, DIGITS)));
  }

  /** Follows a change of a key's deadline. Undefined means none. */
  move(key: string, fromMs: number | undefined, toMs: number | undefined): void {
    if (fromMs !== undefined) {
      this.#items.delete(padded(fromMs) + key);
      this.#count -= 1;
      if (fromMs === this.#firstMs) this.#firstMs = null;
    }
    if (toMs !== undefined) {
      this.#items.add(padded(toMs) + key);
      this.#count += 1;
      if (this.#firstMs !== null) this.#firstMs = Math.min(this.#firstMs, toMs);
    }
  }

  /** Up to `limit` keys that are overdue at `atMs`, earliest first. */
  due(atMs: number, limit: number): string[] {
    if (this.firstMs > atMs) return [];
    return this.#items.least(padded(Math.floor(atMs) + 1), limit).map((item) => item.slice(DIGITS));
  }

  save(): SavedDeadlines {
    return [this.#count, this.firstMs];
  }

  load([count, firstMs]: SavedDeadlines): void {
    this.#count = count;
    this.#firstMs = firstMs;
  }
}
