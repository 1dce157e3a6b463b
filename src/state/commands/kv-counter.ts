// Counters: keys whose value is an integer in decimal text, so that every client can read them.

import type { KeyFields } from "../../types/key-fields.ts";
import type { KVEntry, Uint64 } from "../../types/records.ts";
import { text, utf8 } from "../../util/bytes.ts";
import { CLUSTER_ID_FORMAT } from "../../version.ts";
import { type Refusal, refuse } from "./descriptor.ts";
import type { Transaction } from "./in-progress.ts";
import { deadlineAfter } from "./kv-expiry.ts";
import { kvSet, liveEntry } from "./kv.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "a counter keeps its first deadline" }>;

/** A longer value is not decoded. The longest counter has 17 characters, without white space. */
const COUNTER_BYTES_MAX = 256;
/** Every engine must agree on what white space is. */
const COUNTER = /^[ \t\r\n]*-?\d+[ \t\r\n]*$/;

/** The count in a value, or null if it holds none. */
function countIn(value: Uint8Array): number | null {
  if (value.length > COUNTER_BYTES_MAX || value.some((byte) => byte > 0x7f)) return null;
  const digits = text(value);
  return COUNTER.test(digits) && Number.isSafeInteger(Number(digits)) ? Number(digits) : null;
}

/**
 * Adds to a counter, which starts at 0. `flags` apply only to a new key, and `ttlMs` only to one without a deadline or
 * a lock. A refusal does not quote the value, because errors reach logs.
 */
export function kvIncrement(
  tx: Transaction,
  { key, flags, ttlMs }: { key: string; flags: Uint64; ttlMs?: number | undefined },
  by: number,
): KVEntry | Refusal {
  const before = liveEntry(tx, key);
  const count = before === null ? 0 : countIn(before.Value);
  const failure = (why: string): Refusal => refuse(`failed to increment key ${JSON.stringify(key)}, ${why}`);
  if (count === null) return failure("its value is not a decimal integer within ±(2^53 - 1)");
  if (!Number.isSafeInteger(count + by)) return failure("the sum would not be within ±(2^53 - 1)");
  const value = utf8(String(count + by));
  const takesTtl = before === null || (before.Session === undefined && tx.tables.formatVersion >= CLUSTER_ID_FORMAT);
  const deadline = before?.ExpiresAtMs ?? (takesTtl && ttlMs !== undefined ? deadlineAfter(tx, ttlMs) : undefined);
  return kvSet(tx, key, value, before?.Flags ?? flags, deadline);
}
