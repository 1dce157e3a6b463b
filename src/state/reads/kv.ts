// The store's reads of keys and values, including the feeds for watches and for other datacenters.

import type { KeyFields } from "../../types/key-fields.ts";
import type { KVEntry } from "../../types/records.ts";
import { Expiry } from "../kv-deadlines.ts";
import type { KeySpan } from "../storage/narrowed-map.ts";
import { prefixEnd } from "../row-key.ts";
import { type ChangesArgs, changesSince, type KvFeedPage, rangeAfter, type RangeArgs } from "./kv-replication-feed.ts";
import { byIndex, changesAfter, type KVChange, type KVSince, type SinceArgs, sinceWith } from "./kv-changes-since.ts";
import type { OrderedMapSnapshot } from "../storage/ordered-map.ts";
import type { StoreRead } from "./results.ts";
import { StoredMap } from "../storage/stored-map.ts";
import { kvPrefixTopic, kvTopic } from "../topic.ts";
import { BaseReads } from "./base.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "an overdue key is left out" }>;

/** A key and the ID of the session that holds it. */
export type LockedKey = Required<Pick<KVEntry, "Key" | "Session">>;

/** The KV reads of `StateStore`. */
export class KVReads extends BaseReads {
  /** Saves the getter call on the most frequent reads. */
  readonly #kv = this.tables.kv;

  /** The clock of reads, in epoch milliseconds. A server sets it. Without one, reads also show overdue keys. */
  wall: () => number = () => -Infinity;

  /** Starts an answer that leaves overdue keys out. */
  newExpiry(): Expiry {
    return new Expiry(this.wall);
  }

  kvGet(key: string): StoreRead<KVEntry | null> {
    const read = this.#kv.get(key);
    if (read.value?.ExpiresAtMs === undefined) return read;
    const expiry = this.newExpiry();
    return expiry.shows(read.value) ? expiry.limit(read) : { ...read, value: null };
  }
  kvList(prefix: string): StoreRead<readonly KVEntry[]> {
    return this.#kv.list(prefix, this.newExpiry());
  }
  /**
   * The distinct keys under `prefix`, truncated after the next `separator`. An empty separator returns whole keys.
   * It reads no entries, so an overdue key is listed until it is swept.
   */
  kvKeys(prefix: string, separator: string): StoreRead<readonly string[]> {
    return this.#kv.keys(prefix, separator);
  }

  /** All keys as they are now, including overdue ones, for a read of those under `prefix`. */
  kvPrefixSnapshot(prefix: string): StoreRead<OrderedMapSnapshot<KVEntry>> {
    return this.read(this.#kv.entries.snapshot(), kvPrefixTopic(prefix));
  }
  /** Counts the keys under `prefix`, up to `max`. It is 0 on storage, where each row that is read is billed. */
  kvCountInMemory(prefix: string, max: number): number {
    let count = 0;
    if (!this.#kv.isStored) this.visitKeys(prefix, prefix, () => (count += 1) < max);
    return count;
  }

  /** True if the keys are on storage, so that those which are read take memory of their own. */
  get isStored(): boolean {
    return this.#kv.isStored;
  }

  /** Runs a read. On storage, returns null as soon as it has visited more than `rowsMax` keys. */
  kvWithin<T>(rowsMax: number, read: () => T): T | null {
    const { entries } = this.#kv;
    return entries instanceof StoredMap ? entries.within(rowsMax, read) : read();
  }

  /** Runs a read whose scans skip the keys outside these ranges, so that the skipped rows are not read and billed. */
  kvNarrowed<T>(spans: readonly KeySpan[], read: () => T): T {
    return this.#kv.narrowed(spans, read);
  }

  /** The number of keys. */
  kvCount(): number {
    return this.#kv.count;
  }
  /** The number of expiring keys, including overdue ones. */
  get kvExpiringCount(): number {
    return this.#kv.deadlines.count;
  }
  /** The earliest deadline of a key, or Infinity. */
  get kvFirstDeadlineMs(): number {
    return this.#kv.deadlines.firstMs;
  }
  /** The locked keys. It costs one step per session, however many keys there are. */
  kvLocks(): StoreRead<readonly LockedKey[]> {
    const value = this.#kv.locks().map(([Session, Key]) => ({ Key, Session }));
    return { value, index: this.#kv.prefixIndex(""), topics: [kvPrefixTopic("")] };
  }

  /** What changed under a prefix since an index, in order. */
  kvChanges(args: ChangesArgs): StoreRead<KvFeedPage> {
    const { prefix } = args;
    const value = changesSince(this.tables, args, this.appliedIndex);
    return { value, index: this.#kv.prefixIndex(prefix), topics: [kvPrefixTopic(prefix)] };
  }
  /** The changes to a key or prefix after an index, or its current entries for index 0. */
  kvSince(args: SinceArgs): StoreRead<KVSince> {
    const changes = this.kvChangesAfter(args);
    if (args.index > 0) changes?.sort(byIndex);
    return this.kvSinceWith(args, changes);
  }
  /** The changes to a key or prefix after an index, unsorted. Null if they are not known, or more than `far`. */
  kvChangesAfter(args: SinceArgs, far?: number): KVChange[] | null {
    return changesAfter(this.tables, args, this.newExpiry(), far);
  }
  /** The answer of `kvSince`, for changes that the caller has found. */
  kvSinceWith({ key, recurse }: SinceArgs, changes: KVChange[] | null): StoreRead<KVSince> {
    const { kv } = this.tables;
    const value = sinceWith(this.tables, changes, this.appliedIndex);
    return recurse
      ? { value, index: kv.prefixIndex(key), topics: [kvPrefixTopic(key)] }
      : { value, index: kv.keyIndex(key), topics: [kvTopic(key)] };
  }
  /** The next page of keys under a prefix. */
  kvRange(args: RangeArgs): StoreRead<KvFeedPage> {
    const { prefix } = args;
    const value = rangeAfter(this.tables, args, this.appliedIndex);
    return { value, index: this.#kv.prefixIndex(prefix), topics: [kvPrefixTopic(prefix)] };
  }
  /** True if any key has this prefix. */
  hasKeys(prefix: string): boolean {
    let isFound = false;
    this.visitKeys(prefix, prefix, () => !(isFound = true));
    return isFound;
  }
  /** Calls `visit` for each key under a prefix, starting at `from`, until it returns false. */
  visitKeys(prefix: string, from: string, visit: (key: string) => boolean): void {
    this.#kv.entries.visitKeys(from, prefixEnd(prefix), visit);
  }
  /** The index of the last change under the prefix, ignoring reaped deletions. 0 if there is none. */
  kvTouched(prefix: string): number {
    return this.#kv.touched(prefix);
  }
  /** The index of the last change to any key. On storage it may be later, because finding it would read every row. */
  kvLatest(): number {
    return this.#kv.summary?.latest ?? this.#kv.touched("");
  }
}
