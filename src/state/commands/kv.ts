// The KV operations of commands and transactions (https://developer.hashicorp.com/consul/api-docs/kv). A write that
// matches the stored entry is a no-op and keeps its ModifyIndex.

import type { KeyFields } from "../../types/key-fields.ts";
import type { KVEntry, Uint64 } from "../../types/records.ts";
import { equal } from "../../util/bytes.ts";
import { bytes, type Fields, type Validator, integer, optional, record, text, uint64 } from "../../util/shape-check.ts";
import { type CommandDescriptor, isRefusal, type Refusal, refuse } from "./descriptor.ts";
import { isOverdue } from "../kv-deadlines.ts";
import { fold, prefixEnd } from "../row-key.ts";
import type { Transaction } from "./in-progress.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "kept by a check-and-set, and replaced or removed by other writes" }>;

const unlessOverdue = (tx: Transaction, entry: KVEntry | undefined): KVEntry | null =>
  entry === undefined || isOverdue(entry, tx.atMs) ? null : entry;

/** A key's entry, or null if it is missing or overdue. */
export const liveEntry = (tx: Transaction, key: string): KVEntry | null =>
  unlessOverdue(tx, tx.tables.kv.entries.get(key));

/**
 * Writes an entry unless it is unchanged. Returns the current entry.
 * @param stored the key's row. If it is overdue, the write replaces it with a new key.
 */
function put(
  tx: Transaction,
  stored: KVEntry | undefined,
  key: string,
  value: Uint8Array,
  flags: Uint64,
  lockIndex: Uint64,
  session: string | undefined,
  expiresAtMs?: number,
): KVEntry {
  const before = unlessOverdue(tx, stored);
  if (
    before !== null &&
    before.Flags === flags &&
    before.LockIndex === lockIndex &&
    before.Session === session &&
    before.ExpiresAtMs === expiresAtMs &&
    equal(before.Value, value)
  ) {
    return before;
  }
  const after: KVEntry = {
    LockIndex: lockIndex,
    Key: key,
    Flags: flags,
    Value: value,
    CreateIndex: before?.CreateIndex ?? tx.index,
    ModifyIndex: tx.index,
  };
  if (session !== undefined) after.Session = session;
  if (expiresAtMs !== undefined) after.ExpiresAtMs = expiresAtMs;
  tx.write({ table: "kv", key, before: stored ?? null, after });
  return after;
}

/** Sets a key without affecting its lock. Without a deadline, it becomes lasting. Returns the entry. */
export function kvSet(tx: Transaction, key: string, value: Uint8Array, flags: Uint64, expiresAtMs?: number): KVEntry {
  const stored = tx.tables.kv.entries.get(key);
  const before = unlessOverdue(tx, stored);
  return put(tx, stored, key, value, flags, before?.LockIndex ?? 0, before?.Session, expiresAtMs);
}

/** The check-and-set condition: `index` must be the row's ModifyIndex, or 0 if there is no row. */
export function casMatches(existing: { ModifyIndex: number } | null | undefined, index: Uint64): boolean {
  return existing == null ? Number(index) === 0 : Number(index) !== 0 && index === existing.ModifyIndex;
}

/** Sets a key if its ModifyIndex is `index` (0: the key must not exist), and keeps its deadline. Or returns null. */
export function kvCas(tx: Transaction, key: string, value: Uint8Array, flags: Uint64, index: Uint64): KVEntry | null {
  const before = liveEntry(tx, key);
  return casMatches(before, index) ? kvSet(tx, key, value, flags, before?.ExpiresAtMs) : null;
}

