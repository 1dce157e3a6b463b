// The election timeout of a server, and the other Raft timings that follow from it.
import type { RaftConfig } from "../../config/config-types.ts";
import { LEASE_SHARE } from "../../raft/options.ts";
import type { RaftTimings } from "../../raft/types.ts";

/**
 * The election timeout for each unit of `performance.raft_multiplier`. A multiplier below Consul's default counts as
 * the default. docs/differences.md explains why the timeout is a tenth of Consul's.
 */
const ELECTION_TIMEOUT_MS = 100;
const MULTIPLIER_MIN = 5;
/** How many heartbeats a leader sends within an election timeout. */
const HEARTBEATS_PER_TIMEOUT = 10;
/** An idle follower learns of a commit after this delay. A follower with waiting reads learns of it at once. */
const COMMIT_NOTIFY_MS = 5;

/** The timings for `performance.raft_multiplier`. */
export function raftTimings({ multiplier }: RaftConfig): RaftTimings {
  const electionTimeoutMs = Math.max(MULTIPLIER_MIN, multiplier) * ELECTION_TIMEOUT_MS;
  return {
    electionTimeoutMs,
    heartbeatMs: electionTimeoutMs / HEARTBEATS_PER_TIMEOUT,
    // The longest lease that the margin for clock drift allows: see raft/DESIGN.md.
    leaseMs: electionTimeoutMs * LEASE_SHARE,
    commitNotifyMs: COMMIT_NOTIFY_MS,
  };
}
