// Reads a key or prefix for a watch: either the current entries, or the writes and deletions since an index, in index
// order. Like kv-replication-feed.ts, it reads the entries' indexes and the tombstones. Each key is reported once, in
// its current state, however often it changed.

import type { KeyFields } from "../../types/key-fields.ts";
import type { KVEntry } from "../../types/records.ts";
import type { Expiry } from "../kv-deadlines.ts";
import type { Tables } from "../tables.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "an overdue write counts as a deletion" }>;

/** Asks for the changes after `index`, or for all entries if it is 0. */
export interface SinceArgs {
  key: string;
  /** Treats `key` as a prefix. */
  recurse: boolean;
  index: number;
}

/** A changed key. `Entry` is null if it was deleted. */
export interface KVChange {
  Key: string;
  Index: number;
  Entry: KVEntry | null;
}

/** One answer. */
export interface KVSince {
  /** Identifies the history that the indexes belong to. Empty if the store has no ID yet. */
  Identity: string;
  /** The answer covers all changes up to this index. */
  Index: number;
  /** False if needed tombstones were reaped, or if reading all keys is faster. `Changes` is then empty. */
  Known: boolean;
  /** Sorted by key in a full read, otherwise by index. */
  Changes: readonly KVChange[];
}

/** A watch whose backlog exceeds this many changes must read all keys again. */
const FAR = 32_768;
/** The same holds for this many bytes, because changes are sent as one message and a state is sent in parts. */
const FAR_BYTES = 8 * 1024 * 1024;

/** Identifies a store's history. It differs between stores and changes on a restore. */
export function identityOf({ StoreID, RestoredIndex }: { StoreID: string; RestoredIndex: number }): string {
  return StoreID === "" ? "" : `${StoreID}.${RestoredIndex}`;
}

/** The order of the changes after an index. */
export const byIndex = (a: KVChange, b: KVChange): number => a.Index - b.Index || (a.Key < b.Key ? -1 : 1);

/** An answer with these changes. It is not `Known` if they are null. */
export function sinceWith({ federation: { record } }: Tables, changes: KVChange[] | null, lastIndex: number): KVSince {
  return {
    Identity: record === null || record === undefined ? "" : identityOf(record),
    Index: Math.max(1, lastIndex),
    Known: changes !== null,
    Changes: changes ?? [],
  };
}

/**
 * The changes to a key or prefix after an index, not yet sorted. Null if they are not known, or more than `far`.
 * A write that is already overdue counts as a deletion, because the reader may hold an earlier value.
 */
export function changesAfter(
  tables: Tables,
  { key, recurse, index }: SinceArgs,
  expiry: Expiry,
  far: number = FAR,
): KVChange[] | null {
  if (index !== 0 && !(index >= tables.floor.index)) return null;
  const changes: KVChange[] = [];
  let bytes = 0;
  let isNear = true;
  const withDeletions = index > 0;
  const note = (Key: string, Index: number, stored: KVEntry | null): boolean => {
    const Entry = stored !== null && expiry.shows(stored) ? stored : null;
    if (Entry === null && !withDeletions) return true;
    bytes += Key.length + (Entry?.Value.length ?? 0);
    changes.push({ Key, Index, Entry });
    return (isNear = index === 0 || changes.length === 1 || (changes.length <= far && bytes <= FAR_BYTES));
  };
  if (recurse) {
    const { kv } = tables;
    kv.visitChanged(kv.entries, key, index, (entry, name) => note(name, entry.ModifyIndex, entry));
    if (withDeletions) kv.visitChanged(kv.tombstones, key, index, (at, name) => note(name, at, null));
  } else {
    const entry = tables.kv.entries.get(key);
    const buried = tables.kv.tombstones.get(key) ?? 0;
    if (entry !== undefined && entry.ModifyIndex > index) note(key, entry.ModifyIndex, entry);
    if (entry === undefined && withDeletions && buried > index) note(key, buried, null);
  }
  return isNear ? changes : null;
}
