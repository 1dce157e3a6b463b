// The storage-backed versions of the group index and the reap queue. Each has its own stored table.
import { join, prefixEnd, under } from "../row-key.ts";
import type { Groups } from "./group-index.ts";
import type { TombstoneQueue } from "../tombstone.ts";
import type { StateStorage, StoredTable } from "./stored-tables.ts";

const NOTHING = new Uint8Array(0);
/** Indexes in keys are padded to the number of digits in 2^53. */
const INDEX_DIGITS = 16;
/** The number of rows read at a time. */
const PAGE_ROWS = 1024;

/** A group index whose values are the keys themselves. */
export class StoredGroups implements Groups<string> {
  readonly #table: StoredTable;

  constructor({ tables }: StateStorage, name: string) {
    this.#table = tables.table(name);
  }

  set(group: string, key: string): void {
    this.#table.set(join(group, key), NOTHING, 0);
  }

  delete(group: string, key: string): void {
    this.#table.delete(join(group, key));
  }

  list(group: string): readonly string[] {
    const first = under(group);
    return Array.from(this.#table.keys(first, prefixEnd(first)), (key) => key.slice(first.length));
  }

  /** Every group's keys, in order. */
  *all(): Generator<[group: string, key: string]> {
    for (const row of this.#table.keys(null, null)) {
      const at = row.indexOf(under(""));
      yield [row.slice(0, at), row.slice(at + 1)];
    }
  }

  has(group: string): boolean {
    const first = under(group);
    return [...this.#table.rows(first, prefixEnd(first), false, 1)].length > 0;
  }
}

/** A queue of deleted names, ordered by the index of their deletion. */
export class StoredQueue implements TombstoneQueue {
  readonly #table: StoredTable;

  constructor({ tables }: StateStorage, name: string) {
    this.#table = tables.table(name);
  }

  push(name: string, index: number): void {
    this.#table.set(keyOf(index) + name, NOTHING, index);
  }

  take(index: number, each: (name: string, index: number) => boolean | void): void {
    for (let page = this.#page(index); page.length > 0; page = this.#page(index)) {
      for (const key of page) {
        const goesOn = each(key.slice(INDEX_DIGITS), Number(key.slice(0, INDEX_DIGITS)));
        this.#table.delete(key);
        if (goesOn === false) return;
      }
    }
  }

  /** The first page of keys up to `index`. Rows cannot be deleted during a scan, and the queue may be very long. */
  #page(index: number): string[] {
    return Array.from(this.#table.rows(null, keyOf(index + 1), false, PAGE_ROWS), ([key]) => key);
  }

  get size(): number {
    return this.#table.size;
  }

  get lastIndex(): number {
    return Number(this.#table.last()?.[0].slice(0, INDEX_DIGITS) ?? 0);
  }
}

const keyOf = (index: number): string => String(index).padStart(INDEX_DIGITS, "0");
