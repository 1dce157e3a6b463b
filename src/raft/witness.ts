// A witness is a voter with a log but no state machine, so two servers and a witness form a group of three (DESIGN.md,
// "Witnesses"). Messages to it may be expensive or slow, and it leads only when no other server can.
//
// Two rules apply, and neither changes what counts as a majority:
// - While the other voters form a quorum, the leader contacts a witness only often enough to keep it from lagging far.
// - A witness campaigns when a candidate's log is behind its own, since it may have the only copy of committed entries.
//   It then hands over to the first server that catches up.
import type { RaftCore } from "./core.ts";
import type { Leadership } from "./leader-state.ts";
import type { Progress } from "./progress.ts";

/** Witnesses are needed once the other voters are silent or lag for this fraction of the election timeout. */
const PATIENCE_DIVISOR = 4;
/** How often a witness that is not needed receives new entries. */
const BEHIND_MS = 1000;
/** How often it receives a heartbeat if there are no new entries. */
const IDLE_MS = 60_000;

// A peer that has not yet replied to this leader may be down.
const contactOf = ({ isWitness, hasAnswered, lastContactMs }: Progress): number =>
  isWitness || !hasAnswered ? -Infinity : lastContactMs;
const matchOf = ({ isWitness, state, match }: Progress): number => (isWitness || state === "lost" ? 0 : match);

/** Checks, at every heartbeat, whether a quorum without witnesses is replying and keeping up. */
export function lookWhetherNeeded(core: RaftCore, lead: Leadership): void {
  const patienceMs = core.timings.electionTimeoutMs / PATIENCE_DIVISOR;
  const heldIndex = lead.reached(core, core.persistence.stableIndex, matchOf);
  if (heldIndex >= lead.awaited.index) lead.awaited = { index: core.log.lastIndex, sinceMs: core.now };
  lead.isWitnessNeeded =
    core.now - lead.awaited.sinceMs >= patienceMs || core.now - lead.reached(core, core.now, contactOf) >= patienceMs;
}

/** True if messages to this witness should be held back for now. */
export function isLeftInPeace(core: RaftCore, lead: Leadership, progress: Progress): boolean {
  const { match, state, hasAnswered, lastContactMs, spokeMs } = progress;
  if (lead.isWitnessNeeded || progress.leavingIndex !== 0) return false;
  // Finish a catch-up in progress as long as the witness replies.
  const isAnswering = hasAnswered && core.now - lastContactMs < core.timings.electionTimeoutMs;
  if (match < progress.owedIndex && isAnswering && state !== "lost") return false;
  return core.now - spokeMs < (match < core.log.lastIndex ? BEHIND_MS : IDLE_MS);
}