/** Acquires the lock and sets the key. Returns null if another session holds the lock or has just lost it. */
export function kvLock(
  tx: Transaction,
  key: string,
  value: Uint8Array,
  flags: Uint64,
  sessionId: string,
  seen?: LockSeen,
): KVEntry | null | Refusal {
  if (sessionId === "") return refuse("missing session");
  const session = tx.tables.sessions.get(sessionId);
  if (session === undefined) return refuse(`invalid session ${JSON.stringify(sessionId)}`);
  const stored = tx.tables.kv.entries.get(key);
  const before = unlessOverdue(tx, stored);
  if (before?.Session !== undefined && before.Session !== session.ID) return null;
  const lockIndex = before?.LockIndex ?? 0;
  if (before?.Session === undefined && seen !== undefined && mayBeDelayed(tx, lockIndex, seen)) return null;
  const next = before?.Session === undefined ? increment(lockIndex) : lockIndex;
  return put(tx, stored, key, value, flags, next, session.ID);
}

/**
 * True if the lock was acquired, or its holder ended, after the leader checked it. A lock delay may have started since
 * that check.
 */
function mayBeDelayed(tx: Transaction, lockIndex: Uint64, { lockIndex: seenIndex, holder }: LockSeen): boolean {
  return lockIndex > seenIndex || (holder !== undefined && tx.tables.sessions.get(holder) === undefined);
}

/** Releases the lock and sets the key. Returns null if the session does not hold the lock. */
export function kvUnlock(
  tx: Transaction,
  key: string,
  value: Uint8Array,
  flags: Uint64,
  sessionId: string,
): KVEntry | null | Refusal {
  if (sessionId === "") return refuse("missing session");
  const before = tx.tables.kv.entries.get(key);
  if (before?.Session === undefined || fold(before.Session) !== fold(sessionId)) return null;
  return put(tx, before, key, value, flags, before.LockIndex, undefined);
}

/** Releases the lock of an ended session and keeps the value. */
export function kvRelease(tx: Transaction, key: string): void {
  const before = tx.tables.kv.entries.get(key);
  if (before !== undefined) put(tx, before, key, before.Value, before.Flags, before.LockIndex, undefined);
}

/** Deletes a key if it exists. */
export function kvDelete(tx: Transaction, key: string): void {
  const before = tx.tables.kv.entries.get(key);
  if (before !== undefined) tx.write({ table: "kv", key, before, after: null });
}

/** Deletes a key if its ModifyIndex is `index`, so 0 never deletes. Also returns true if the key is missing. */
export function kvDeleteCas(tx: Transaction, key: string, index: Uint64): boolean {
  const before = liveEntry(tx, key);
  if (before === null) return true;
  if (before.ModifyIndex !== index) return false;
  kvDelete(tx, key);
  return true;
}

/** A larger tree is deleted in bulk. That leaves the same state, but the next writes must copy their nodes. */
const ONE_BY_ONE_MAX = 256;

/** The cost of deleting a key. Large values cost more because they are hashed. */
export const workOf = ({ Value }: KVEntry): number => 1 + Value.length / 4096;

/** Deletes the keys under a prefix, until their cost reaches `limit`. Returns false if some may remain. */
export function kvDeleteTree(tx: Transaction, prefix: string, limit: number = Infinity): boolean {
  const doomed: KVEntry[] = [];
  let work = 0;
  tx.tables.kv.entries.visit(prefix, prefixEnd(prefix), (entry) => {
    if (work >= limit) return false;
    if (limit < Infinity) work += workOf(entry);
    doomed.push(entry);
    return true;
  });
  if (doomed.length > ONE_BY_ONE_MAX && work < limit && !tx.tables.isStored) tx.deleteTree(prefix, doomed);
  else for (const before of doomed) tx.write({ table: "kv", key: before.Key, before, after: null });
  return work < limit;
}

function increment(value: Uint64): Uint64 {
  if (typeof value === "bigint") return value + 1n;
  return value < Number.MAX_SAFE_INTEGER ? value + 1 : BigInt(value) + 1n;
}

// The commands.

/** What every write of a key carries. */
export interface KVWrite {
  key: string;
  value: Uint8Array;
  flags: Uint64;
}

/** The forms of those fields. */
export const KV_WRITE_FIELDS: Fields<KVWrite> = { key: text, value: bytes, flags: uint64 };

/**
 * The state of a lock when the leader checked its lock delays. An entry applied between that check and this
 * command can start a new delay.
 */
