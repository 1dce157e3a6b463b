// Leadership transfer (thesis §3.10). The leader stops accepting proposals, catches the target up and tells it to
// campaign. The transfer succeeds when a leader of a later term appears, and fails after one election timeout.
import { isWitness } from "./configuration.ts";
import type { RaftCore } from "./core.ts";
import { votersSlackMs } from "./distance.ts";
import type { LeaderState } from "./leader-state.ts";
import type { Progress } from "./progress.ts";
import { becomeFollower } from "./role.ts";
import { sendEntries } from "./sending.ts";
import type { RaftRejectReason } from "./types.ts";

/** Handles the `transfer` input. */
export function onTransfer(core: RaftCore, ref: number, to: string | null): void {
  const lead = core.leadership;
  const reject = (reason: RaftRejectReason): void => {
    core.emit({ type: "rejected", refs: [ref], reason, leader: core.leader });
  };
  if (lead === null) return reject("not-leader");
  if (core.transfer !== null) return reject("transferring");
  const target = to ?? bestSuccessor(core, lead)?.id;
  const isFit = target !== undefined && target !== core.id && core.members.voters.includes(target);
  if (!isFit || isWitness(core.configuration, target)) return reject("invalid");
  const deadlineMs = core.now + core.timings.electionTimeoutMs + 2 * votersSlackMs(core);
  core.transfer = { ref, target, term: core.term, deadlineMs };
  sendEntries(core, lead, lead.progress.get(target)!);
  promptTransferTarget(core, lead);
}

/** The voter that can take over soonest. Undefined if none has replied recently. */
function bestSuccessor(core: RaftCore, lead: LeaderState): Progress | undefined {
  let best: Progress | undefined;
  for (const progress of lead.progress.values()) {
    if (!core.members.voters.includes(progress.id) || progress.isWitness || progress.state === "lost") continue;
    if (!progress.hasAnswered || core.now - progress.lastContactMs >= core.timings.electionTimeoutMs) continue;
    // Among equals, one that has just stalled is the one that was heard longer ago.
    if (best === undefined || (progress.match - best.match || progress.lastContactMs - best.lastContactMs) > 0)
      best = progress;
  }
  return best;
}

/** Tells the transfer target to campaign once it has the whole log. Repeated at every heartbeat. */
export function promptTransferTarget(core: RaftCore, lead: LeaderState): void {
  const { transfer } = core;
  if (transfer === null) return;
  const progress = lead.progress.get(transfer.target);
  if (progress !== undefined && progress.match === core.log.lastIndex) sendTimeoutNow(core, lead, progress.id);
}

function sendTimeoutNow(core: RaftCore, lead: LeaderState, to: string): void {
  lead.isLeaseRevoked = true;
  core.send(to, { type: "timeout-now", term: core.term });
}

/** Hands a witness's leadership to the first voter with the whole log. Repeated on every reply, in case of loss. */
export function transferFromWitness(core: RaftCore, lead: LeaderState, progress: Progress): void {
  const isFit = core.members.voters.includes(progress.id) && !progress.isWitness;
  if (isFit && progress.match === core.log.lastIndex) sendTimeoutNow(core, lead, progress.id);
}

/** Steps down voluntarily. If a voter has the whole log, tells it to take over. */
export function handOver(core: RaftCore, lead: LeaderState): void {
  const successor = bestSuccessor(core, lead);
  if (successor !== undefined && successor.match === core.log.lastIndex) sendTimeoutNow(core, lead, successor.id);
  becomeFollower(core, core.term, null);
}

/** Reports the transfer's outcome once it is known. Called at the end of every step. */
export function settleTransfer(core: RaftCore): void {
  const { transfer } = core;
  if (transfer === null) return;
  if (core.term > transfer.term && core.leader !== null && core.leader !== core.id) {
    core.transfer = null;
    core.emit({ type: "transfer-done", ref: transfer.ref, leader: core.leader });
  } else if (core.now >= transfer.deadlineMs || (core.leader === core.id && core.term > transfer.term)) {
    core.transfer = null;
    core.emit({ type: "transfer-failed", ref: transfer.ref });
  }
}
