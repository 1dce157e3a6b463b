// A bounded cache for hot paths. Used entries move to the young generation. When that is full, it replaces the old
// generation, which is dropped. A hit costs one Map lookup; an exact LRU would add a delete and an insert.

export class TwoGenerationCache<K, V> {
  readonly #youngMax: number;
  readonly #dropped: ((value: V) => void) | undefined;
  readonly #weigh: ((value: V) => number) | undefined;
  #young = new Map<K, V>();
  /** The total weight of the young generation. */
  #weight = 0;
  #old = new Map<K, V>();

  /**
   * @param entriesMax the capacity. The most recently used half is always retained.
   * @param dropped called for every value that is evicted, replaced, deleted or cleared.
   * @param weigh how many entries a value counts as. It must not change for a given value.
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
    const value = this.#young.get(key) ?? this.#old.get(key);
    if (value === undefined) return;
    if (this.#young.delete(key)) this.#weight -= this.#weigh?.(value) ?? 1;
    this.#old.delete(key);
    this.#dropped?.(value);
  }

  clear(): void {
    const gone = [this.#young, this.#old];
    this.#young = new Map();
    this.#old = new Map();
    this.#weight = 0;
    if (this.#dropped !== undefined)
      for (const generation of gone) for (const value of generation.values()) this.#dropped(value);
  }

  #insert(key: K, value: V): void {
    if (this.#weight >= this.#youngMax) {
      const gone = this.#old;
      this.#old = this.#young;
      this.#young = new Map();
      this.#weight = 0;
      if (this.#dropped !== undefined) for (const dropped of gone.values()) this.#dropped(dropped);
    }
    this.#young.set(key, value);
    this.#weight += this.#weigh?.(value) ?? 1;
  }
}
