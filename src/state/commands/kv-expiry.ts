// The writes that give a key a deadline, and the sweep that deletes overdue keys. See "Expiring keys" in DESIGN.md.

import type { KVEntry, Uint64 } from "../../types/records.ts";
import { type Validator, integer, optional, uint64 } from "../../util/shape-check.ts";
import { isTtlMs } from "../../util/ttl.ts";
import { EXPIRY_FORMAT } from "../../version.ts";
import { type CommandDescriptor, isRefusal, type Refusal } from "./descriptor.ts";
import type { Transaction } from "./in-progress.ts";
import { DEADLINE_MS_MAX } from "../kv-deadlines.ts";
import { casMatches, KV_WRITE_FIELDS, kvSet, type KVWrite, liveEntry, workOf } from "./kv.ts";

/** The form of a TTL in a command. */
export const ttlForm: Validator<number> = (ms) => (isTtlMs(ms) ? null : "");

/** The deadline of a key that the command writes with this TTL. */
export const deadlineAfter = ({ atMs }: Transaction, ttlMs: number): number =>
  Math.min(Math.max(0, Math.floor(atMs)) + ttlMs, DEADLINE_MS_MAX);

/**
 * Sets a key with a deadline. A key that a session holds is refused.
 * @param index a check-and-set condition. The result is null if it does not hold.
 */
export function kvSetExpiring(
  tx: Transaction,
  { key, value, flags }: KVWrite,
  ttlMs: number,
  index?: Uint64,
): KVEntry | null | Refusal {
  const before = liveEntry(tx, key);
  if (index !== undefined && !casMatches(before, index)) return null;
  if (before?.Session === undefined) return kvSet(tx, key, value, flags, deadlineAfter(tx, ttlMs));
  const message = `key ${JSON.stringify(key)} is locked, and a lock cannot have a TTL: give its session one instead`;
  return { code: "conflict", message };
}

interface KVSetExpiring extends KVWrite {
  type: "kv.set-expiring";
  ttlMs: number;
  /** As for `kv.cas`. */
  index?: Uint64 | undefined;
}

/** Sets a key with a deadline. The result is that deadline, or false if `index` does not match. */
export const kvSetExpiringCommand: CommandDescriptor<KVSetExpiring, number | false> = {
  type: "kv.set-expiring",
  formatVersion: EXPIRY_FORMAT,
  metric: ["kvs", "set-expiring"],
  fields: { ...KV_WRITE_FIELDS, ttlMs: ttlForm, index: optional(uint64) },
  apply(tx, command) {
    const outcome = kvSetExpiring(tx, command, command.ttlMs, command.index);
    return isRefusal(outcome) ? outcome : (outcome?.ExpiresAtMs ?? false);
  },
};

/** Deletes up to `limit` overdue keys, earliest first. Large values count as several. The result is their number. */
export const kvExpireCommand: CommandDescriptor<{ type: "kv.expire"; limit: number }, number> = {
  type: "kv.expire",
  formatVersion: EXPIRY_FORMAT,
  metric: ["kvs", "expire"],
  fields: { limit: integer },
  apply(tx, { limit }) {
    const { entries, deadlines } = tx.tables.kv;
    let count = 0;
    let work = 0;
    for (const key of limit > 0 ? deadlines.due(tx.atMs, limit) : []) {
      const before = entries.get(key)!;
      tx.write({ table: "kv", key, before, after: null });
      count += 1;
      if ((work += workOf(before)) >= limit) break;
    }
    return count;
  },
};
