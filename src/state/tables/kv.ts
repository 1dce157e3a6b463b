// The table of KV entries and their tombstones. On storage it is read row by row and is never loaded as a whole.

import type { KeyFields } from "../../types/key-fields.ts";
import type { KVEntry } from "../../types/records.ts";
import { bytes, optional, record, text, uint64 } from "../../util/shape-check.ts";
import type { BPlusTree } from "../storage/bplus-tree.ts";
import { GroupIndex } from "../storage/group-index.ts";
import { KeySummary } from "../storage/key-summary.ts";
import { DEADLINE_MS_MAX, Deadlines, type Expiry } from "../kv-deadlines.ts";
import { type KeySpan, NarrowedMap } from "../storage/narrowed-map.ts";
import { prefixEnd } from "../row-key.ts";
import { createOrderedMap, type OrderedMap } from "../storage/ordered-map.ts";
import type { StoreRead } from "../reads/results.ts";
import { StoredGroups, StoredQueue } from "../storage/stored-indexes.ts";
import { StoredMap } from "../storage/stored-map.ts";
import type { StateStorage } from "../storage/stored-tables.ts";
import { INDEX_FIELDS, type Table, type TableDescriptor, type TableSnapshot } from "../table-descriptor.ts";
import { type Floor, type TombstoneQueue, ReapQueue } from "../tombstone.ts";
import { kvPrefixTopic, kvTopic } from "../topic.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "checked, indexed, and hashed if present" }>;

/** On storage, the result of a scan of this many rows is saved in the key summary, which costs one written row. */
const LONG_SCAN_ROWS = 128;

/** Entries, their deadlines, tombstones of deleted keys, and which keys a session holds. */
export class KVTable implements Table<KVEntry> {
  entries: OrderedMap<KVEntry>;
  tombstones: OrderedMap<number>;
  readonly queue: TombstoneQueue;
  readonly deadlines: Deadlines;
  readonly isStored: boolean;
  /** Null in memory, where the trees know all this. */
  summary: KeySummary | null;
  readonly #storage: StateStorage | null;
  readonly #bySession: GroupIndex<string> | StoredGroups;
  readonly #floor: Floor;

  constructor(floor: Floor, storage: StateStorage | null = null) {
    this.#floor = floor;
    this.isStored = storage !== null;
    this.#storage = storage;
    this.summary = storage === null ? null : new KeySummary(0);
    const weight = (entry: KVEntry): number => entry.ModifyIndex;
    const itself = (index: number): number => index;
    this.entries = storage === null ? createOrderedMap(weight) : new StoredMap(storage, "kv", weight);
    this.tombstones = storage === null ? createOrderedMap(itself) : new StoredMap(storage, "tombstones", itself);
    this.queue = storage === null ? new ReapQueue() : new StoredQueue(storage, "tombstone-queue");
    this.deadlines = new Deadlines(storage);
    this.#bySession = storage === null ? new GroupIndex() : new StoredGroups(storage, "kv-by-session");
  }

  /** Runs a read whose scans skip the keys outside these spans. */
  narrowed<T>(spans: readonly KeySpan[], read: () => T): T {
    const { entries, tombstones } = this;
    this.entries = new NarrowedMap(entries, spans);
    this.tombstones = new NarrowedMap(tombstones, spans);
    try {
      return read();
    } finally {
      this.entries = entries;
      this.tombstones = tombstones;
    }
  }

  /** Applies a change to the entries and their indexes. */
  write(key: string, before: KVEntry | null, after: KVEntry | null): void {
    if (after === null) this.entries.delete(key);
    else this.entries.set(key, after);
    const { summary } = this;
    if (summary !== null && summary.count !== null) summary.count += Number(after !== null) - Number(before !== null);
    if (before?.ExpiresAtMs !== after?.ExpiresAtMs) this.deadlines.move(key, before?.ExpiresAtMs, after?.ExpiresAtMs);
    if (before?.Session === after?.Session) return;
    if (before?.Session !== undefined) this.#bySession.delete(before.Session, key);
    if (after?.Session !== undefined) this.#bySession.set(after.Session, key, key);
  }

