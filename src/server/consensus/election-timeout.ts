// The election timeout of a server, and the other Raft timings that follow from it.
import type { RaftConfig } from "../../config/config-types.ts";
import { LEASE_SHARE } from "../../raft/options.ts";
import type { RaftTimings } from "../../raft/types.ts";

/**
 * The election timeout for each unit of `performance.raft_multiplier`. A multiplier below Consul's default counts as
 * the default. It is a tenth of Consul's timeout, which applies only to a server that is stalled.
 */
const ELECTION_TIMEOUT_MS = 100;
const MULTIPLIER_MIN = 5;
/**
 * The grace period for a stalled leader, as a share of Consul's timeout. The random wait before a campaign takes the
 * rest, so such a leader is replaced at about that timeout.
 */
const GRACE_SHARE = 0.9;
/** How many heartbeats a leader sends within an election timeout, and how many while all are answered in time. */
const HEARTBEATS_PER_TIMEOUT = 10;
const RELAXED_HEARTBEATS_PER_TIMEOUT = 5;
/**
 * The longest time between heartbeats while all are answered in time. It is half of autopilot's default
 * `last_contact_threshold`, so that the slower pace makes no server look unhealthy.
 */
const RELAXED_MS_MAX = 100;
/** How long the leader waits to tell followers of a commit, in case a next write carries the news anyway. */
const COMMIT_NOTIFY_MS = 5;

/** The timings for `performance.raft_multiplier` and `performance.election_timeout`. */
export function raftTimings({ multiplier, silenceMs, heartbeatTimeoutMs }: RaftConfig): RaftTimings {
  const usualMs = Math.max(MULTIPLIER_MIN, multiplier) * ELECTION_TIMEOUT_MS;
  const electionTimeoutMs = silenceMs > 0 ? silenceMs : usualMs;
  // The lease does not grow with `election_timeout`. It relies on followers not voting while it lasts, and a restarted
  // server waits only for its own timeout.
  const baseMs = Math.min(usualMs, electionTimeoutMs);
  const heartbeatMs = baseMs / HEARTBEATS_PER_TIMEOUT;
  return {
    electionTimeoutMs,
    gracePeriodMs: heartbeatTimeoutMs * GRACE_SHARE,
    heartbeatMs,
    relaxedHeartbeatMs: Math.max(heartbeatMs, Math.min(RELAXED_MS_MAX, baseMs / RELAXED_HEARTBEATS_PER_TIMEOUT)),
    // The longest lease that the margin for clock drift allows: see raft/DESIGN.md.
    leaseMs: baseMs * LEASE_SHARE,
    commitNotifyMs: COMMIT_NOTIFY_MS,
  };
}
