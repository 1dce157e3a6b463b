// Linearizable reads without clocks (thesis §6.4). The leader records its commit index, then confirms its leadership
// with a heartbeat round that starts after the read arrived. Once that index is applied, the read sees every write
// acknowledged before it began. Reads that arrive early in a round share the next one.
import type { RaftCore } from "./core.ts";
import type { LeaderState } from "./leader-state.ts";
import type { Progress } from "./progress.ts";
import { beginRound } from "./sending.ts";

/** Near followers answer within this time. Reads do not wait longer than that for the round of far ones. */
const GATHER_MS = 5;

const ackedRoundOf = (progress: Progress): number => progress.ackedRound;

/** Handles the `read-index` input. Only a leader can answer it. */
export function onRead(core: RaftCore, ref: number): void {
  const lead = core.leadership;
  if (lead === null) return core.emit({ type: "read-failed", refs: [ref], leader: core.leader });
  lead.waitingReads.push(ref);
  beginReadRound(core, lead);
}

/**
 * Starts a round for the waiting reads, unless the term's first entry is uncommitted or a round has only just begun.
 * Returns whether it did.
 */
export function beginReadRound(core: RaftCore, lead: LeaderState): boolean {
  const newest = lead.readings.at(-1);
  const isGathering = newest !== undefined && core.now - lead.rounds.beganMs(newest.round) < GATHER_MS;
  if (isGathering || core.commitIndex < lead.termStart) return false;
  const refs = lead.waitingReads;
  if (refs.length === 0) return false;
  lead.waitingReads = [];
  const index = core.commitIndex;
  // A sole voter needs no answer, so it sends nothing.
  const round = core.isSoleVoter ? lead.rounds.begin(core.now) : beginRound(core, lead);
  lead.readings.push({ refs, round, index });
  confirmReads(core, lead);
  return !core.isSoleVoter;
}

/** Completes the reads of the rounds that a majority has acknowledged. */
export function confirmReads(core: RaftCore, lead: LeaderState): void {
  const { readings } = lead;
  if (readings.length === 0) return;
  const round = lead.reached(core, lead.rounds.current, ackedRoundOf);
  if (round < readings[0]!.round) return;
  while (readings.length > 0 && readings[0]!.round <= round) {
    const { refs, index } = readings.shift()!;
    core.emit({ type: "read-ready", refs, index });
  }
  beginReadRound(core, lead);
}
