// Linearizable reads without clocks (thesis §6.4). The leader records its commit index, then confirms its leadership
// with a heartbeat round that starts after the read arrived. Once that index is applied, the read sees every write
// acknowledged before it began. Reads that arrive during a round share the next one.
import type { RaftCore } from "./core.ts";
import type { Leadership } from "./leadership.ts";
import type { Progress } from "./progress.ts";
import { beginRound } from "./sending.ts";
import type { ReadIndex, ReadIndexResponse } from "./types.ts";

const ackedRoundOf = (progress: Progress): number => progress.ackedRound;

/** Handles the `read-index` input, in any role. */
export function onRead(core: RaftCore, ref: number): void {
  const lead = core.leadership;
  if (lead !== null) {
    lead.waitingReads.refs.push(ref);
    beginReadRound(core, lead);
  } else if (core.leader === null) {
    core.emit({ type: "read-failed", refs: [ref], leader: null });
  } else {
    core.forwarded.waiting.push(ref);
    forwardReads(core);
  }
}

/** Starts a round for the waiting reads, unless one is in flight or the term's first entry is uncommitted. */
export function beginReadRound(core: RaftCore, lead: Leadership): void {
  if (lead.reading !== null || core.commitIndex < lead.termStart) return;
  const batch = lead.waitingReads;
  if (batch.refs.length === 0 && batch.remote.length === 0) return;
  lead.waitingReads = { refs: [], remote: [] };
  const index = core.commitIndex;
  // A sole voter needs no answer, so it sends nothing.
  const round = core.isSoleVoter ? lead.rounds.begin(core.now) : beginRound(core, lead);
  lead.reading = { batch, round, index };
  confirmReads(core, lead);
}

/** Completes the current round's reads if a majority has acknowledged the round. */
export function confirmReads(core: RaftCore, lead: Leadership): void {
  const { reading } = lead;
  if (reading === null || lead.reached(core, lead.rounds.current, ackedRoundOf) < reading.round) return;
  lead.reading = null;
  const { batch, index } = reading;
  if (batch.refs.length > 0) core.emit({ type: "read-ready", refs: batch.refs, index });
  for (const { from, context } of batch.remote) {
    core.send(from, { type: "read-index-response", term: core.term, context, index });
  }
  beginReadRound(core, lead);
}

/** Handles a follower's request. The message has the current term. */
export function onReadIndex(core: RaftCore, from: string, message: ReadIndex): void {
  const lead = core.leadership;
  if (lead === null) {
    core.reply(from, { type: "read-index-response", term: core.term, context: message.context, index: null });
    return;
  }
  lead.waitingReads.remote.push({ from, context: message.context });
  beginReadRound(core, lead);
}

/** Handles the leader's reply. The message has the current term. */
export function onReadIndexResponse(core: RaftCore, from: string, message: ReadIndexResponse): void {
  const { forwarded } = core;
  if (from !== core.leader || message.context !== forwarded.context) {
    core.drop("stale");
    return;
  }
  const refs = forwarded.end();
  if (message.index === null) core.emit({ type: "read-failed", refs, leader: core.leader });
  else core.emit({ type: "read-ready", refs, index: message.index });
  forwardReads(core);
}

/** Fails the attempt after a timeout. The host may retry, which uses a new context. */
export function onForwardTimeout(core: RaftCore): void {
  const refs = core.forwarded.end();
  core.emit({ type: "read-failed", refs, leader: core.leader });
  forwardReads(core);
}

function forwardReads(core: RaftCore): void {
  const { forwarded, leader } = core;
  if (leader === null || forwarded.context !== 0 || forwarded.waiting.length === 0) return;
  const context = forwarded.begin(core.now + core.timings.electionTimeoutMs);
  core.reply(leader, { type: "read-index", term: core.term, context });
}
