// Role changes that depend only on local state, and the election timer.
import type { RaftCore } from "./core.ts";
import { LEASE_SHARE } from "./options.ts";
import { VoteTally } from "./quorum.ts";

/** The first campaign gets a quarter to half of the election timeout. Each retry doubles that. */
const FIRST_CAMPAIGN_DIVISOR = 8;

/** Restarts the timer with a new random election timeout in [T, 2T) (thesis §3.4). */
export function restartElectionTimer(core: RaftCore): void {
  const { electionTimeoutMs } = core.timings;
  core.electionTimeoutMs = electionTimeoutMs + core.random.below(Math.max(1, Math.floor(electionTimeoutMs)));
  setElectionDeadline(core, core.now + core.electionTimeoutMs);
}

/**
 * Schedules the retry of a campaign. Most failures are brief: a split vote, or a voter whose promise had not quite
 * expired. So the first retries come quickly. Only a server that keeps failing, because it is cut off or has a slow
 * disk, backs off to the full election timeout.
 */
function restartCampaignTimer(core: RaftCore): void {
  const { electionTimeoutMs } = core.timings;
  const baseMs = Math.min(electionTimeoutMs, (electionTimeoutMs * 2 ** core.campaigns) / FIRST_CAMPAIGN_DIVISOR);
  setElectionDeadline(core, core.now + baseMs + core.random.below(Math.max(1, Math.floor(baseMs))));
}

/** Sets the election deadline no earlier than `promiseUntilMs`: a server that cannot vote must not campaign. */
export function setElectionDeadline(core: RaftCore, atMs: number): void {
  core.electionDeadlineMs = Math.max(atMs, core.promiseUntilMs);
  core.wasPutOff = false;
}

/** Records contact with the current leader, and promises not to vote until its lease has expired. */
export function heardLeader(core: RaftCore, leaseMs: number): void {
  core.lastHeardMs = core.now;
  // The leader may be configured with a different lease than this server.
  const promiseMs = Math.max(core.timings.electionTimeoutMs, leaseMs / LEASE_SHARE);
  core.promiseUntilMs = Math.max(core.promiseUntilMs, core.now + promiseMs);
  setElectionDeadline(core, core.now + core.electionTimeoutMs);
}

/** Becomes a follower of `leader` (null: unknown). Adopting a newer term clears the vote. */
export function becomeFollower(core: RaftCore, term: number, leader: string | null): void {
  const wasTimed = core.role !== "leader";
  if (term > core.term) setTerm(core, term, null);
  endLeadership(core);
  core.role = "follower";
  core.votes = null;
  core.leader = leader;
  if (leader !== null) core.campaigns = 0;
  // A newer term alone does not postpone the next campaign. Only leader contact or a granted vote does.
  if (!wasTimed || leader !== null) restartElectionTimer(core);
}

/** Starts a pre-election, which tests for a majority without disrupting the group (thesis §9.6). */
export function becomePreCandidate(core: RaftCore): void {
  core.role = "pre-candidate";
  core.leader = null;
  core.votes = new VoteTally();
  core.votes.record(core.id, true);
  core.campaigns += 1;
  restartCampaignTimer(core);
}

/** Starts an election for the next term. The candidate's own vote counts once it is durable. */
export function becomeCandidate(core: RaftCore): void {
  setTerm(core, core.term + 1, core.id);
  core.role = "candidate";
  core.leader = null;
  core.votes = new VoteTally();
  restartCampaignTimer(core);
}

function setTerm(core: RaftCore, term: number, vote: string | null): void {
  core.term = term;
  core.vote = vote;
  core.persistence.markHardState();
}

function endLeadership(core: RaftCore): void {
  const lead = core.leadership;
  if (lead === null) return;
  core.leadership = null;
  const refs = [...(lead.reading?.refs ?? []), ...lead.waitingReads];
  if (refs.length > 0) core.emit({ type: "read-failed", refs, leader: null });
}