export interface LockSeen {
  /** How many times the lock had been acquired. */
  lockIndex: Uint64;
  /** The other session that held the lock. Set only if ending that session would start a lock delay. */
  holder?: string;
}

/** The form of `seen` in a lock. */
export const seenForm: Validator<LockSeen | undefined> = optional(
  record<LockSeen>({ lockIndex: uint64, holder: optional(text) }),
);

/** The result of a lock or unlock: false if the lock was not acquired or released. */
const isWritten = (outcome: KVEntry | null | Refusal): boolean | Refusal =>
  isRefusal(outcome) ? outcome : outcome !== null;

/** Sets a key. */
export const kvSetCommand: CommandDescriptor<{ type: "kv.set" } & KVWrite, true> = {
  type: "kv.set",
  formatVersion: 1,
  metric: ["kvs", "set"],
  fields: KV_WRITE_FIELDS,
  apply(tx, { key, value, flags }) {
    kvSet(tx, key, value, flags);
    return true;
  },
};

/** Sets only if the entry's ModifyIndex is `index`; 0 means only if there is no entry. */
export const kvCasCommand: CommandDescriptor<{ type: "kv.cas"; index: Uint64 } & KVWrite, boolean> = {
  type: "kv.cas",
  formatVersion: 1,
  metric: ["kvs", "cas"],
  fields: { ...KV_WRITE_FIELDS, index: uint64 },
  apply: (tx, { key, value, flags, index }) => kvCas(tx, key, value, flags, index) !== null,
};

interface KVLock extends KVWrite {
  type: "kv.lock";
  session: string;
  seen?: LockSeen;
}

/** Acquires a lock and sets its key. */
export const kvLockCommand: CommandDescriptor<KVLock, boolean> = {
  type: "kv.lock",
  formatVersion: 1,
  metric: ["kvs", "lock"],
  fields: { ...KV_WRITE_FIELDS, session: text, seen: seenForm },
  apply: (tx, { key, value, flags, session, seen }) => isWritten(kvLock(tx, key, value, flags, session, seen)),
};

/** Releases a lock and sets its key. */
export const kvUnlockCommand: CommandDescriptor<{ type: "kv.unlock"; session: string } & KVWrite, boolean> = {
  type: "kv.unlock",
  formatVersion: 1,
  metric: ["kvs", "unlock"],
  fields: { ...KV_WRITE_FIELDS, session: text },
  apply: (tx, { key, value, flags, session }) => isWritten(kvUnlock(tx, key, value, flags, session)),
};

/** Deletes a key if it exists. */
export const kvDeleteCommand: CommandDescriptor<{ type: "kv.delete"; key: string }, true> = {
  type: "kv.delete",
  formatVersion: 1,
  metric: ["kvs", "delete"],
  fields: { key: text },
  apply(tx, { key }) {
    kvDelete(tx, key);
    return true;
  },
};

/** Deletes only if the ModifyIndex is `index`, so 0 never deletes. The result is true if there is no entry. */
export const kvDeleteCasCommand: CommandDescriptor<{ type: "kv.delete-cas"; key: string; index: Uint64 }, boolean> = {
  type: "kv.delete-cas",
  formatVersion: 1,
  metric: ["kvs", "delete-cas"],
  fields: { key: text, index: uint64 },
  apply: (tx, { key, index }) => kvDeleteCas(tx, key, index),
};

interface KVDeleteTree {
  type: "kv.delete-tree";
  /** A plain string prefix: "" is the whole store. */
  prefix: string;
  /** The maximum number of keys to delete. Large values count as several keys. */
  limit?: number;
}

/** Deletes every key that begins with `prefix`. The result is false if more keys may remain. */
export const kvDeleteTreeCommand: CommandDescriptor<KVDeleteTree, boolean> = {
  type: "kv.delete-tree",
  formatVersion: 1,
  metric: ["kvs", "delete-tree"],
  fields: { prefix: text, limit: optional(integer) },
  apply: (tx, { prefix, limit }) => kvDeleteTree(tx, prefix, limit),
};
