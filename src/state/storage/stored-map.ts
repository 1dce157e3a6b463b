// An ordered map backed by a stored table. Rows are read on demand, and recently used ones are cached.
import { OperationalError } from "../../types/error.ts";
import { cacheSize } from "../../util/memory-budget.ts";
import { TwoGenerationCache } from "../../util/two-generation-cache.ts";
import type { OrderedMap, OrderedMapSnapshot } from "./ordered-map.ts";
import type { StateStorage, StoredTable } from "./stored-tables.ts";

/** The size of the cache without a budget, and what a row takes in it beyond its encoded size. */
const CACHE_BYTES = 16 * 1024 * 1024;
const ROW_BYTES = 400;
/** How many maps share the budget. */
const MAPS = 4;
/** The size of the largest row that is cached. */
const CACHED_BYTES_MAX = 4096;
/** A scan reads pages, so that its caller can await between entries. They grow, because it may want only a few rows. */
const PAGE_ROWS = 32;
const PAGE_ROWS_MAX = 256;
/** A page of large rows ends early, once it takes this much memory. */
const PAGE_BYTES = 256 * 1024;

const grown = (rows: number): number => Math.min(2 * rows, PAGE_ROWS_MAX);

/** Ends a read that has used up its allowance. */
class TooWide extends Error {}

/** An ordered map whose rows are in a stored table. */
export class StoredMap<V> implements OrderedMap<V> {
  readonly #table: StoredTable;
  readonly #storage: StateStorage;
  readonly #weigh: ((value: V) => number) | undefined;
  readonly #cache: TwoGenerationCache<string, { value: V; bytes: number }>;
  /** The snapshots that may still be in use. */
  readonly #views = new Set<WeakRef<StoredView<V>>>();
  /** How many more rows may be visited. A large row counts as several. */
  #allowance = Infinity;

  constructor(storage: StateStorage, name: string, weigh?: (value: V) => number) {
    this.#storage = storage;
    this.#table = storage.tables.table(name);
    this.#weigh = weigh;
    const bytesMax = cacheSize(storage.memory, "rows", MAPS) ?? CACHE_BYTES;
    this.#cache = new TwoGenerationCache(bytesMax, undefined, ({ bytes }) => bytes);
  }

  get size(): number {
    return this.#table.size;
  }

  get edition(): number | undefined {
    return this.#table.edition;
  }

  /** Runs a read, unless it visits more than `rowsMax` rows. Counting them first would bill them twice. */
  within<T>(rowsMax: number, read: () => T): T | null {
    this.#allowance = rowsMax;
    try {
      return read();
    } catch (error) {
      if (error instanceof TooWide) return null;
      throw error;
    } finally {
      this.#allowance = Infinity;
    }
  }

