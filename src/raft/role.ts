// Role changes that depend only on local state.
import type { RaftCore } from "./core.ts";
import { restartCampaignTimer, restartElectionTimer } from "./election-timer.ts";
import { VoteTally } from "./quorum.ts";

/** Becomes a follower of `leader` (null: unknown). Adopting a newer term clears the vote. */
export function becomeFollower(core: RaftCore, term: number, leader: string | null): void {
  const wasTimed = core.role !== "leader";
  if (term > core.term) setTerm(core, term, null);
  endLeadership(core);
  core.role = "follower";
  core.votes = null;
  core.leader = leader;
  core.silences.clear();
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
  // Its store was current until now. Otherwise one that has always led would seem too stale for any read.
  core.lastHeardMs = core.now;
  const refs = [...lead.readings.flatMap((reading) => reading.refs), ...lead.waitingReads];
  if (refs.length > 0) core.emit({ type: "read-failed", refs, leader: null });
}
