// Sends entries and heartbeats to followers (thesis §3.5, §10.2.1), as fast as flow control allows. A heartbeat is an
// append without entries. Sending never waits for the leader's disk, but the leader counts towards an entry's quorum
// only once its own copy is durable.
import type { RaftCore } from "./core.ts";
import { isBeatNeedless } from "./distance.ts";
import type { LeaderState } from "./leader-state.ts";
import { areWhole } from "./log.ts";
import type { Progress } from "./progress.ts";
import type { AppendEntries, Entry, LogEntry } from "./types.ts";
import { isWitnessPaused, leaseFor, skipsHeartbeat } from "./witness.ts";

const NO_ENTRIES: readonly Entry[] = [];
/** A probe carries no entries if they are larger than this. */
const PROBE_BYTES_MAX = 16 * 1024;

/** Sends every follower the entries that it lacks. */
export function broadcast(core: RaftCore, lead: LeaderState): void {
  for (const progress of lead.progress.values()) sendEntries(core, lead, progress);
}

/** Sends the entries that the follower lacks, as far as its state allows. In `probe` the message may be empty. */
export function sendEntries(core: RaftCore, lead: LeaderState, progress: Progress): void {
  if (progress.isWitness && isWitnessPaused(core, lead, progress)) return;
  if (progress.state === "probe") {
    if (!progress.isPaused) sendAppend(core, lead, progress);
    return;
  }
  while (progress.state === "replicate" && progress.next <= core.log.lastIndex && !progress.isBlocked) {
    if (!sendAppend(core, lead, progress)) return;
  }
}

/** Sends entries that the host has read back, unless the follower has moved since, and goes on from there. */
export function sendReadEntries(
  core: RaftCore,
  lead: LeaderState,
  progress: Progress,
  entries: readonly Entry[],
): void {
  const { state, next, isBlocked } = progress;
  const prevTerm = core.log.termAt(next - 1);
  if (state === "replicate" && !isBlocked && entries[0]?.index === next && prevTerm !== null) {
    const bytes = core.log.bytesBetween(next, next + entries.length - 1);
    sendCounted(core, lead, progress, appendEntries(core, lead, next - 1, prevTerm, entries), bytes);
  }
  sendEntries(core, lead, progress);
}

/** Returns false if the follower must wait for a snapshot or a read. */
function sendAppend(core: RaftCore, lead: LeaderState, progress: Progress): boolean {
  const { next } = progress;
  const prevTerm = core.log.termAt(next - 1);
  if (prevTerm === null) {
    requestSnapshot(core, progress);
    return false;
  }
  const whole = appendMessage(core, lead, next, prevTerm);
  // The entries of a probe are often sent twice, because the reply to a heartbeat overtakes them.
  if (progress.state === "probe" && (whole === null || whole.bytes > PROBE_BYTES_MAX)) {
    sendCounted(core, lead, progress, appendEntries(core, lead, next - 1, prevTerm, NO_ENTRIES), 0);
  } else if (whole === null) {
    requestRead(core, progress);
    return false;
  } else sendCounted(core, lead, progress, whole.message, whole.bytes);
  return true;
}

/** Sends the message that starts at the follower's next entry, and counts it against the window. */
function sendCounted(
  core: RaftCore,
  lead: LeaderState,
  progress: Progress,
  message: AppendEntries,
  bytes: number,
): void {
  const last = message.prevIndex + message.entries.length;
  progress.sent(last, bytes, lead.rounds.current);
  progress.sentCommit = Math.max(progress.sentCommit, Math.min(core.commitIndex, last));
  if (message.entries.length > 0) lead.sentIndex = Math.max(lead.sentIndex, last);
  progress.spoken(core.now, core.log.lastIndex);
  send(core, lead, progress, message);
}

/** Announces a longer lease to a witness or a far follower where needed, so that it waits longer before it votes. */
function send(core: RaftCore, lead: LeaderState, progress: Progress, message: AppendEntries): void {
  const leaseMs = leaseFor(core, lead, progress);
  core.send(progress.id, leaseMs === message.leaseMs ? message : { ...message, leaseMs });
}

/** The entries for a message that starts at `next`. */
function entriesFrom({ log, limits }: RaftCore, next: number): LogEntry[] {
  if (next > log.lastIndex) return [];
  return log.outline(next, log.lastWithin(next, limits.maxEntriesPerMessage, limits.maxBytesPerMessage));
}

/**
 * Builds the message that starts at entry `next`, or returns null if it needs released entries. Followers at the same
 * position share one object.
 */
function appendMessage(
  core: RaftCore,
  lead: LeaderState,
  next: number,
  prevTerm: number,
): { message: AppendEntries; bytes: number } | null {
  const { log } = core;
  const last = lead.lastAppend;
  if (
    last !== null &&
    last.logEnd === log.lastIndex &&
    last.message.prevIndex === next - 1 &&
    last.message.commit === core.commitIndex &&
    last.message.round === lead.rounds.current
  ) {
    return last;
  }
  const entries = entriesFrom(core, next);
  if (!areWhole(entries)) return null;
  let bytes = 0;
  for (const entry of entries) bytes += entry.data.length;
  lead.lastAppend = {
    message: appendEntries(core, lead, next - 1, prevTerm, entries),
    bytes,
    logEnd: log.lastIndex,
  };
  return lead.lastAppend;
}

