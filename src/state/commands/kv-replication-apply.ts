// Applies versions of keys from another datacenter. A one-way rule copies them, and a two-way rule resolves them by
// their stamps. Locks are not replicated: a key that a local session holds stays locked.

import type { KeyFields } from "../../types/key-fields.ts";
import type { Federation, KVRule, ReplicationLink, Uint64, UserMap } from "../../types/records.ts";
import { equal } from "../../util/bytes.ts";
import { bytes, integer, list, map, nullable, number, record, text, uint64 } from "../../util/shape-check.ts";
import type { CommandDescriptor } from "./descriptor.ts";
import { linkKey } from "./federation.ts";
import { beats, hasSeen, mergeSeen, type KeyVersion, versionOf, writeStamp } from "../kv-version-stamp.ts";
import { kvDelete, kvSet } from "./kv.ts";
import type { Transaction } from "./in-progress.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "never comes from another datacenter" }>;

/** The maximum number of conflicting keys listed in a result. */
const CONFLICT_KEYS_MAX = 16;

/** The rule of a link, or null if the rule was removed. */
function ruleOf(federation: Federation | null, link: string): KVRule | null {
  return federation?.Rules.find((rule) => linkKey(rule) === link) ?? null;
}

/** One version of a key, as sent between datacenters. A `Value` of null means that the key was deleted. */
export interface KVVersion {
  Key: string;
  Value: Uint8Array | null;
  Flags: Uint64;
  /** `Ms`, `Origin` and `Seen` come from the key's stamp. They are 0, "" and null for an unstamped key. */
  Ms: number;
  Origin: string;
  Seen: UserMap<number> | null;
}

const versionForm = record<KVVersion>({
  Key: text,
  Value: nullable(bytes),
  Flags: uint64,
  Ms: number,
  Origin: text,
  Seen: nullable(map(number)),
});

/** Applies replicated versions of keys and records the link's progress. */
export interface KVReplicate {
  type: "kv.replicate";
  link: string;
  /** The expected ModifyIndex of the link's row, or 0 for no row. On a mismatch the command does nothing. */
  on: number;
  position: Pick<ReplicationLink, "Identity" | "Phase" | "Index" | "After" | "Via">;
  versions: KVVersion[];
}

/** The result of `kv.replicate`. */
export interface KVReplicated {
  Written: number;
  Deleted: number;
  Conflicts: number;
  /** Some of the keys that both sides had written. */
  ConflictKeys: string[];
}

/** Applies the versions and records the link's position. The result is false if the link changed in the meantime. */
export const kvReplicateCommand: CommandDescriptor<KVReplicate, KVReplicated | false> = {
  type: "kv.replicate",
  formatVersion: 1,
  metric: ["kvs", "replicate"],
  fields: {
    link: text,
    on: integer,
    position: record({ Identity: text, Phase: text, Index: integer, After: text, Via: list(text) }),
    versions: list(versionForm),
  },
  apply(tx, command) {
    const rule = ruleOf(tx.tables.federation.record, command.link);
    const before = tx.tables.links.records.get(command.link) ?? null;
    if (rule === null || (before?.ModifyIndex ?? 0) !== command.on) return false;
    const result: KVReplicated = { Written: 0, Deleted: 0, Conflicts: 0, ConflictKeys: [] };
    for (const version of command.versions) {
      if (rule.Mode === "one-way") take(tx, version, result);
      else resolve(tx, version, result);
    }
    const after: ReplicationLink = {
      ...command.position,
      Link: command.link,
      LocalIndex: tx.index,
      Written: (before?.Written ?? 0) + result.Written,
      Deleted: (before?.Deleted ?? 0) + result.Deleted,
      Conflicts: (before?.Conflicts ?? 0) + result.Conflicts,
      CreateIndex: before?.CreateIndex ?? tx.index,
      ModifyIndex: tx.index,
    };
    tx.write({ table: "links", key: command.link, before, after });
    return result;
  },
};

