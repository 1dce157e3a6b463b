// Lists of keys that are read from a snapshot row by row, so that they can be sent without being held whole.
import type { Rights } from "../acl/rights.ts";
import { prefixEnd } from "../state/row-key.ts";
import { keysOf, type OrderedMapView, valuesOf } from "../state/storage/ordered-map.ts";
import type { StoreRead } from "../state/reads/results.ts";
import type { StateStore } from "../state/store.ts";
import type { KeyFields } from "../types/key-fields.ts";
import type { KVEntry } from "../types/records.ts";
import { withList } from "../util/list-in-answer.ts";
import { filtered, type Work } from "../util/interruptible-work.ts";
import { seesKey, seesTree } from "./acl-filter.ts";
import type { Shown } from "./wide-reads.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "an overdue key is left out" }>;

/** An answer whose rows have not been read yet. */
export interface LazyList<R> {
  /** The answer with an empty list. */
  readonly empty: R;
  /** Finds out whether anything is hidden. A reply must say that before its first row. */
  readonly isFiltered: Work<boolean>;
  /** Null stands for a row that is left out, so that passing over it counts as work. */
  readonly rows: IterableIterator<unknown>;
}

/** The visible entries under a prefix, each turned into a row. Those whose TTL has passed are left out. */
export function lazyEntries<R>(
  state: StateStore,
  prefix: string,
  rights: Rights,
  empty: R,
  rowOf: (entry: KVEntry) => unknown = (entry) => entry,
): StoreRead<LazyList<R>> {
  const seesAll = seesTree(rights, prefix);
  const expiry = state.newExpiry();
  const read = lazyKeys(state, prefix, rights, empty, function* rows(keys) {
    for (const entry of valuesOf(keys, prefix))
      yield (seesAll || seesKey(rights, entry.Key)) && expiry.shows(entry) ? rowOf(entry) : null;
  });
  return { ...read, expiry };
}

/** A lazy list over the keys under a prefix. @param rowsOf must leave out what the token may not read. */
export function lazyKeys<R>(
  state: StateStore,
  prefix: string,
  rights: Rights,
  empty: R,
  rowsOf: (keys: OrderedMapView<KVEntry>) => IterableIterator<unknown>,
): StoreRead<LazyList<R>> {
  const read = state.kvPrefixSnapshot(prefix);
  return { ...read, value: { empty, isFiltered: hidesKey(read.value, prefix, rights), rows: rowsOf(read.value) } };
}

function* hidesKey(keys: OrderedMapView<unknown>, prefix: string, rights: Rights): Work<boolean> {
  for (const key of seesTree(rights, prefix) ? [] : keysOf(keys, prefix, prefixEnd(prefix))) {
    if (!seesKey(rights, key)) return true;
    yield 1;
  }
  return false;
}

/**
 * The same read with all its rows. @param field the answer's field that holds the list, unless it is the list itself.
 */
export function wholeList<R>(read: StoreRead<LazyList<R>>, field?: string): StoreRead<Work<Shown<R>>> {
  return { ...read, value: collected(read.value, field) };
}

function* collected<R>({ empty, isFiltered, rows }: LazyList<R>, field?: string): Work<Shown<R>> {
  return { isFiltered: yield* isFiltered, value: withList(empty, field, yield* filtered(rows, (row) => row !== null)) };
}
