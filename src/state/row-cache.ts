// Records of a stored table that are read one by one, while nobody has asked for the whole of it: a store that has just woken answers
// for one node or one service without reading the catalog. A row's weight is the hash of a name by which it is looked for;
// rows of before there were such weights have 0, and are looked at each time.

import type { StateStorage, StoredTable } from "./stored-tables.ts";

/** After so many it is as well to read the whole table. */
const ROWS_MAX = 1000;

/** The rows of one table. They hold until the first write, which needs the whole. */
export class RowCache<V extends object> {
  readonly #table: StoredTable;
  readonly #decode: StateStorage["decode"];
  /** What was read, null where there is nothing: there is one record of each, however it was come by. */
  readonly #known = new Map<string, V | null>();

  constructor({ tables, decode }: StateStorage, name: string) {
    this.#table = tables.table(name);
    this.#decode = decode;
  }

  /** True when single look-ups have become too many. */
  get isFull(): boolean {
    return this.#known.size >= ROWS_MAX;
  }

  get(key: string): V | undefined {
    let value = this.#known.get(key);
    if (value === undefined) {
      const bytes = this.#table.get(key);
      value = bytes === undefined ? null : (this.#decode(bytes) as V);
      this.#known.set(key, value);
    }
    return value ?? undefined;
  }

  /** Those of a range of keys, in order. */
  range(from: string | null, to: string | null): V[] {
    return Array.from(this.#table.rows(from, to), ([key, bytes]) => this.#one(key, bytes));
  }

  /** Those of a range that may have the name: the caller looks whether they do. */
  named(from: string | null, to: string | null, foldedName: string): V[] {
    const rows = this.#table.weighing(from, to, nameWeight(foldedName));
    return Array.from(rows, ([key, bytes]) => this.#one(key, bytes));
  }

  /** All of them, by key, and for the last time. */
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

/** The weight of a row that is looked for by this name, which is folded: a hash of 32 bits (FNV-1a), and never 0. */
export function nameWeight(foldedName: string): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < foldedName.length; at++) hash = Math.imul(hash ^ foldedName.charCodeAt(at), 0x01000193);
  return hash >>> 0 || 1;
}
