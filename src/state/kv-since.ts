// Reads a key or prefix for a watch: either the current entries, or the writes and deletions since an index, in index
// order. Like kv-feed.ts, it reads the entries' indexes and the tombstones. Each key is reported once, in its current
// state, however often it changed.

import type { KVEntry } from "../types/records.ts";
import { prefixEnd } from "./key.ts";
import type { Tables } from "./tables.ts";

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

/** Identifies a store's history. It differs between stores and changes on a restore. */
export function identityOf({ StoreID, RestoredIndex }: { StoreID: string; RestoredIndex: number }): string {
  return StoreID === "" ? "" : `${StoreID}.${RestoredIndex}`;
}

/** The changes to a key or prefix after an index. */
export function kvSince(tables: Tables, { key, recurse, index }: SinceArgs, lastIndex: number): KVSince {
  const { record } = tables.federation;
  const changes: KVChange[] = [];
  const note = (Key: string, Index: number, Entry: KVEntry | null): void => void changes.push({ Key, Index, Entry });
  const withDeletions = index > 0;
  if (recurse) {
    const [from, to] = [key === "" ? null : key, prefixEnd(key)];
    tables.kv.entries.visitAbove(from, to, index, (entry, name) => note(name, entry.ModifyIndex, entry));
    if (withDeletions) tables.kv.tombstones.visitAbove(from, to, index, (at, name) => note(name, at, null));
  } else {
    const entry = tables.kv.entries.get(key);
    const buried = tables.kv.tombstones.get(key) ?? 0;
    if (entry !== undefined && entry.ModifyIndex > index) note(key, entry.ModifyIndex, entry);
    if (entry === undefined && withDeletions && buried > index) note(key, buried, null);
  }
  const Known = index === 0 || (index >= tables.floor.index && changes.length <= FAR);
  if (withDeletions) changes.sort((a, b) => a.Index - b.Index || (a.Key < b.Key ? -1 : 1));
  return {
    Identity: record === null || record === undefined ? "" : identityOf(record),
    Index: Math.max(1, lastIndex),
    Known,
    Changes: Known ? changes : [],
  };
}
