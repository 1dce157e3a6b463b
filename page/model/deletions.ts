// Finds the keys that were last deleted together, in a folder's history.
import { type ChangesRow, timeOf } from "../../src/causes/changes.ts";

/** A large folder goes in several writes, and a script may delete one key at a time. */
const PAUSE_MS_MAX = 10_000;

export interface Deletion {
  readonly keys: Set<string>;
  /** Its first write. */
  readonly first: ChangesRow;
  /** False if older rows may belong to it. */
  readonly isWhole: boolean;
}

/** A key that is given a TTL leaves the history too. */
export const isDeletion = ({ Kind, After, ExpiresAt }: ChangesRow): boolean => Kind === "kv" && !After && !ExpiresAt;

/** A single key, such as a lock that came and went, counts only if these rows have no larger deletion. */
export function lastDeletion(newestFirst: readonly ChangesRow[]): Deletion | null {
  let single: Deletion | null = null;
  let keys = new Set<string>();
  let first: ChangesRow | undefined;
  for (const row of newestFirst) {
    // Before a write of one of its keys, that key had another value or none.
    if (first && (keys.has(row.Key) || timeOf(first) - timeOf(row) > PAUSE_MS_MAX)) {
      if (keys.size > 1) return { keys, first, isWhole: true };
      single ??= { keys, first, isWhole: true };
      keys = new Set();
      first = undefined;
    }
    if (!isDeletion(row)) continue;
    keys.add(row.Key);
    first = row;
  }
  return first && (keys.size > 1 || !single) ? { keys, first, isWhole: false } : single;
}

/** The deleted keys that have not come back. */
export function missingOf({ keys }: Deletion, present: readonly string[]): Set<string> {
  const missing = new Set(keys);
  for (const key of present) missing.delete(key);
  return missing;
}
