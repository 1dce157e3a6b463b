// Holds the index of the last change to each topic, except KV topics. A topic names something that a query can depend
// on, such as a service or a node. When its subject is deleted, its entry remains as a tombstone until it is reaped. A
// reap raises the floor, which is the index that all topics without an entry report.

import { createOrderedMap, type OrderedMap, type OrderedMapSnapshot } from "./storage/ordered-map.ts";
import { StoredQueue } from "./storage/stored-indexes.ts";
import { StoredMap } from "./storage/stored-map.ts";
import type { StateStorage } from "./storage/stored-tables.ts";
import { type Floor, type TombstoneQueue, ReapQueue } from "./tombstone.ts";

/** Topics and their indexes. */
export class IndexTable {
  readonly #indexes: OrderedMap<number>;
  readonly #queue: TombstoneQueue;
  readonly #floor: Floor;
  /** Tests whether a topic's subject exists. If it does not, the topic is queued for reaping. */
  readonly #exists: (topic: string) => boolean;

  constructor(floor: Floor, exists: (topic: string) => boolean, storage: StateStorage | null = null) {
    this.#floor = floor;
    this.#exists = exists;
    this.#indexes = storage === null ? createOrderedMap() : new StoredMap(storage, "topics");
    this.#queue = storage === null ? new ReapQueue() : new StoredQueue(storage, "topic-queue");
  }

  /** Records that a change at `index` touched the topic. The tables must already contain that change. */
  touch(topic: string, index: number): void {
    this.#indexes.set(topic, index);
    if (!this.#exists(topic)) this.#queue.push(topic, index);
  }

  /** The topic's index, or the floor if it has none. At least 1. */
  indexOf(topic: string): number {
    return Math.max(1, this.#indexes.get(topic) ?? this.#floor.index);
  }

  /** Whether a topic has an entry, even a tombstone. */
  has(topic: string): boolean {
    return this.#indexes.get(topic) !== undefined;
  }

  /** Removes the topics whose subjects were deleted at or before `index`. Returns how many it removed. */
  reap(index: number): number {
    let count = 0;
    this.#queue.take(index, (topic, at) => {
      // A topic that was touched again has a later index, and stays.
      if (this.#indexes.get(topic) !== at) return;
      this.#indexes.delete(topic);
      this.#floor.raise(at);
      count++;
    });
    return count;
  }

  /** The topics waiting to be reaped. */
  get queue(): TombstoneQueue {
    return this.#queue;
  }

  snapshot(): OrderedMapSnapshot<number> {
    return this.#indexes.snapshot();
  }

  /** Loads a topic from a snapshot. */
  load(topic: string, index: number): void {
    this.#indexes.set(topic, index);
  }

  /** Rebuilds the reap queue. Call it after all tables are loaded. */
  loaded(): void {
    const gone: [string, number][] = [];
    for (const entry of this.#indexes.scan()) if (!this.#exists(entry[0])) gone.push(entry);
    gone.sort((a, b) => a[1] - b[1]);
    for (const [topic, index] of gone) this.#queue.push(topic, index);
  }
}
