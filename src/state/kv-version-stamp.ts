// Stamps for keys that several datacenters write. A stamp holds a version's origin, its time and the versions it has
// seen. A hybrid clock (Kulkarni et al. 2014) orders each version after those it replaces, and a version vector (Parker
// et al. 1983) detects concurrent writes. Versions are immutable, so datacenters that have seen the same ones pick the
// same winner: the greatest by (Ms, Origin).
// A key with no stored stamp has not been written since its rule began. Its ModifyIndex serves as its time, which is
// lower than any real clock reading.

import type { KeyFields } from "../types/key-fields.ts";
import type { KVEntry, KVStamp, UserMap } from "../types/records.ts";
import { equal } from "../util/bytes.ts";
import { toUserMap } from "../util/user-map.ts";
import { ifLasting } from "./kv-deadlines.ts";
import type { Tables } from "./tables.ts";
import type { Transaction } from "./commands/in-progress.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "such a key counts as absent" }>;

/** The fields that order two versions and show whether one has seen the other. */
export type KeyVersion = Pick<KVStamp, "Ms" | "Origin" | "Seen">;

/** True if a two-way rule covers the key. */
export function isStamped(tables: Tables, key: string): boolean {
  return tables.federation.twoWay.some(({ Prefix }) => key.startsWith(Prefix));
}

/** The implied version of an entry that has no stored stamp. */
function derived(datacenter: string, { ModifyIndex }: KVEntry): KeyVersion {
  return { Ms: ModifyIndex, Origin: datacenter, Seen: toUserMap([[datacenter, ModifyIndex]]) };
}

/** The version of a key or of its deletion. Null if the key is unknown. */
export function versionOf(tables: Tables, key: string): KeyVersion | null {
  const stamp = tables.stamps.records.get(key);
  if (stamp !== undefined) return stamp;
  const entry = ifLasting(tables.kv.entries.get(key));
  return entry === null ? null : derived(tables.federation.record?.Datacenter ?? "", entry);
}

/** True if `version` is `other` or has seen it. */
export function hasSeen(version: KeyVersion, other: KeyVersion): boolean {
  return (version.Seen[other.Origin] ?? 0) >= other.Ms;
}

/** True if `version` wins over a concurrent one. The later time wins, and the greater origin breaks a tie. */
export function beats(version: KeyVersion, other: KeyVersion): boolean {
  if (version.Ms !== other.Ms) return version.Ms > other.Ms;
  return version.Origin > other.Origin;
}

/** Merges two version vectors. */
export function mergeSeen(a: UserMap<number>, b: UserMap<number>): UserMap<number> {
  const merged = toUserMap(Object.entries(a));
  for (const [datacenter, ms] of Object.entries(b)) merged[datacenter] = Math.max(merged[datacenter] ?? 0, ms);
  return merged;
}

/** Writes a version's stamp at the transaction's index. */
export function writeStamp(tx: Transaction, key: string, version: KeyVersion, isDeleted: boolean): void {
  const { Ms, Origin, Seen } = version;
  const before = tx.tables.stamps.records.get(key) ?? null;
  const after: KVStamp = { Key: key, Ms, Origin, Seen, Index: tx.index, Deleted: isDeleted };
  tx.write({ table: "stamps", key, before, after });
}

/** Stamps the keys that a local command wrote under the prefixes of two-way rules. */
export function stampWrites(tx: Transaction): void {
  const { tables, atMs } = tx;
  /** The entry that each key had before the command. */
  const written = new Map<string, KVEntry | null>();
  for (const change of tx.changes)
    if (change.table === "kv" && !written.has(change.key) && isStamped(tables, change.key))
      written.set(change.key, ifLasting(change.before));
  const datacenter = tables.federation.record?.Datacenter ?? "";
  for (const [key, before] of written) {
    const after = ifLasting(tables.kv.entries.get(key));
    const base = tables.stamps.records.get(key) ?? (before === null ? null : derived(datacenter, before));
    if (isSame(before, after)) {
      // Only the lock changed. Store the old version explicitly, or a new one would be derived from the ModifyIndex.
      if (base !== null && !tables.stamps.records.has(key)) writeStamp(tx, key, base, after === null);
      continue;
    }
    const Ms = Math.max(atMs, base === null ? 1 : base.Ms + 1);
    const Seen = mergeSeen(base?.Seen ?? toUserMap<number>([]), toUserMap([[datacenter, Ms]]));
    writeStamp(tx, key, { Ms, Origin: datacenter, Seen }, after === null);
  }
}

function isSame(a: KVEntry | null, b: KVEntry | null): boolean {
  if (a === null || b === null) return a === b;
  return a.Flags === b.Flags && equal(a.Value, b.Value);
}