  #spend(bytes: number): void {
    if ((this.#allowance -= 1 + bytes / ROW_BYTES) < 0) throw new TooWide("the read is too wide");
  }

  get(key: string): V | undefined {
    const cached = this.#cache.get(key);
    if (cached !== undefined) return cached.value;
    const bytes = this.#table.get(key);
    return bytes === undefined ? undefined : this.#read(key, bytes);
  }

  has(key: string): boolean {
    return this.#cache.get(key) !== undefined || this.#table.has(key);
  }

  first(from: string | null = null): [string, V] | undefined {
    for (const [key, bytes] of this.#table.rows(from, null, false, 1)) return [key, this.#read(key, bytes)];
    return undefined;
  }

  last(): [string, V] | undefined {
    const row = this.#table.last();
    return row === undefined ? undefined : [row[0], this.#read(row[0], row[1])];
  }

  *scan(from: string | null = null, to: string | null = null): Generator<[string, V], undefined, undefined> {
    let at = from;
    let isAfter = false;
    for (let rows = PAGE_ROWS; ; rows = grown(rows)) {
      const { page, isLast } = this.page(at, to, isAfter, rows);
      yield* page;
      if (isLast) return;
      [at] = page.at(-1) as [string, V];
      isAfter = true;
    }
  }

  /** One page of entries, starting at or after `from`. A scan would churn the cache, so it is not used. */
  page(
    from: string | null,
    to: string | null,
    isAfter: boolean,
    rows: number,
  ): { page: [string, V][]; isLast: boolean } {
    const page: [string, V][] = [];
    let size = 0;
    for (const [key, bytes] of this.#table.rows(from, to, isAfter, rows)) {
      page.push([key, this.#storage.decode(bytes) as V]);
      if ((size += ROW_BYTES + bytes.length) >= PAGE_BYTES) return { page, isLast: false };
    }
    return { page, isLast: page.length < rows };
  }

  visit(from: string | null, to: string | null, visit: (value: V, key: string) => boolean | void): void {
    this.#visitRows(this.#table.rows(from, to), visit);
  }

  #visitRows(rows: Iterable<[string, Uint8Array]>, visit: (value: V, key: string) => boolean | void): void {
    for (const [key, bytes] of rows) {
      this.#spend(bytes.length);
      if (visit(this.#read(key, bytes), key) === false) return;
    }
  }

  visitKeys(from: string | null, to: string | null, visit: (key: string) => boolean | void): void {
    for (const key of this.#table.keys(from, to)) {
      this.#spend(0);
      if (visit(key) === false) return;
    }
  }

  visitAbove(
    from: string | null,
    to: string | null,
    weight: number,
    visit: (value: V, key: string) => boolean | void,
  ): void {
    this.#visitRows(this.#table.heavier(from, to, weight), visit);
  }

  maxWeight(from: string | null, to: string | null): number {
    return this.#table.maxWeight(from, to);
  }

  set(key: string, value: V): V | undefined {
    const { isLoading = false } = this.#storage;
    const before = isLoading ? undefined : this.get(key);
    this.#saveInViews(key, before);
    const bytes = this.#storage.encode(value);
    this.#table.set(key, bytes, this.#weigh === undefined ? 0 : this.#weigh(value));
    if (!isLoading) this.#keep(key, value, bytes.length);
    return before;
  }

  delete(key: string): V | undefined {
    const before = this.get(key);
    if (before === undefined) return undefined;
    this.#saveInViews(key, before);
    this.#table.delete(key);
    this.#cache.delete(key);
    return before;
  }

  snapshot(): OrderedMapSnapshot<V> {
    const view = new StoredView(this);
    this.#views.add(new WeakRef(view));
    return view;
  }

  /** Saves a key's old value in every open snapshot. */
  #saveInViews(key: string, before: V | undefined): void {
    for (const held of this.#views) {
      const view = held.deref();
      if (view === undefined) this.#views.delete(held);
      else view.note(key, before);
    }
  }

  #read(key: string, bytes: Uint8Array): V {
    const cached = this.#cache.get(key);
    if (cached !== undefined) return cached.value;
    const value = this.#storage.decode(bytes) as V;
    this.#keep(key, value, bytes.length);
    return value;
  }

  #keep(key: string, value: V, bytes: number): void {
    if (bytes <= CACHED_BYTES_MAX) this.#cache.set(key, { value, bytes: ROW_BYTES + key.length + bytes });
    else this.#cache.delete(key);
  }
}

/** A snapshot of a stored map. It holds the old values of changed keys and reads all others from the map. */
class StoredView<V> implements OrderedMapSnapshot<V> {
  readonly #source: StoredMap<V>;
  readonly #edition: number | undefined;
  readonly #before = new Map<string, V | undefined>();

  constructor(map: StoredMap<V>) {
    this.#source = map;
    this.#edition = map.edition;
  }

  /** Counted only on demand, because that may read every row. */
  get size(): number {
    let { size } = this.#map;
    for (const [key, before] of this.#before) size += Number(before !== undefined) - Number(this.#map.has(key));
    return size;
  }

  get #map(): StoredMap<V> {
    if (this.#source.edition === this.#edition) return this.#source;
    // The reader may be building the result of a write, so this must not sound like a refusal.
    throw new OperationalError("outcome-unknown", "a restore replaced the state while this answer was being read");
  }

  note(key: string, before: V | undefined): void {
    if (!this.#before.has(key)) this.#before.set(key, before);
  }

  get(key: string): V | undefined {
    return this.#before.has(key) ? this.#before.get(key) : this.#map.get(key);
  }

  has(key: string): boolean {
    return this.get(key) !== undefined;
  }

  first(from: string | null = null): [string, V] | undefined {
    for (const entry of this.scan(from)) return entry;
    return undefined;
  }

  last(): [string, V] | undefined {
    let last: [string, V] | undefined;
    for (const entry of this.scan()) last = entry;
    return last;
  }

  *scan(from: string | null = null, to: string | null = null): Generator<[string, V], undefined, undefined> {
    let at = from;
    let isAfter = false;
    for (let rows = PAGE_ROWS; ; rows = grown(rows)) {
      const { page, isLast } = this.#map.page(at, to, isAfter, rows);
      const end = isLast ? to : (page.at(-1) as [string, V])[0];
      const isIn = (key: string): boolean =>
        (at === null || (isAfter ? key > at : key >= at)) && (end === null || (isLast ? key < end : key <= end));
      yield* this.#before.size === 0 ? page : this.#asItWas(page, isIn);
      if (isLast) return;
      at = end;
      isAfter = true;
    }
  }

  /** Undoes the later writes in a page. `isIn` tells the keys of its range. */
  #asItWas(page: readonly [string, V][], isIn: (key: string) => boolean): [string, V][] {
    const entries = page.filter(([key]) => !this.#before.has(key));
    for (const [key, value] of this.#before) if (value !== undefined && isIn(key)) entries.push([key, value]);
    return entries.sort(([a], [b]) => (a < b ? -1 : 1));
  }

  visit(from: string | null, to: string | null, visit: (value: V, key: string) => boolean | void): void {
    for (const [key, value] of this.scan(from, to)) if (visit(value, key) === false) return;
  }

  visitKeys(from: string | null, to: string | null, visit: (key: string) => boolean | void): void {
    const isIn = (key: string): boolean => key >= (from ?? "") && (to === null || key < to);
    const old = [...this.#before.keys()].filter((key) => isIn(key) && this.has(key)).sort();
    let at = 0;
    let goesOn = true;
    const visitOld = (below: string | null): void => {
      const isDue = (): boolean => at < old.length && (below === null || old[at]! < below);
      while (goesOn && isDue()) goesOn = visit(old[at++]!) !== false;
    };
    this.#map.visitKeys(from, to, (key) => {
      visitOld(key);
      return (goesOn &&= this.#before.has(key) || visit(key) !== false);
    });
    visitOld(null);
  }

  visitAbove(): void {
    throw new Error("a snapshot of a stored map does not support weights");
  }

  maxWeight(): number {
    throw new Error("a snapshot of a stored map does not support weights");
  }
}
