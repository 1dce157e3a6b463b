// Linearizable reads without clocks (thesis §6.4). The leader records its commit index, then confirms its leadership
// with a heartbeat round that starts after the read arrived. Once that index is applied, the read sees every write
// acknowledged before it began. Reads that arrive during a round share the next one.
import type { RaftCore } from "./core.ts";
import type { Leadership } from "./leader-state.ts";
import type { Progress } from "./progress.ts";
import { beginRound } from "./sending.ts";

const ackedRoundOf = (progress: Progress): number => progress.ackedRound;

/** Handles the `read-index` input. Only a leader can answer it. */
export function onRead(core: RaftCore, ref: number): void {
  const lead = core.leadership;
  if (lead === null) return core.emit({ type: "read-failed", refs: [ref], leader: core.leader });
  lead.waitingReads.push(ref);
  beginReadRound(core, lead);
}

/** Starts a round for the waiting reads, unless one is in flight or the term's first entry is uncommitted. */
export function beginReadRound(core: RaftCore, lead: Leadership): void {
  if (lead.reading !== null || core.commitIndex < lead.termStart) return;
  const refs = lead.waitingReads;
  if (refs.length === 0) return;
  lead.waitingReads = [];
  const index = core.commitIndex;
  // A sole voter needs no answer, so it sends nothing.
  const round = core.isSoleVoter ? lead.rounds.begin(core.now) : beginRound(core, lead);
  lead.reading = { refs, round, index };
  confirmReads(core, lead);
}

/** Completes the current round's reads if a majority has acknowledged the round. */
export function confirmReads(core: RaftCore, lead: Leadership): void {
  const { reading } = lead;
  if (reading === null || lead.reached(core, lead.rounds.current, ackedRoundOf) < reading.round) return;
  lead.reading = null;
  core.emit({ type: "read-ready", refs: reading.refs, index: reading.index });
  beginReadRound(core, lead);
}
