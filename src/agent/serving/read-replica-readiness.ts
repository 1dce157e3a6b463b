// When a read replica takes a request from another agent. It is never the only choice, so it sends the caller to
// another server instead of holding the request. `rpc/servers/read-replica-list.ts` is the other end.
import { RECEIVED_HOLD_MS } from "../../rpc/route/before-catch-up.ts";
import { notCaughtUp } from "../../rpc/errors.ts";
import type { CallServer } from "../../rpc/forward/received-call.ts";
import type { Server } from "../../server/server.ts";
import { OperationalError } from "../../types/error.ts";

/** A store lags if it still lacks an entry that was known to be committed this long ago. */
const LAG_MS = 1000;
/** It also lags if it lacks this many committed entries, which shows without waiting. */
const LAG_ENTRIES = 4096;

const notFollowing = (): OperationalError =>
  new OperationalError("unreachable", "No cluster leader: this read replica is cut off or lags", {
    subcode: "replica-cut-off",
  });

/**
 * Builds the check that a read replica makes before it takes a forwarded request (`CallServer.ready`). The check throws
 * if the read replica has not caught up. If the caller has set `onlyIf`, it also throws if the read replica lags or has
 * no leader.
 * @param now monotonic milliseconds
 */
export function replicaReadiness(server: Server, now: () => number): CallServer["ready"] {
  const { reads } = server;
  const { catchUp } = reads;
  let dueIndex = 0;
  let dueAtMs = 0;
  const lags = (): boolean => {
    const { appliedIndex, raft } = server;
    if (appliedIndex >= dueIndex) {
      dueIndex = raft.knownCommit;
      dueAtMs = now() + LAG_MS;
    }
    return now() > dueAtMs || raft.knownCommit - appliedIndex > LAG_ENTRIES;
  };
  const untilCaughtUp = async (): Promise<void> => {
    await catchUp.until(RECEIVED_HOLD_MS);
    if (!catchUp.isDone) throw notCaughtUp();
  };
  const untilCurrent = async (): Promise<void> => {
    if (!(await reads.isCurrent("default"))) throw notFollowing();
  };
  return (onlyIf) => {
    // Other datacenters take it for an ordinary server, though it may still wait to join.
    if (onlyIf === undefined) return catchUp.isDone ? undefined : untilCaughtUp();
    if (!catchUp.isDone || server.leader === null || lags()) throw notFollowing();
    return onlyIf === "current" ? untilCurrent() : undefined;
  };
}
