// Building blocks for tables that are held in memory: rows by key, secondary indexes, and tables with a single row.

import { join, under } from "../row-key.ts";
import { collect, createOrderedMap, hasPrefix, type OrderedMap } from "./ordered-map.ts";
import type { Table, TableSnapshot } from "../table-descriptor.ts";

/**
 * Rows in key order. A subclass declares its secondary indexes with `index`, or overrides `write` to maintain
 * specialised ones.
 */
export class RowTable<Row> implements Table<Row> {
  readonly records: OrderedMap<Row>;
  readonly #indexes: SecondaryIndex<Row>[] = [];

  /** @param weigh the weight of a row in `records`: see `createOrderedMap`. */
  constructor(weigh?: (row: Row) => number) {
    this.records = createOrderedMap(weigh);
  }

  /** Declares an index, in a field initialiser. `termsOf` returns the terms under which a row is found, if any. */
  protected index(termsOf: (row: Row) => readonly string[]): SecondaryIndex<Row> {
    const index = new SecondaryIndex(termsOf);
    this.#indexes.push(index);
    return index;
  }

  write(key: string, before: Row | null, after: Row | null): void {
    if (after === null) this.records.delete(key);
    else this.records.set(key, after);
    for (const index of this.#indexes) index.write(key, before, after);
  }

  snapshot(): TableSnapshot<Row> {
    return this.records.snapshot();
  }

  /** All rows, in key order. */
  all(): Row[] {
    return collect(this.records, "");
  }
}

/**
 * Finds rows by term. It is a tree, so a term may have any number of rows. Build terms with `fold`, `exact` or `keyOf`,
 * both for rows and for lookups.
 */
class SecondaryIndex<Row> {
  readonly #rows: OrderedMap<Row> = createOrderedMap();
  readonly #termsOf: (row: Row) => readonly string[];

  constructor(termsOf: (row: Row) => readonly string[]) {
    this.#termsOf = termsOf;
  }

  write(key: string, before: Row | null, after: Row | null): void {
    if (before !== null) for (const term of this.#termsOf(before)) this.#rows.delete(join(term, key));
    if (after !== null) for (const term of this.#termsOf(after)) this.#rows.set(join(term, key), after);
  }

  /** The rows with this term, in key order. */
  list(term: string): Row[] {
    return collect(this.#rows, under(term));
  }

  /** True if any row has this term. */
  has(term: string): boolean {
    return hasPrefix(this.#rows, under(term));
  }

  /** Visits the rows in term order, until `visit` returns false. */
  visit(visit: (row: Row) => boolean | void): void {
    this.#rows.visit(null, null, visit);
  }
}

/** A table with at most one row, whose key is "". */
export class SingleRowTable<Row> implements Table<Row> {
  record: Row | null = null;

  write(_key: string, _before: Row | null, after: Row | null): void {
    this.record = after;
  }

  snapshot(): TableSnapshot<Row> {
    const row = this.record;
    return { scan: () => (row === null ? [] : [["", row]]) };
  }
}
