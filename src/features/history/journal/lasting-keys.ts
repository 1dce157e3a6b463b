// The journal records only "lasting" keys: those without a TTL. To it, a key with a TTL is absent, so giving a key a
// TTL counts as deleting it. See "Expiring keys" in DESIGN.md.
import { ifLasting } from "../../../state/kv-deadlines.ts";
import type { KeyFields } from "../../../types/key-fields.ts";
import type { KVEntry } from "../../../types/records.ts";
import type { KeptChange } from "./rows.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "such a key counts as absent" }>;

const expires = (side: object | null): boolean => (side as KVEntry | null)?.ExpiresAtMs !== undefined;

/** A change to a key without its expiring sides. Null if nothing is left. */
export function lastingChange(change: KeptChange): KeptChange | null {
  const { table, key, before, after } = change;
  if (!expires(before) && !expires(after)) return change;
  const from = ifLasting(before as KVEntry | null);
  const to = ifLasting(after as KVEntry | null);
  if (from !== null) return { table, key, before: from, after: null, expiresAtMs: (after as KVEntry).ExpiresAtMs };
  return to === null ? null : { table, key, before: null, after: to };
}

/** True if the change concerns only an expiring key. */
export const isOfExpiringKey = (change: KeptChange): boolean => change.table === "kv" && lastingChange(change) === null;

const givesDeadline = ({ table, before, after }: KeptChange): boolean =>
  table === "kv" && expires(after) && before !== null && !expires(before);

/**
 * Joins one write's changes to each key that it gives a deadline. After `set` and `expire` in one transaction, the key
 * was never lasting to any reader.
 */
export function withoutInterimValues(changes: readonly KeptChange[]): readonly KeptChange[] {
  if (changes.length < 2 || !changes.some(givesDeadline)) return changes;
  const given = new Set(changes.filter(givesDeadline).map(({ key }) => key));
  const places = new Map<string, number>();
  const joined: KeptChange[] = [];
  for (const change of changes) {
    const isGiven = change.table === "kv" && given.has(change.key);
    const at = isGiven ? places.get(change.key) : undefined;
    if (at !== undefined) joined[at] = { ...joined[at]!, after: change.after };
    else if (isGiven) places.set(change.key, joined.push(change) - 1);
    else joined.push(change);
  }
  return joined.filter(({ before, after }) => before !== null || after !== null);
}
