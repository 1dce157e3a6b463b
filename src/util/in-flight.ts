// A map for requests in flight, whose entries come and go thousands of times a second.
//
// A `Map` that is used like that keeps replacing its table. On Bun, each outdated table keeps its entries and points to
// the next one, so a single table in the old generation makes all later requests survive until a full collection.
// Here the tables hold only boxes, and deleting an entry empties its box.

/** Like a `Map`. A key should be small, because it is not released early. */
export class InFlight<K, V> {
  readonly #boxes = new Map<K, { value: V | undefined }>();

  get size(): number {
    return this.#boxes.size;
  }

  get(key: K): V | undefined {
    return this.#boxes.get(key)?.value;
  }

  set(key: K, value: V): void {
    this.#boxes.set(key, { value });
  }

  delete(key: K): void {
    const box = this.#boxes.get(key);
    if (box === undefined) return;
    box.value = undefined;
    this.#boxes.delete(key);
  }

  clear(): void {
    this.#boxes.clear();
  }

  /** A copy, oldest first. */
  entries(): [K, V][] {
    return Array.from(this.#boxes, ([key, { value }]) => [key, value as V]);
  }

  /** A copy, oldest first. */
  values(): V[] {
    return Array.from(this.#boxes.values(), ({ value }) => value as V);
  }
}
