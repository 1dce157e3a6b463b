// Advances the leader's commit index (thesis §3.6.2) and acts on the result.
import type { RaftCore } from "./core.ts";
import type { LeaderState } from "./leader-state.ts";
import type { Progress } from "./progress.ts";
import { beginReadRound } from "./read-index.ts";
import { sendEntries, sendHeartbeat } from "./sending.ts";
import { handOver } from "./leadership-transfer.ts";

// A server that lost its data holds nothing, whatever it acknowledged earlier.
const matchOf = (progress: Progress): number => (progress.state === "lost" ? 0 : progress.match);

/**
 * Commits the entries that are durable on a majority; the leader's disk counts like any other. Only entries of the
 * current term commit by counting, and earlier ones commit with them (Figure 8 of the Raft paper). The caller must then
 * notify the followers (`noticeCommit`), unless the leader has stepped down.
 */
export function advanceCommit(core: RaftCore, lead: LeaderState): void {
  const index = lead.reached(core, core.persistence.stableIndex, matchOf);
  if (index <= core.commitIndex || core.log.termAt(index) !== core.term) return;
  const isFirst = core.commitIndex < lead.termStart;
  lead.uncommittedBytes -= core.log.bytesBetween(core.commitIndex + 1, index);
  lead.committedMs = core.now;
  core.commitTo(index);
  if (core.members.index <= index) settleMembership(core, lead);
  if (isFirst && core.leadership === lead) beginReadRound(core, lead);
}

/** Once a configuration commits, notifies and drops removed servers. A removed leader steps down (§4.2.2). */
function settleMembership(core: RaftCore, lead: LeaderState): void {
  for (const progress of lead.progress.values()) {
    if (progress.leavingIndex === 0) continue;
    sendEntries(core, lead, progress);
    sendHeartbeat(core, lead, progress);
    lead.progress.delete(progress.id);
  }
  if (core.isVoter) return;
  // Announce the commit before handing over.
  for (const progress of lead.progress.values()) sendHeartbeat(core, lead, progress);
  handOver(core, lead);
}
