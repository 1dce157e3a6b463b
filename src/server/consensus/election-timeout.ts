// The election timeout of a server, and the other Raft timings that follow from it.
import type { RaftConfig } from "../../config/config-types.ts";
import { LEASE_SHARE } from "../../raft/options.ts";
import type { RaftTimings } from "../../raft/types.ts";

/**
 * The election timeout for each unit of `performance.raft_multiplier`, of which fewer than Consul's default count as that:
 * docs/differences.md says why it is a tenth of Consul's.
 */
const ELECTION_TIMEOUT_MS = 100;
const MULTIPLIER_MIN = 5;
/** How many heartbeats a leader sends within an election timeout. */
const HEARTBEATS_PER_TIMEOUT = 10;
/** A follower that nothing else is sent to hears of a commit after this long; one whose readers wait for it hears at once. */
const COMMIT_NOTIFY_MS = 5;

/** The timings for `performance.raft_multiplier`. */
export function raftTimings({ multiplier }: RaftConfig): RaftTimings {
  const electionTimeoutMs = Math.max(MULTIPLIER_MIN, multiplier) * ELECTION_TIMEOUT_MS;
  return {
    electionTimeoutMs,
    heartbeatMs: electionTimeoutMs / HEARTBEATS_PER_TIMEOUT,
    // As long as the margin for clocks allows: raft/DESIGN.md.
    leaseMs: electionTimeoutMs * LEASE_SHARE,
    commitNotifyMs: COMMIT_NOTIFY_MS,
  };
}
