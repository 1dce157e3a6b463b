// The follower's side of log replication (thesis §3.5).
import { decodeConfiguration } from "./configuration.ts";
import type { RaftCore } from "./core.ts";
import { heardLeader } from "./election-timer.ts";
import { becomeFollower } from "./role.ts";
import type { AppendEntries, Configuration } from "./types.ts";

/** Handles entries or a heartbeat from a leader. */
export function onAppendEntries(core: RaftCore, from: string, message: AppendEntries): void {
  if (message.term < core.term) {
    // Reply, so that the stale leader steps down and adopts the newer term. This server cannot lower its own term.
    refuse(core, from, message);
    return;
  }
  if (message.term === core.term && core.leader !== null && core.leader !== from) {
    core.drop("conflict");
    return;
  }
  if (message.term > core.term || core.leader !== from) becomeFollower(core, message.term, from);
  heardLeader(core, message.leaseMs);
  core.leaderCommit = message.commit;

  const { log } = core;
  const { prevIndex, prevTerm, entries } = message;
  // With a full disk, drop the entries as if the network had lost them.
  if (entries.length > 0 && core.persistence.isBlocked(core.now)) return;
  // Entries below the base are committed, so they match any leader's log.
  const ownPrevTerm = prevIndex < log.baseIndex ? prevTerm : log.termAt(prevIndex);
  if (ownPrevTerm !== prevTerm) {
    if (prevIndex <= core.commitIndex) core.drop("conflict");
    else refuse(core, from, message);
    return;
  }
  if (!adopt(core, message)) return;

  const last = prevIndex + entries.length;
  const commit = Math.min(message.commit, last);
  if (commit > core.commitIndex) core.commitTo(commit);
  confirm(core, from, message, Math.max(last, core.commitIndex));
}

/** Appends the entries that the log lacks. Returns false, with nothing changed, if the message is dropped. */
function adopt(core: RaftCore, message: AppendEntries): boolean {
  const { log } = core;
  const { entries } = message;
  let known = 0;
  while (known < entries.length) {
    const { index, term } = entries[known]!;
    if (index > log.baseIndex && log.termAt(index) !== term) break;
    known += 1;
  }
  const first = entries[known];
  if (first === undefined) return true;
  if (first.index <= core.commitIndex) {
    core.drop("conflict");
    return false;
  }
  const configurations = new Map<number, Configuration>();
  for (let i = known; i < entries.length; i += 1) {
    const entry = entries[i]!;
    if (entry.kind !== "config") continue;
    const configuration = decodeConfiguration(entry.data);
    if (configuration === null) {
      core.drop("malformed");
      return false;
    }
    configurations.set(entry.index, configuration);
  }
  if (first.term < (log.termAt(first.index - 1) ?? 0)) {
    core.drop("malformed");
    return false;
  }
  if (first.index <= log.lastIndex) core.truncate(first.index, false);
  for (let i = known; i < entries.length; i += 1) core.append(entries[i]!);
  for (const [index, configuration] of configurations) core.members.append(configuration, index);
  if (configurations.size > 0) core.emitConfiguration();
  return true;
}

/** Acknowledges the log up to `index`, but never before it is durable. */
function confirm(core: RaftCore, to: string, message: AppendEntries, index: number): void {
  const { stableIndex } = core.persistence;
  const isHeartbeat = message.entries.length === 0;
  const response = {
    type: "append-response",
    term: core.term,
    round: message.round,
    success: true,
    // Reply to a heartbeat immediately, even if the disk is slow.
    index: isHeartbeat ? Math.min(index, stableIndex) : index,
    hintIndex: 0,
    hintTerm: 0,
    lastIndex: core.log.lastIndex,
  } as const;
  if (isHeartbeat || index <= stableIndex) core.reply(to, response);
  else core.sendAfter(to, response);
}

function refuse(core: RaftCore, to: string, message: AppendEntries): void {
  // The hint is the last index at which the two logs can still agree. Terms never decrease along a log, so the leader
  // has no term above `prevTerm` up to `prevIndex`, and none of our entries with a higher term can match. So it is safe
  // to skip them all. The leader applies the same rule to its own log with `hintTerm`, and probes there.
  const hintIndex = core.log.lastNotAbove(message.prevIndex, message.prevTerm);
  core.reply(to, {
    type: "append-response",
    term: core.term,
    round: message.round,
    success: false,
    index: message.prevIndex,
    hintIndex,
    hintTerm: core.log.termAt(hintIndex) ?? 0,
    lastIndex: core.log.lastIndex,
  });
}
