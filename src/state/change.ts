// What a command changed. The ordered list of changes is the only thing that says so: blocking queries, watches, delta
// streams, the state hash and history are all made from it.

import type { ChangeOf, TableName } from "./schema.ts";
import type { RowChange } from "./table-descriptor.ts";
import type { ServiceName } from "./tables/services.ts";

/** One row created, replaced or removed. `service-names` is derived from `services`, and is neither hashed nor stored. */
export type Change =
  | { [N in TableName]: ChangeOf<N> }[TableName]
  | ({ table: "service-names" } & RowChange<ServiceName>);

/** However long a session's lock delay is: Consul's bound, 60 s. */
const LOCK_DELAY_MAX_NS = 60_000_000_000;

/** A lock that its session's end released, or whose key it deleted. */
export interface ReleasedLock {
  key: string;
  lockDelayNs: number;
}

/**
 * The locks that ended with their session in one apply, with the session's lock delay: the leader keeps others from
 * taking them for that long. Locks given back by their holder, and sessions without a delay, are not in it.
 */
export function releasedLocks(changes: readonly Change[]): ReleasedLock[] {
  let delays: Map<string, number> | null = null;
  for (const change of changes) {
    if (change.table === "sessions" && change.before !== null && change.after === null && change.before.LockDelay > 0) {
      (delays ??= new Map()).set(change.before.ID, Math.min(change.before.LockDelay, LOCK_DELAY_MAX_NS));
    }
  }
  const released: ReleasedLock[] = [];
  if (delays === null) return released;
  for (const change of changes) {
    if (change.table !== "kv" || change.before?.Session === undefined) continue;
    if (change.after !== null && change.after.Session === change.before.Session) continue;
    const lockDelayNs = delays.get(change.before.Session);
    if (lockDelayNs !== undefined) released.push({ key: change.key, lockDelayNs });
  }
  return released;
}
