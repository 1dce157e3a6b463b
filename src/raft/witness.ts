// A witness is a voter with a log but no state machine, so two servers and a witness form a group of three (DESIGN.md,
// "Witnesses"). Messages to it may be expensive or slow, and it leads only when no other server can.
//
// Three rules apply, and none changes what counts as a majority:
// - While the other voters form a quorum, the leader contacts a witness only often enough to keep it from lagging far.
// - Once it has been needed for a while, it gets few heartbeats, and promises its vote for longer instead. A server
//   that keeps asking for that vote in vain asks less often.
// - A witness campaigns when a candidate's log is behind its own, since it may have the only copy of committed entries.
//   It then hands over to the first server that catches up.
import type { RaftCore } from "./core.ts";
import { slackMs } from "./distance.ts";
import type { LeaderState } from "./leader-state.ts";
import { LEASE_SHARE } from "./options.ts";
import type { Progress } from "./progress.ts";

/** Witnesses are needed once the other voters are silent or lag for this fraction of the election timeout. */
const WAIT_DIVISOR = 4;
/** How often a witness that is not needed receives new entries. */
const BEHIND_MS = 1000;
/** How often it receives a heartbeat if there are no new entries. */
const IDLE_MS = 60_000;
/** Its reply may take this many election timeouts, since any call may have to open a connection and wake it. */
const REPLY_TIMEOUTS = 4;
/** Connecting and waking do not depend on the election timeout, so a long timeout must not prolong the wait. */
const REPLY_MS_MAX = 2000;
/** A witness that has been needed for this many election timeouts may rest between heartbeats. */
const REST_AFTER = 20;
/** It then rests for this many. The leader waits two more for its reply, and the witness's promise lasts three more. */
const REST = 6;
/** After this many requests for its vote without a reply, a witness is asked only in every fourth campaign. */
const ASKS_MAX = 20;
const ASK_EVERY = 4;
/** A non-voter is seldom needed, and there may be many. Only a request for its vote counts as a reply to it. */
const NON_VOTER_ASK_EVERY = 64;

// A peer that has not yet replied to this leader may be down.
const contactOf = ({ isWitness, hasAnswered, lastContactMs }: Progress): number =>
  isWitness || !hasAnswered ? -Infinity : lastContactMs;
const matchOf = ({ isWitness, state, match }: Progress): number => (isWitness || state === "lost" ? 0 : match);

/** Checks, at every heartbeat, whether a quorum without witnesses is replying and keeping up. */
export function updateWitnessNeed(core: RaftCore, lead: LeaderState): void {
  const waitMs = core.timings.electionTimeoutMs / WAIT_DIVISOR;
  const heldIndex = lead.reached(core, core.persistence.stableIndex, matchOf);
  if (heldIndex >= lead.awaited.index) lead.awaited = { index: core.log.lastIndex, sinceMs: core.now };
  const wasNeeded = lead.isWitnessNeeded;
  lead.isWitnessNeeded =
    core.now - lead.awaited.sinceMs >= waitMs || core.now - lead.reached(core, core.now, contactOf) >= waitMs;
  if (!wasNeeded || !lead.isWitnessNeeded) lead.witnessNeededMs = core.now;
  if (!lead.isWitnessNeeded) lead.restFromRound = Infinity;
  else if (core.now - lead.witnessNeededMs >= REST_AFTER * core.timings.electionTimeoutMs)
    lead.restFromRound = Math.min(lead.restFromRound, lead.rounds.current + 1);
}

/**
 * Whether this is a witness that has promised not to vote for several election timeouts, and so needs few heartbeats.
 * Neither leases nor reads rely on that promise. It only keeps a server that is cut off from the leader, but not from
 * the witness, from winning between two heartbeats.
 */
const isResting = (lead: LeaderState, { isWitness, ackedRound }: Progress): boolean =>
  isWitness && ackedRound >= lead.restFromRound;

/** The lease to announce to a peer, which determines its promise (election-timer.ts). */
export function leaseFor(core: RaftCore, lead: LeaderState, { id, isWitness }: Progress): number {
  const { timings } = core;
  const isLong = isWitness && lead.rounds.current >= lead.restFromRound;
  return isLong
    ? (REST + 3) * timings.electionTimeoutMs * LEASE_SHARE
    : timings.leaseMs + slackMs(core, id) * LEASE_SHARE;
}

/** How much longer than another peer this one may be silent before check-quorum gives it up. */
export const graceMs = (core: RaftCore, lead: LeaderState, progress: Progress): number =>
  isResting(lead, progress) ? (REST + 1) * core.timings.electionTimeoutMs : slackMs(core, progress.id);

/** Until when check-quorum waits for a witness. Its silence counts only while it is needed, and so is being called. */
export function witnessAwaitedUntilMs(core: RaftCore, lead: LeaderState, progress: Progress): number {
  if (!progress.isWitness) return -Infinity;
  const silentSinceMs = Math.max(progress.lastContactMs, lead.witnessNeededMs);
  const replyMs = Math.min(REPLY_TIMEOUTS * core.timings.electionTimeoutMs, REPLY_MS_MAX);
  return silentSinceMs + replyMs + slackMs(core, progress.id);
}

/** True if the heartbeat timer should pass over this peer. Entries and the rounds of reads still reach it at once. */
export function skipsHeartbeat(core: RaftCore, lead: LeaderState, progress: Progress): boolean {
  if (!isResting(lead, progress)) return false;
  const { unansweredSinceMs, match, spokeMs } = progress;
  const isAwaited = unansweredSinceMs !== null || match < core.log.lastIndex || lead.readings.length > 0;
  return core.now - spokeMs < (isAwaited ? 1 / 2 : REST) * core.timings.electionTimeoutMs;
}

/** Counts a campaign, and says whether it should ask the witnesses. */
export const asksWitnesses = (core: RaftCore): boolean =>
  ++core.witnessAsks <= ASKS_MAX || core.witnessAsks % (core.mayCampaign ? ASK_EVERY : NON_VOTER_ASK_EVERY) === 0;

/** True if messages to this witness should be held back for now. */
export function isWitnessPaused(core: RaftCore, lead: LeaderState, progress: Progress): boolean {
  const { match, state, hasAnswered, lastContactMs, spokeMs } = progress;
  if (lead.isWitnessNeeded || progress.leavingIndex !== 0) return false;
  // Finish a catch-up in progress as long as the witness replies.
  const isAnswering = hasAnswered && core.now - lastContactMs < core.timings.electionTimeoutMs;
  if (match < progress.owedIndex && isAnswering && state !== "lost") return false;
  return core.now - spokeMs < (match < core.log.lastIndex ? BEHIND_MS : IDLE_MS);
}
