// When a server campaigns: the randomized election timeout, the retries of a campaign, and the promise not to vote. The
// leader's lease rests on that promise: after contact with its leader, a server neither votes nor campaigns until the
// lease has expired. The slack in these timeouts is extra time for far peers (distance.ts).
import type { RaftCore } from "./core.ts";
import { votersSlackMs } from "./distance.ts";
import { LEASE_SHARE } from "./options.ts";
import { probeAtMs, graceEndsMs } from "./grace-period.ts";

/** The first campaign gets a quarter to half of the election timeout. Each retry doubles that. */
const FIRST_CAMPAIGN_DIVISOR = 8;

/** Restarts the timer with a new random election timeout in [T, 2T) (thesis §3.4). */
export function restartElectionTimer(core: RaftCore): void {
  const { electionTimeoutMs } = core.timings;
  core.electionTimeoutMs = electionTimeoutMs + core.random.below(Math.max(1, Math.floor(electionTimeoutMs)));
  setElectionDeadline(core, core.now + votersSlackMs(core) + core.electionTimeoutMs);
}

/**
 * Schedules the retry of a campaign. Most failures are brief: a split vote, or a voter whose promise had not quite
 * expired. So the first retries come quickly. Only a server that keeps failing, because it is cut off or has a slow
 * disk, backs off to the full election timeout.
 */
export function restartCampaignTimer(core: RaftCore): void {
  const { electionTimeoutMs } = core.timings;
  const baseMs = Math.min(electionTimeoutMs, (electionTimeoutMs * 2 ** core.campaigns) / FIRST_CAMPAIGN_DIVISOR);
  setElectionDeadline(
    core,
    core.now + votersSlackMs(core) + baseMs + core.random.below(Math.max(1, Math.floor(baseMs))),
  );
}

/** Sets the election deadline no earlier than `promiseUntilMs`: a server that cannot vote must not campaign. */
export function setElectionDeadline(core: RaftCore, atMs: number): void {
  core.electionDeadlineMs = Math.max(atMs, core.promiseUntilMs);
  core.wasPutOff = false;
}

/** When a server that does not lead will campaign. The random part of its timeout also follows a grace period. */
export function campaignAtMs(core: RaftCore): number {
  if (core.leader === null) return core.electionDeadlineMs;
  const randomMs = core.electionTimeoutMs - core.timings.electionTimeoutMs;
  return Math.max(core.electionDeadlineMs, graceEndsMs(core, core.leader, core.lastHeardMs) + randomMs);
}

/** When such a server next probes or campaigns. */
export const followerDeadlineMs = (core: RaftCore): number =>
  Math.min(campaignAtMs(core), core.leader === null ? Infinity : probeAtMs(core, core.leader, core.lastHeardMs));

/** Records contact with the current leader, and promises not to vote until its lease has expired. */
export function heardLeader(core: RaftCore, leaseMs: number): void {
  core.lastHeardMs = core.now;
  core.witnessAsks = 0;
  // The leader may be configured with a different lease than this server, and announces a longer one if it is far.
  const promiseMs = Math.max(core.timings.electionTimeoutMs, leaseMs / LEASE_SHARE);
  core.promiseUntilMs = Math.max(core.promiseUntilMs, core.now + promiseMs);
  core.leaderSlackMs = Math.round(promiseMs - core.timings.electionTimeoutMs);
  setElectionDeadline(core, core.now + core.leaderSlackMs + core.electionTimeoutMs);
}
