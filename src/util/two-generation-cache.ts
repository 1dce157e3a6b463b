// A bounded cache for hot paths. Used entries move to the young generation. When that is full, it replaces the old
// generation, which is dropped. A hit costs one Map lookup; an exact LRU would add a delete and an insert.

/** How many entries one sweep looks at. With one sweep for each insertion, at most a third of the entries are stale. */
const SWEEP_STEPS = 4;

/** Walks through a cache a few entries at a time, round after round, to find those that have become useless. */
export class Sweep<K, V> {
  readonly #entries: () => Iterator<[K, V]>;
  #round: Iterator<[K, V]> | null = null;

  constructor(entries: () => Iterator<[K, V]>) {
    this.#entries = entries;
  }

  /** Visits the next entries. `visit` may delete them. */
  step(visit: (key: K, value: V) => void): void {
    for (let steps = 0; steps < SWEEP_STEPS; steps++) {
      const next = (this.#round ??= this.#entries()).next();
      if (next.done === true) return this.restart();
      visit(next.value[0], next.value[1]);
    }
  }

  /** Lets go of the entries of this round. */
  restart(): void {
    this.#round = null;
  }
}

export class TwoGenerationCache<K, V> {
  readonly #youngMax: number;
  readonly #dropped: ((value: V) => void) | undefined;
  readonly #weigh: ((value: V) => number) | undefined;
  #young = new Map<K, V>();
  /** The total weight of the young generation. */
  #weight = 0;
  #old = new Map<K, V>();
  readonly #sweep = new Sweep<K, V>(() => this.#entries());

  /**
   * @param entriesMax the capacity. The most recently used half is always retained.
   * @param dropped called for every value that is evicted, replaced, deleted or cleared.
   * @param weigh how many entries a value counts as. It may change only in `reweigh`.
   */
  constructor(entriesMax: number, dropped?: (value: V) => void, weigh?: (value: V) => number) {
    this.#youngMax = Math.max(1, entriesMax >> 1);
    this.#dropped = dropped;
    this.#weigh = weigh;
  }

  get size(): number {
    return this.#young.size + this.#old.size;
  }

  get(key: K): V | undefined {
    const young = this.#young.get(key);
    if (young !== undefined) return young;
    const old = this.#old.get(key);
    if (old === undefined) return undefined;
    this.#old.delete(key);
    this.#insert(key, old);
    return old;
  }

  set(key: K, value: V): void {
    this.delete(key);
    this.#insert(key, value);
  }

  delete(key: K): void {
    const value = this.#take(key);
    if (value !== undefined) this.#dropped?.(value);
  }

  /** Lets `change` alter the weight of a key's value. That counts as a use. */
  reweigh(key: K, change: (value: V) => void): void {
    const value = this.#take(key);
    if (value === undefined) return;
    change(value);
    this.#insert(key, value);
  }

  /** Looks at a few more entries, and deletes the stale ones. Call it with each `set`. */
  sweep(isStale: (value: V) => boolean): void {
    this.#sweep.step((key, value) => isStale(value) && this.delete(key));
  }

  clear(): void {
    const gone = [this.#young, this.#old];
    this.#young = new Map();
    this.#old = new Map();
    this.#weight = 0;
    this.#sweep.restart();
    if (this.#dropped !== undefined)
      for (const generation of gone) for (const value of generation.values()) this.#dropped(value);
  }

  *#entries(): Generator<[K, V]> {
    yield* this.#old;
    yield* this.#young;
  }

  #take(key: K): V | undefined {
    const value = this.#young.get(key) ?? this.#old.get(key);
    if (value === undefined) return undefined;
    if (this.#young.delete(key)) this.#weight -= this.#weigh?.(value) ?? 1;
    else this.#old.delete(key);
    return value;
  }

  #insert(key: K, value: V): void {
    if (this.#weight >= this.#youngMax) {
      const gone = this.#old;
      this.#old = this.#young;
      this.#young = new Map();
      this.#weight = 0;
      this.#sweep.restart();
      if (this.#dropped !== undefined) for (const dropped of gone.values()) this.#dropped(dropped);
    }
    this.#young.set(key, value);
    this.#weight += this.#weigh?.(value) ?? 1;
  }
}
