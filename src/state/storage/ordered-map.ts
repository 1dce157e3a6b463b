// The synchronous map that holds a table's rows: bplus-tree.ts in memory, stored-map.ts on storage.
// Keys are ordered by UTF-16 code unit, as `<` orders strings on every engine. Consul orders by UTF-8 bytes, which
// differs only between U+E000..U+FFFF and the higher planes.

import { BPlusTree } from "./bplus-tree.ts";
import { prefixEnd } from "../row-key.ts";

const KEYS_A_PAGE = 64;

/**
 * Read access to an ordered map. Ranges include `from` and exclude `to`. Null means unbounded.
 *
 * An entry may have a weight: a number that is derived from its value, such as a key's `ModifyIndex`. The greatest
 * weight under a prefix is then the index of its last write.
 */
export interface OrderedMapView<V> {
  readonly size: number;
  get(key: string): V | undefined;
  has(key: string): boolean;
  /** The least key at or above `from`, with its value. */
  first(from?: string): [string, V] | undefined;
  /** The greatest key. */
  last(): [string, V] | undefined;
  /** Yields entries in order, lazily. To write during a scan, scan a snapshot. */
  scan(from?: string | null, to?: string | null): IterableIterator<[string, V]>;
  /** Like `scan`, without an allocation per entry. Stops when `visit` returns false. */
  visit(from: string | null, to: string | null, visit: (value: V, key: string) => boolean | void): void;
  /** Visits only the keys, which avoids reading values from storage. */
  visitKeys(from: string | null, to: string | null, visit: (key: string) => boolean | void): void;
  /** Like `visit`, for the entries with a weight above `weight`. Skipping the others is almost free. */
  visitAbove(
    from: string | null,
    to: string | null,
    weight: number,
    visit: (value: V, key: string) => boolean | void,
  ): void;
  /** The greatest weight in the range, or 0 if it is empty. Takes logarithmic time. */
  maxWeight(from: string | null, to: string | null): number;
}

/** A view that later changes to the map do not affect. */
export type OrderedMapSnapshot<V> = OrderedMapView<V>;

/** A map from strings to values, in order. */
export interface OrderedMap<V> extends OrderedMapView<V> {
  /** Returns the previous value. */
  set(key: string, value: V): V | undefined;
  /** Returns the removed value. */
  delete(key: string): V | undefined;
  /** Takes constant time. Later writes copy what they change. */
  snapshot(): OrderedMapSnapshot<V>;
}

/** The values whose key begins with the prefix, in order. */
export function collect<V>(map: OrderedMapView<V>, prefix: string): V[] {
  const values: V[] = [];
  map.visit(prefix, prefixEnd(prefix), (value) => {
    values.push(value);
  });
  return values;
}

/** Like `collect`, but one at a time. To write in between, pass a snapshot. */
export function* valuesOf<V>(map: OrderedMapView<V>, prefix: string): Generator<V> {
  for (const [, value] of map.scan(prefix, prefixEnd(prefix))) yield value;
}

/** The keys in a range, without their values. It reads few at first, because its caller may want only one. */
export function* keysOf(map: OrderedMapView<unknown>, from: string, to: string | null): Generator<string> {
  for (let size = 1; ; size = Math.min(2 * size, KEYS_A_PAGE)) {
    const page = [] as string[];
    const max = size;
    map.visitKeys(from, to, (key) => page.push(key) < max);
    yield* page;
    if (page.length < max) return;
    from = `${page.at(-1)}\0`;
  }
}

/** True when a key begins with the prefix. */
export function hasPrefix<V>(map: OrderedMapView<V>, prefix: string): boolean {
  return map.first(prefix)?.[0].startsWith(prefix) === true;
}

/** Creates an in-memory map. `weigh` returns a value's weight, which must be constant and at least 0. */
export function createOrderedMap<V>(weigh?: (value: V) => number): OrderedMap<V> {
  return new BPlusTree<V>(weigh);
}
