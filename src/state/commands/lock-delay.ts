// Records lock delays and counts them down. After a session has ended, its keys cannot be locked for a while, because
// the former holder may still be at work. See "Lock delays" in ../DESIGN.md.

import { nsPerMs } from "../../util/duration.ts";
import { integer, list, record, text } from "../../util/shape-check.ts";
import { LOCK_DELAY_MAX_MS, type ReleasedLock, releasedLocks } from "../lock-delay-rules.ts";
import type { Tables } from "../tables.ts";
import { type DelayedKeys, lockDelays } from "../tables/lock-delays.ts";
import type { CommandDescriptor } from "./descriptor.ts";
import type { Transaction } from "./in-progress.ts";

/** A row takes no further key once its keys have this many characters, because storage limits a row's size. */
const ROW_LENGTH = 16_384;

/** Starts the delays of the locks that this apply has taken from their sessions. */
export function startLockDelays(tx: Transaction, expired: string | null): void {
  const released = releasedLocks(tx.changes, expired);
  if (released.length > 0) addLockDelays(tx, rowsOf(released, Math.floor(tx.atMs)));
}

/** The delays for the locks of sessions with a strict TTL, which a restore may take from holders that are at work. */
export function delaysOfStrictLocks({ sessions, kv }: Tables): DelayedKeys[] {
  const held = sessions.all().flatMap(({ ID, StrictTTL, LockDelay }) => {
    const lockDelayNs = Math.min(LockDelay, LOCK_DELAY_MAX_MS * nsPerMs);
    return StrictTTL === true ? kv.heldBy(ID).map((key) => ({ key, lockDelayNs })) : [];
  });
  // Servers must agree on the rows, in whichever order they have indexed the keys.
  held.sort((a, b) => (a.key < b.key ? -1 : 1));
  // A restore has no time. The leader counts a row from the future from when it sees it.
  return rowsOf(held, Number.MAX_SAFE_INTEGER).map((row) => ({ ...row, ID: "" }));
}

function rowsOf(released: readonly ReleasedLock[], AtMs: number): Omit<DelayedKeys, "ID">[] {
  const rows: Omit<DelayedKeys, "ID">[] = [];
  const filling = new Map<number, { Keys: string[]; length: number }>();
  for (const { key, lockDelayNs } of released) {
    const RemainingMs = Math.ceil(lockDelayNs / nsPerMs);
    let row = filling.get(RemainingMs);
    if (row === undefined || row.length >= ROW_LENGTH) {
      filling.set(RemainingMs, (row = { Keys: [], length: 0 }));
      rows.push({ Keys: row.Keys, RemainingMs, AtMs });
    }
    row.Keys.push(key);
    row.length += key.length;
  }
  return rows;
}

/** Writes rows under new IDs. */
export function addLockDelays(tx: Transaction, rows: readonly Omit<DelayedKeys, "ID">[]): void {
  let count = 0;
  for (const row of rows) {
    // A restored store may have rows of this index already.
    while (tx.tables.lockDelays.records.has(`${tx.index}.${count}`)) count++;
    const ID = `${tx.index}.${count}`;
    tx.write({ table: "lockDelays", key: ID, before: null, after: { ...row, ID } });
  }
}

interface LockDelayCheckpoint {
  type: "lock-delay.checkpoint";
  delays: readonly { id: string; remainingMs: number }[];
}

/** Writes what is left of some delays, and removes those that are over. */
export const lockDelayCheckpointCommand: CommandDescriptor<LockDelayCheckpoint, true> = {
  type: "lock-delay.checkpoint",
  formatVersion: lockDelays.formatVersion,
  ignoresFreeze: true,
  metric: ["lock_delay", "checkpoint"],
  fields: { delays: list(record({ id: text, remainingMs: integer })) },
  apply(tx, { delays }) {
    for (const { id, remainingMs } of delays) {
      const before = tx.tables.lockDelays.records.get(id);
      if (before === undefined) continue;
      const after = remainingMs > 0 ? { ...before, RemainingMs: remainingMs, AtMs: Math.floor(tx.atMs) } : null;
      tx.write({ table: "lockDelays", key: id, before, after });
    }
    return true;
  },
};