  /**
   * Like `write` for each entry of a tree that is deleted. They must be in memory, in order and without a gap.
   * @param each gets every entry. They are scattered in memory, so each further pass over them would be slow.
   * @returns a function that undoes this. Later writes must be undone first.
   */
  deleteTree(entries: readonly KVEntry[], each: (entry: KVEntry) => void): () => void {
    const putBack = (this.entries as BPlusTree<KVEntry>).deleteRange(entries[0]!.Key, entries.at(-1)!.Key);
    const locks: KVEntry[] = [];
    const expiring: KVEntry[] = [];
    for (const entry of entries) {
      if (entry.Session !== undefined) locks.push(entry);
      if (entry.ExpiresAtMs !== undefined) expiring.push(entry);
      each(entry);
    }
    // In reverse, because removing from the end of a session's list shifts nothing.
    for (const { Session, Key } of locks.toReversed()) this.#bySession.delete(Session!, Key);
    for (const { Key, ExpiresAtMs } of expiring) this.deadlines.move(Key, ExpiresAtMs, undefined);
    return () => {
      putBack();
      for (const { Key, ExpiresAtMs } of expiring) this.deadlines.move(Key, undefined, ExpiresAtMs);
      for (const { Session, Key } of locks) this.#bySession.set(Session!, Key, Key);
    };
  }

  /** Like `bury` for each key of a tree that `deleteTree` removed. */
  buryTree(keys: readonly string[], index: number): void {
    (this.tombstones as BPlusTree<number>).setAll(keys, index);
    for (const key of keys) this.queue.push(key, index);
  }

  snapshot(): TableSnapshot<KVEntry> {
    return this.entries.snapshot();
  }

  /** Updates the key's tombstone once its change at `index` is final. */
  settle(key: string, before: KVEntry | null, after: KVEntry | null, index: number): void {
    if (after === null) return this.bury(key, index);
    if (before === null) this.tombstones.delete(key);
    this.summary?.note(key, after.ModifyIndex);
  }

  bury(key: string, index: number): void {
    this.tombstones.set(key, index);
    this.queue.push(key, index);
    this.summary?.note(key, index);
  }

  /** The number of keys. */
  get count(): number {
    const { summary } = this;
    if (summary === null) return this.entries.size;
    if (summary.count === null) {
      summary.count = this.entries.size;
      if (summary.count >= LONG_SCAN_ROWS) this.#storage?.learned?.();
    }
    return summary.count;
  }

  /** Like `visitAbove` on the entries or the tombstones under a prefix. On storage it avoids a scan where it can. */
  visitChanged<V>(
    rows: OrderedMap<V>,
    prefix: string,
    index: number,
    visit: (value: V, key: string) => boolean | void,
  ): void {
    const keys = index === 0 ? null : (this.summary?.changedAfter(prefix, index) ?? null);
    if (keys === null) return rows.visitAbove(prefix === "" ? null : prefix, prefixEnd(prefix), index, visit);
    for (const key of keys) {
      const value = rows.get(key);
      if (value !== undefined && visit(value, key) === false) return;
    }
  }

  /** Removes at most `limit` tombstones up to `index`, oldest first. Returns how many it removed. */
  reap(index: number, limit: number): number {
    let count = 0;
    this.queue.take(index, (key, at) => {
      if (this.tombstones.get(key) !== at) return true;
      this.tombstones.delete(key);
      this.#floor.raise(at);
      count++;
      return count < limit;
    });
    return count;
  }

  /** The keys that a session holds, in order. Later writes change the returned list. */
  heldBy(session: string): readonly string[] {
    return this.#bySession.list(session);
  }

  /** Each session's ID with each key that it holds, in order. */
  locks(): [session: string, key: string][] {
    const held = this.#bySession;
    if (held instanceof StoredGroups) return [...held.all()];
    return [...held.groups()].sort().flatMap((id) => held.list(id).map((key): [string, string] => [id, key]));
  }

  /** The entry's ModifyIndex. For a missing key, the index of its deletion, or else the floor. */
  keyIndex(key: string): number {
    const entry = this.entries.get(key);
    if (entry !== undefined) return entry.ModifyIndex;
    return Math.max(1, this.tombstones.get(key) ?? this.#floor.index);
  }

  /** Like `prefixIndex`, but ignores the floor. Returns 0 if the prefix has no entries or tombstones. */
  touched(prefix: string): number {
    const known = this.summary?.indexOf(prefix) ?? 0;
    return known > this.#floor.index ? known : this.#maxIndex(prefix);
  }

  #maxIndex(prefix: string): number {
    const from = prefix === "" ? null : prefix;
    const to = prefixEnd(prefix);
    return Math.max(this.entries.maxWeight(from, to), this.tombstones.maxWeight(from, to));
  }

