// Reads individual rows of a stored table that is not loaded yet, so that a store that has just woken can answer for
// one node or service without loading the catalog. Storage can search by a number that it keeps with each row, the
// weight. Here that is the hash of the row's lookup name, such as an instance's service. Rows with weight 0 are
// candidates for every name.

import type { StateStorage, StoredTable } from "./stored-tables.ts";

/** After this many rows, loading the whole table is the better choice. */
const ROWS_MAX = 1000;
/** The table is also loaded after this many searches of one range, since each is billed for all rows in the range. */
const SEARCHES_MAX = 8;

/** The cached rows of one table. Valid until the first write, which loads the whole table. */
export class RowCache<V extends object> {
  /** The encoded size of the rows that `get` has read. */
  bytes = 0;
  readonly #table: StoredTable;
  readonly #decode: StateStorage["decode"];
  /** The rows read so far, with null for a missing key. Every kind of lookup returns the same object for a row. */
  readonly #known = new Map<string, V | null>();
  /** By the start of their range, the results of searches. Null is the name of the whole range. */
  readonly #searches = new Map<string | null, Map<string | null, V[]>>();
  #isSearchedOut = false;

  constructor({ tables, decode }: StateStorage, name: string) {
    this.#table = tables.table(name);
    this.#decode = decode;
  }

  /** True when the caller should load the whole table instead. */
  get isFull(): boolean {
    return this.#isSearchedOut || Math.max(this.#known.size, this.#searches.size) >= ROWS_MAX;
  }

  get(key: string): V | undefined {
    let value = this.#known.get(key);
    if (value === undefined) {
      const bytes = this.#table.get(key);
      this.bytes += bytes?.length ?? 0;
      value = bytes === undefined ? null : (this.#decode(bytes) as V);
      this.#known.set(key, value);
    }
    return value ?? undefined;
  }

  /** The rows in a key range, in order. */
  range(from: string | null, to: string | null): V[] {
    return this.#search(from, null, () => this.#table.rows(from, to));
  }

  /** The rows in a key range that may have this lookup name. The caller must filter out false matches. */
  named(from: string | null, to: string | null, foldedName: string): V[] {
    return this.#search(from, foldedName, () => this.#table.weighing(from, to, nameWeight(foldedName)));
  }

  #search(from: string | null, name: string | null, rows: () => Iterable<[string, Uint8Array]>): V[] {
    const earlier = this.#searches.get(from) ?? new Map<string | null, V[]>();
    const found = earlier.get(name) ?? Array.from(rows(), ([key, bytes]) => this.#one(key, bytes));
    this.#searches.set(from, earlier.set(name, found));
    this.#isSearchedOut ||= earlier.size >= SEARCHES_MAX;
    return found;
  }

  /** Yields all rows in key order, then empties the cache. */
  *takeAll(): Generator<[string, V]> {
    for (const [key, bytes] of this.#table.rows(null, null))
      yield [key, this.#known.get(key) ?? (this.#decode(bytes) as V)];
    this.#known.clear();
  }

  #one(key: string, bytes: Uint8Array): V {
    const known = this.#known.get(key);
    if (known) return known;
    const value = this.#decode(bytes) as V;
    this.#known.set(key, value);
    return value;
  }
}

/** The weight for a folded lookup name: its 32-bit FNV-1a hash, never 0. */
export function nameWeight(foldedName: string): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < foldedName.length; at++) hash = Math.imul(hash ^ foldedName.charCodeAt(at), 0x01000193);
  return hash >>> 0 || 1;
}