function take(tx: Transaction, { Key, Value, Flags }: KVVersion, result: KVReplicated): void {
  const changes = tx.changes.length;
  if (Value === null) kvDelete(tx, Key);
  else kvSet(tx, Key, Value, Flags);
  if (tx.changes.length === changes) return;
  if (Value === null) result.Deleted += 1;
  else result.Written += 1;
}

/** Chooses between the local and the incoming version. Every datacenter makes the same choice. */
function resolve(tx: Transaction, incoming: KVVersion, result: KVReplicated): void {
  const { Key, Value, Ms, Origin } = incoming;
  const version: KeyVersion = { Ms, Origin, Seen: incoming.Seen ?? mergeSeen({}, {}) };
  const local = versionOf(tx.tables, Key);
  if (local === null) {
    take(tx, incoming, result);
    writeStamp(tx, Key, version, Value === null);
    return;
  }
  if (hasSeen(local, version)) return;
  const merged: KeyVersion = { ...version, Seen: mergeSeen(local.Seen, version.Seen) };
  const isConflict = !hasSeen(version, local);
  if (isConflict && !matchesStored(tx, incoming)) {
    result.Conflicts += 1;
    if (result.ConflictKeys.length < CONFLICT_KEYS_MAX) result.ConflictKeys.push(Key);
  }
  if (isConflict && beats(local, version)) {
    keep(tx, Key, { ...local, Seen: merged.Seen });
    return;
  }
  take(tx, incoming, result);
  touch(tx, Key);
  writeStamp(tx, Key, merged, Value === null);
}

/** Raises the key's ModifyIndex even if its value is unchanged, so that downstream datacenters get the new version. */
function touch(tx: Transaction, key: string): void {
  const before = tx.tables.kv.entries.get(key);
  if (before === undefined || before.ModifyIndex === tx.index) return;
  tx.write({ table: "kv", key, before, after: { ...before, ModifyIndex: tx.index } });
}

/** True if the stored key already matches this version's value and flags, whatever its origin. */
function matchesStored(tx: Transaction, { Key, Value, Flags }: KVVersion): boolean {
  const entry = tx.tables.kv.entries.get(Key);
  if (entry === undefined || Value === null) return entry === undefined && Value === null;
  return entry.Flags === Flags && equal(entry.Value, Value);
}

/**
 * Keeps the local version and records that it has seen the incoming one. The index does not change, because there is
 * nothing to replicate.
 */
function keep(tx: Transaction, key: string, { Ms, Origin, Seen }: KeyVersion): void {
  const before = tx.tables.stamps.records.get(key) ?? null;
  const entry = tx.tables.kv.entries.get(key);
  const Index = before?.Index ?? entry?.ModifyIndex ?? tx.index;
  tx.write({
    table: "stamps",
    key,
    before,
    after: { Key: key, Ms, Origin, Seen, Index, Deleted: entry === undefined },
  });
}

/** Removes the stamps of keys deleted before `beforeMs`. The result is how many it removed. */
export const kvForgetCommand: CommandDescriptor<{ type: "kv.forget"; beforeMs: number }, number> = {
  type: "kv.forget",
  formatVersion: 1,
  metric: ["kvs", "forget"],
  fields: { beforeMs: number },
  apply(tx, { beforeMs }) {
    const { federation, stamps } = tx.tables;
    const before = federation.record;
    if (before === null) return 0;
    let greatest = before.ForgottenIndex;
    const gone: string[] = [];
    stamps.records.visitAbove(null, null, 0, ({ Ms, Index }, key) => {
      if (Ms >= beforeMs) return;
      gone.push(key);
      greatest = Math.max(greatest, Index);
    });
    for (const key of gone) {
      const stamp = stamps.records.get(key)!;
      tx.write({ table: "stamps", key, before: stamp, after: null });
    }
    if (greatest > before.ForgottenIndex)
      tx.write({
        table: "federation",
        key: "",
        before,
        after: { ...before, ForgottenIndex: greatest, ModifyIndex: tx.index },
      });
    return gone.length;
  },
};