  /** The index of the last write or deletion under the prefix, and at least the floor. */
  prefixIndex(prefix: string): number {
    return Math.max(1, this.summary?.indexOf(prefix) ?? this.#findIndex(prefix), this.#floor.index);
  }

  #findIndex(prefix: string): number {
    const { entries, tombstones, summary } = this;
    // A token may see only some keys. Few prefixes are partly hidden from it, so their indexes are scanned for and kept
    // in the summary. Wholly hidden ones are endless, and any later index will do for their empty lists.
    if (summary !== null && entries instanceof NarrowedMap && !entries.reaches(prefix, prefixEnd(prefix)))
      return summary.latest;
    const index = this.#maxIndex(prefix);
    if (this.summary === null || index === 0) return index;
    let rows = 0;
    for (const map of [entries, tombstones])
      (map instanceof NarrowedMap ? map.whole : map).visitKeys(
        prefix,
        prefixEnd(prefix),
        () => ++rows < LONG_SCAN_ROWS,
      );
    if (rows >= LONG_SCAN_ROWS && this.summary.learn(prefix, index)) this.#storage?.learned?.();
    return index;
  }

  get(key: string): StoreRead<KVEntry | null> {
    const topics = [kvTopic(key)];
    const entry = this.entries.get(key);
    if (entry !== undefined) return { value: entry, index: entry.ModifyIndex, topics };
    return { value: null, index: this.keyIndex(key), topics };
  }

  list(prefix: string, expiry: Expiry): StoreRead<readonly KVEntry[]> {
    const value: KVEntry[] = [];
    this.entries.visit(prefix, prefixEnd(prefix), (entry) => {
      if (expiry.shows(entry)) value.push(entry);
    });
    return expiry.limit({ value, index: this.prefixIndex(prefix), topics: [kvPrefixTopic(prefix)] });
  }

  keys(prefix: string, separator: string): StoreRead<readonly string[]> {
    const value: string[] = [];
    const end = prefixEnd(prefix);
    if (separator === "") {
      this.entries.visitKeys(prefix, end, (key) => {
        value.push(key);
      });
    } else {
      this.#folders(prefix, end, separator, value);
    }
    return { value, index: this.prefixIndex(prefix), topics: [kvPrefixTopic(prefix)] };
  }

  /** Lists keys and folders. It seeks past each folder, so the size of a folder does not matter. */
  #folders(prefix: string, end: string | null, separator: string, into: string[]): void {
    let from: string | null = prefix;
    while (from !== null) {
      let next: string | null = null;
      this.entries.visitKeys(from, end, (key) => {
        const at = key.indexOf(separator, prefix.length);
        if (at < 0) {
          into.push(key);
          return true;
        }
        const folder = key.slice(0, at + separator.length);
        into.push(folder);
        next = prefixEnd(folder);
        return false;
      });
      from = next;
    }
  }
}

/** The descriptor of the `kv` table. */
export const kv: TableDescriptor<KVEntry, KVTable> = {
  formatVersion: 1,
  position: 12,
  label: "KVS",
  form: record<KVEntry>({
    LockIndex: uint64,
    Key: text,
    Flags: uint64,
    Value: bytes,
    Session: optional(text),
    ExpiresAtMs: optional((ms) => (Number.isInteger(ms) && ms >= 0 && ms <= DEADLINE_MS_MAX ? null : "")),
    ...INDEX_FIELDS,
  }),
  key: (entry) => entry.Key,
  create: (floor, storage) => new KVTable(floor, storage),
  topics: (change) => [kvTopic(change.key)],
  hash(entry, hasher) {
    hasher.number(entry.CreateIndex);
    hasher.number(entry.ModifyIndex);
    hasher.value(entry.LockIndex);
    hasher.value(entry.Flags);
    hasher.string(entry.Session ?? "");
    hasher.bytes(entry.Value);
    if (entry.ExpiresAtMs !== undefined) hasher.value(entry.ExpiresAtMs);
  },
  ownStorage: ["kv", "kv-by-session", "kv-deadlines", "tombstones", "tombstone-queue"],
};
