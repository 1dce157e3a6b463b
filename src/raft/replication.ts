// The leader's side of log replication (thesis §3.5): handles proposals and followers' replies.
import { advanceCommit } from "./commit.ts";
import type { RaftCore } from "./core.ts";
import type { LeaderState } from "./leader-state.ts";
import type { Progress } from "./progress.ts";
import { confirmReads } from "./read-index.ts";
import { broadcast, cancelNotices, noticeCommit, probeForLoss, sendEntries } from "./sending.ts";
import { promptTransferTarget, transferFromWitness } from "./leadership-transfer.ts";
import type { AppendResponse, Proposal, RaftRejectReason } from "./types.ts";

/** The reason why this server cannot accept entries now, or null. */
export function refusal(core: RaftCore): RaftRejectReason | null {
  // A witness leads only briefly, to pass on its log.
  if (core.leadership === null || core.isWitness) return "not-leader";
  if (core.transfer !== null) return "transferring";
  if (core.persistence.isBlocked(core.now)) return "disk-full";
  return null;
}

/** Appends or rejects a batch as a whole. */
export function onPropose(core: RaftCore, proposals: readonly Proposal[]): void {
  if (proposals.length === 0) return;
  const refs = proposals.map((proposal) => proposal.ref);
  const lead = core.leadership;
  const reason = refusal(core) ?? overload(core, lead!, proposals);
  if (lead === null || reason !== null) {
    core.emit({ type: "rejected", refs, reason: reason ?? "not-leader", leader: core.leader });
    return;
  }
  const { log, term } = core;
  const first = log.lastIndex + 1;
  lead.isQuiet = core.commitIndex === log.lastIndex && core.now - lead.committedMs >= core.timings.commitNotifyMs;
  for (const { data } of proposals) {
    core.append({ index: log.lastIndex + 1, term, kind: "command", data });
    lead.uncommittedBytes += data.length;
  }
  core.emit({ type: "accepted", refs, index: first, term });
  broadcast(core, lead);
  cancelNotices(core, lead);
}

/**
 * Limits uncommitted data, which would otherwise exhaust memory while there is no quorum. A batch that exceeds the
 * limit on its own (a large transaction, if `limits` allow it) is not counted. Otherwise it would have to wait for an
 * empty backlog, which might never happen.
 */
function overload(core: RaftCore, lead: LeaderState, proposals: readonly Proposal[]): RaftRejectReason | null {
  const { maxUncommittedBytes } = core.limits;
  let bytes = 0;
  for (const { data } of proposals) bytes += data.length;
  const counted = bytes > maxUncommittedBytes ? 0 : bytes;
  return lead.uncommittedBytes + counted > maxUncommittedBytes ? "overloaded" : null;
}

/** Handles a follower's reply. The message has the current term. */
export function onAppendResponse(core: RaftCore, from: string, message: AppendResponse): void {
  const lead = core.leadership;
  const progress = lead?.progress.get(from);
  if (lead === null || progress === undefined) {
    core.drop(lead === null ? "stale" : "unknown-peer");
    return;
  }
  if (message.round > lead.rounds.current || (message.success && message.index > core.log.lastIndex)) {
    core.drop("malformed");
    return;
  }
  progress.answered(core.now);
  if (message.round > progress.ackedRound) {
    progress.ackedRound = message.round;
    progress.ackedRoundBeganMs = lead.rounds.beganMs(message.round);
  }
  if (hasLostData(core, progress, message)) onLostData(core, lead, progress, message);
  else if (message.success) onSuccess(core, lead, progress, message);
  else onRefusal(core, lead, progress, message);
  if (core.leadership === lead) confirmReads(core, lead);
}

function onSuccess(core: RaftCore, lead: LeaderState, progress: Progress, message: AppendResponse): void {
  const isMeeting = message.index >= progress.next - 1;
  const isNews = progress.acknowledge(message.index, lead.rounds.current);
  switch (progress.state) {
    case "probe":
      progress.isPaused = false;
      if (isNews || isMeeting) progress.becomeReplicate();
      break;
    case "snapshot":
      // The follower is back within the log's range, through the snapshot or otherwise.
      if (isNews && core.log.termAt(progress.match) !== null) progress.becomeReplicate();
      break;
    case "lost":
      // The peer may have been marked lost only because its log was empty. It has entries now, so it has joined.
      if (progress.match === 0) progress.becomeProbe(core.log.lastIndex + 1);
      else if (message.index >= progress.match) progress.becomeReplicate();
      break;
    default:
      if (progress.inflights.count > 0 && message.round > progress.sentRound) probeForLoss(core, lead, progress);
  }
  if (isNews) advanceCommit(core, lead);
  if (core.leadership !== lead) return;
  sendEntries(core, lead, progress);
  if (isNews) noticeCommit(core, lead);
  if (isNews && core.transfer?.target === progress.id) promptTransferTarget(core, lead);
  if (core.isWitness) transferFromWitness(core, lead, progress);
}

function onRefusal(core: RaftCore, lead: LeaderState, progress: Progress, message: AppendResponse): void {
  const isCurrent =
    (progress.state === "probe" && message.index === progress.next - 1) ||
    (progress.state === "replicate" && message.index > progress.match && message.index < progress.next);
  if (!isCurrent) {
    core.drop("stale");
    return;
  }
  const hint = core.log.lastNotAbove(message.hintIndex, message.hintTerm);
  progress.becomeProbe(Math.max(progress.match + 1, Math.min(message.index, hint + 1)));
  sendEntries(core, lead, progress);
}

/**
 * True if the reply proves that the follower lost data. Either its log ends before an index that it acknowledged in an
 * earlier round, or it is a voter with an empty log. No server becomes a voter with an empty log.
 */
function hasLostData(core: RaftCore, progress: Progress, { round, lastIndex }: AppendResponse): boolean {
  if (progress.match > 0) return round > progress.matchRound && lastIndex < progress.match;
  return lastIndex === 0 && (core.members.voters.includes(progress.id) || progress.state === "lost");
}

function onLostData(core: RaftCore, lead: LeaderState, progress: Progress, message: AppendResponse): void {
  // If this voter got the log back, it would vote again with no record of its earlier votes and acknowledgements. A
  // committed entry could then be lost. So the voter stays `lost` until it is removed and rejoins with a new id.
  if (progress.state === "lost") return;
  if (core.members.voters.includes(progress.id) || progress.leavingIndex !== 0) {
    progress.becomeLost();
    core.emit({ type: "peer-lost-data", peer: progress.id });
    return;
  }
  // A non-voter counts towards no quorum, so it can start over.
  progress.match = 0;
  progress.becomeProbe(core.log.lastNotAbove(message.hintIndex, message.hintTerm) + 1);
  sendEntries(core, lead, progress);
}

/** Falls back to probing after a likely message loss, since the follower would refuse later messages. */
export function onUnreachable(core: RaftCore, peer: string): void {
  const progress = core.leadership?.progress.get(peer);
  if (progress?.state !== "replicate") return;
  progress.becomeProbe(progress.match + 1);
  progress.isPaused = true;
}
