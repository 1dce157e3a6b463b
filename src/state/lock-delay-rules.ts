// How long a lock delay lasts, and which locks it applies to. See "Lock delays" in DESIGN.md.
import { nsPerMs } from "../util/duration.ts";
import type { Change } from "./change.ts";

/** Consul caps a session's lock delay at 60 s. */
export const LOCK_DELAY_MAX_MS = 60_000;
/** For a session that is created without `LockDelay`. */
export const LOCK_DELAY_DEFAULT_NS = 15e9;

/**
 * How long the leader waits for the renewal of a strict TTL. The holder gives up after one TTL by its own clock, which
 * may be slower by a tenth, as Raft's lease assumes too.
 */
export const strictLimitMs = (ttlMs: number): number => Math.ceil(ttlMs / 0.9);

/** A lock that was released, or whose key was deleted, because its session ended. */
export interface ReleasedLock {
  key: string;
  lockDelayNs: number;
}

/**
 * The locks that ended with their session in one apply. The leader blocks each of them for the session's lock delay.
 * Excludes locks that their holder released, and sessions without a delay.
 * @param expired the session, if any, whose strict TTL has run out. Its locks are excluded too.
 */
export function releasedLocks(changes: readonly Change[], expired: string | null = null): ReleasedLock[] {
  let delays: Map<string, number> | null = null;
  for (const change of changes) {
    if (change.table === "sessions" && change.before !== null && change.after === null && change.before.LockDelay > 0) {
      (delays ??= new Map()).set(change.before.ID, Math.min(change.before.LockDelay, LOCK_DELAY_MAX_MS * nsPerMs));
    }
  }
  const released: ReleasedLock[] = [];
  if (delays === null) return released;
  if (expired !== null) delays.delete(expired);
  for (const change of changes) {
    if (change.table !== "kv" || change.before?.Session === undefined) continue;
    if (change.after !== null && change.after.Session === change.before.Session) continue;
    const lockDelayNs = delays.get(change.before.Session);
    if (lockDelayNs !== undefined) released.push({ key: change.key, lockDelayNs });
  }
  return released;
}