function appendEntries(
  core: RaftCore,
  lead: LeaderState,
  prevIndex: number,
  prevTerm: number,
  entries: readonly Entry[],
): AppendEntries {
  return {
    type: "append-entries",
    term: core.term,
    prevIndex,
    prevTerm,
    commit: core.commitIndex,
    round: lead.rounds.current,
    leaseMs: core.timings.leaseMs,
    entries,
  };
}

/** One read at a time, so that a follower's window bounds the memory. Its next reply retries a read that failed. */
function requestRead(core: RaftCore, progress: Progress): void {
  if (core.now < progress.readAfterMs) return;
  progress.readAfterMs = Infinity;
  core.emit({ type: "read-entries", peer: progress.id, entries: entriesFrom(core, progress.next) });
}

/** Requests a snapshot for a follower that needs compacted entries, if it has replied recently. */
function requestSnapshot(core: RaftCore, progress: Progress): void {
  const isAlive = progress.hasAnswered && core.now - progress.lastContactMs < core.timings.electionTimeoutMs;
  if (isAlive && core.now >= progress.snapshotAfterMs) {
    progress.becomeSnapshot(core.snapshotIndex);
    core.emit({ type: "send-snapshot", to: progress.id, term: core.term });
    return;
  }
  if (progress.state === "replicate") progress.becomeProbe(progress.next);
  // Retry at the next heartbeat. An immediate retry would cause a busy loop of probes and replies.
  progress.isPaused = true;
}

/**
 * Sends an append without entries. Its `prevIndex` is the follower's `match`, so it succeeds regardless of messages in
 * flight. In `probe`, `prevIndex` is the index being probed.
 */
export function sendHeartbeat(core: RaftCore, lead: LeaderState, progress: Progress): void {
  if (progress.isWitness && isWitnessPaused(core, lead, progress)) return;
  let prevIndex = progress.match;
  if (progress.state === "probe") {
    prevIndex = progress.next - 1;
    progress.isPaused = true;
  }
  let prevTerm = core.log.termAt(prevIndex);
  if (prevTerm === null) {
    prevIndex = 0;
    prevTerm = 0;
  }
  progress.sentCommit = Math.max(progress.sentCommit, Math.min(core.commitIndex, prevIndex));
  progress.beatMs = core.now;
  progress.spoken(core.now, core.log.lastIndex);
  send(core, lead, progress, appendEntries(core, lead, prevIndex, prevTerm, NO_ENTRIES));
}

/** Probes the follower when an acknowledgement is overdue. A refusal shows that the entries were lost. */
export function probeForLoss(core: RaftCore, lead: LeaderState, progress: Progress): void {
  const prevTerm = core.log.termAt(progress.next - 1);
  if (prevTerm === null) {
    // The entries have been compacted since they were sent.
    progress.becomeProbe(progress.match + 1);
    sendEntries(core, lead, progress);
    return;
  }
  progress.sentRound = lead.rounds.current;
  send(core, lead, progress, appendEntries(core, lead, progress.next - 1, prevTerm, NO_ENTRIES));
}

/**
 * Starts a round by sending every follower a heartbeat. Returns the round number.
 * @param isBeat whether only the timer wants this round
 */
export function beginRound(core: RaftCore, lead: LeaderState, isBeat: boolean = false): number {
  const round = lead.rounds.begin(core.now);
  for (const progress of lead.progress.values()) {
    if (isBeat && (skipsHeartbeat(core, lead, progress) || isBeatNeedless(core, progress))) continue;
    // Catch up a witness on the entries that were held back from it.
    if (progress.isWitness && progress.state === "replicate") sendEntries(core, lead, progress);
    sendHeartbeat(core, lead, progress);
  }
  return round;
}

/**
 * The time until the timer's next round. It is longer while all followers have answered the last one. Only far
 * followers and lost messages call for frequent rounds, to keep the lease.
 */
export function heartbeatIntervalMs({ timings }: RaftCore, lead: LeaderState): number {
  for (const { isWitness, ackedRound } of lead.progress.values())
    if (!isWitness && ackedRound < lead.rounds.current) return timings.heartbeatMs;
  return timings.relaxedHeartbeatMs ?? timings.heartbeatMs;
}

/** True if a commit notice would advance the follower's commit index. Witnesses apply nothing and need no notice. */
function needsNotice(core: RaftCore, { isWitness, state, match, sentCommit }: Progress): boolean {
  return state === "replicate" && !isWitness && Math.min(core.commitIndex, match) > sentCommit;
}

/**
 * Notifies followers of the commit index. After a lone write that happens at once, because their watchers may wait.
 * Otherwise it happens within `commitNotifyMs`, unless another message does so first.
 */
export function noticeCommit(core: RaftCore, lead: LeaderState): void {
  for (const progress of lead.progress.values()) {
    if (!needsNotice(core, progress)) continue;
    if (lead.isQuiet || core.timings.commitNotifyMs === 0) sendHeartbeat(core, lead, progress);
    else lead.notifyDeadlineMs = Math.min(lead.notifyDeadlineMs, core.now + core.timings.commitNotifyMs);
  }
}

/** Stops the timer if entries have carried the commit index. It would send a later commit's notice too early. */
export function cancelNotices(core: RaftCore, lead: LeaderState): void {
  for (const progress of lead.progress.values()) if (needsNotice(core, progress)) return;
  lead.notifyDeadlineMs = Infinity;
}

/** Sends the pending commit notices. */
export function sendNotices(core: RaftCore, lead: LeaderState): void {
  lead.notifyDeadlineMs = Infinity;
  for (const progress of lead.progress.values()) if (needsNotice(core, progress)) sendHeartbeat(core, lead, progress);
}
