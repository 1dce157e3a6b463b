// A deletion leaves a tombstone that holds the index of the deletion. A read of the missing row reports that index,
// which neither decreases nor rises with other writes to the table. When the leader reaps tombstones (after 15 minutes
// in Consul), the highest reaped index becomes the floor. Missing rows then report the floor, so their index still
// never decreases.

/** Deleted names in order of deletion, waiting to be reaped. The caller skips names that were recreated. */
export interface TombstoneQueue {
  /** Indexes must not decrease. */
  push(name: string, index: number): void;
  /** Removes the entries up to `index`, oldest first. Stops after an entry for which `each` returns false. */
  take(index: number, each: (name: string, index: number) => boolean | void): void;
  /** The number of entries, including names that were recreated. */
  readonly size: number;
  /** The index of the newest entry, or 0 if the queue is empty. */
  readonly lastIndex: number;
}

/** The queue in memory. */
export class ReapQueue implements TombstoneQueue {
  #names: string[] = [];
  #indexes: number[] = [];
  #start = 0;

  push(name: string, index: number): void {
    this.#names.push(name);
    this.#indexes.push(index);
  }

  take(index: number, each: (name: string, index: number) => boolean | void): void {
    let goesOn = true;
    while (goesOn && this.#start < this.#names.length && this.#indexes[this.#start]! <= index) {
      goesOn = each(this.#names[this.#start]!, this.#indexes[this.#start]!) !== false;
      this.#start++;
    }
    if (this.#start * 2 > this.#names.length) {
      this.#names = this.#names.slice(this.#start);
      this.#indexes = this.#indexes.slice(this.#start);
      this.#start = 0;
    }
  }

  get size(): number {
    return this.#names.length - this.#start;
  }

  get lastIndex(): number {
    return this.size === 0 ? 0 : this.#indexes[this.#indexes.length - 1]!;
  }
}

/** The index reported for anything that has neither a row nor a tombstone. */
export class Floor {
  #index = 0;
  get index(): number {
    return this.#index;
  }
  raise(index: number): void {
    if (index > this.#index) this.#index = index;
  }
}
