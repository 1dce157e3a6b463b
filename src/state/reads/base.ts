// The base of `StateStore`. Each file in this folder adds the reads of one noun by extending the previous class, so
// callers see one flat interface: BaseReads, KVReads, CatalogReads, FederationReads, AclReads, then StateStore.

import { IndexTable } from "../index-table.ts";
import type { StoreRead } from "./results.ts";
import type { StateStorage } from "../storage/stored-tables.ts";
import { Tables } from "../tables.ts";
import { topicExists } from "../topic-exists.ts";
import { KV_PREFIX_TOPIC, KV_TOPIC, wholeOf } from "../topic.ts";

/** Holds the tables and the topic indexes. */
export class BaseReads {
  protected readonly tables: Tables;
  protected readonly topics: IndexTable;
  protected appliedIndex = 0;

  constructor(storage: StateStorage | null) {
    this.tables = new Tables(storage);
    const exists = (topic: string): boolean => topicExists(this.tables, topic);
    this.topics = new IndexTable(this.tables.floor, exists, storage);
  }

  /** The index of a topic, at least 1. */
  topicIndex(topic: string): number {
    if (topic.startsWith(KV_TOPIC)) return this.tables.kv.keyIndex(topic.slice(KV_TOPIC.length));
    if (topic.startsWith(KV_PREFIX_TOPIC)) return this.tables.kv.prefixIndex(topic.slice(KV_PREFIX_TOPIC.length));
    return this.topics.indexOf(wholeOf(topic));
  }

  /** Whether a topic's subject exists, or was deleted too recently to be reaped. Not for KV topics. */
  hasTopic(topic: string): boolean {
    return this.topics.has(topic);
  }

  /** A read that also depends on more topics. */
  alsoOn<T>({ value, index, topics }: StoreRead<T>, more: Iterable<string>): StoreRead<T> {
    const all = new Set(topics);
    for (const topic of more) {
      if (!all.has(topic)) index = Math.max(index, this.topicIndex(topic));
      all.add(topic);
    }
    return { value, index, topics: [...all] };
  }

  protected read<T>(value: T, ...topics: string[]): StoreRead<T> {
    let index = 1;
    for (const topic of topics) index = Math.max(index, this.topicIndex(topic));
    return { value, index, topics };
  }
}
