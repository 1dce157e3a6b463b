// Snapshots (thesis chapter 5). The host takes, sends, receives and restores them. The machine sees only their log
// positions, never their bytes.
import { assert } from "../util/assert.ts";
import type { RaftCore } from "./core.ts";
import { heardLeader } from "./election-timer.ts";
import type { Progress } from "./progress.ts";
import { becomeFollower } from "./role.ts";
import type { SnapshotPoint } from "./types.ts";

/** How much log may be retained for a follower that is receiving an older snapshot, in units of `trailingEntries`. */
const RETAINED_MAX = 4;
/**
 * For how many election timeouts such a follower may be silent before the log stops waiting for it. Its replies wait
 * behind the snapshot, on the link and the disk.
 */
const SILENCE = 20;

/** Compacts the log below a durable local snapshot, except for the trailing entries. */
export function onSnapshotTaken(core: RaftCore, snapshot: SnapshotPoint): void {
  assert(snapshot.index <= core.deliveredIndex, `snapshot ${snapshot.index} is beyond what was delivered`);
  if (snapshot.index <= core.snapshotIndex) return;
  const { log, limits, snapshotIndex: previous } = core;
  core.snapshotIndex = snapshot.index;
  dropUnreadable(core);
  // Entries that are not yet durable may have to be written again.
  let index = Math.min(snapshot.index, core.persistence.stableIndex);
  if (index <= log.baseIndex) return;
  index = log.trailing(index, limits.trailingEntries, limits.trailingBytes);
  // The log since the previous snapshot has just been kept, however large. So only older bytes are counted.
  index = spareFollowers(core, index, log.trailing(previous, Infinity, limits.sparedBytes));
  compact(core, index);
}

/** Keeps no trailing entries if the newest snapshot covers one that cannot be read. */
export function dropUnreadable(core: RaftCore): void {
  const { unreadableIndex, snapshotIndex } = core;
  if (unreadableIndex > core.log.baseIndex && unreadableIndex <= snapshotIndex)
    compact(core, Math.min(snapshotIndex, core.persistence.stableIndex));
}

function compact(core: RaftCore, index: number): void {
  const { log } = core;
  if (index <= log.baseIndex) return;
  const term = log.termAt(index)!;
  log.compact(index);
  core.members.compact(core.snapshotIndex);
  core.emit({ type: "compact", index, term });
}

/**
 * Lowers the index up to which the log is compacted. A follower needs the entries after its snapshot until it has
 * caught up, or it would need snapshot after snapshot. One that does not gain on the log is given up. No
 * follower holds the log below `lowest`.
 */
function spareFollowers(core: RaftCore, wanted: number, lowest: number): number {
  let index = wanted;
  for (const progress of core.leadership?.progress.values() ?? []) {
    const needed = neededAfter(progress);
    if (progress.state !== "snapshot") {
      const spared = wanted - needed;
      progress.sparedEntries = spared < progress.sparedEntries ? spared : 0;
      if (progress.sparedEntries <= 0 || needed < core.log.baseIndex) continue;
    }
    if (core.now - progress.lastContactMs >= SILENCE * core.timings.electionTimeoutMs) continue;
    if (core.snapshotIndex - needed > RETAINED_MAX * core.limits.trailingEntries) continue;
    index = Math.min(index, Math.max(needed, lowest));
  }
  return index;
}

/** Where the entries that a follower lacks begin. After a transfer it is probed there, until its own reply arrives. */
function neededAfter({ state, snapshotIndex, next, match }: Progress): number {
  if (state === "snapshot") return snapshotIndex;
  return state === "probe" ? next - 1 : match;
}

/**
 * Handles a snapshot from a peer. Its content is committed, so it is useful even if the sender is no longer the leader.
 * It replaces the whole log, unless the log already contains its last entry.
 */
export function onSnapshotReceived(core: RaftCore, from: string, term: number, snapshot: SnapshotPoint): void {
  if (term > core.term || (term === core.term && core.leader === null && core.role !== "leader")) {
    becomeFollower(core, term, from);
  }
  if (term === core.term && core.leader === from) heardLeader(core, 0);
  const { index } = snapshot;
  const isUsable = core.role !== "leader" && !core.persistence.isBlocked(core.now);
  if (isUsable && index > core.commitIndex && core.log.termAt(index) === snapshot.term) core.commitTo(index);
  if (!isUsable || index <= core.commitIndex) {
    core.emit({ type: "snapshot-refused", index });
    confirm(core, from, Math.min(core.commitIndex, core.persistence.stableIndex));
    return;
  }
  // Abandon any campaign, since it was based on the log being replaced.
  if (core.role !== "follower") becomeFollower(core, core.term, core.leader);
  if (core.log.lastIndex > core.commitIndex)
    core.emit({ type: "truncated", fromIndex: core.commitIndex + 1, lost: false });
  core.log.reset(index, snapshot.term);
  core.members.reset({ configuration: snapshot.configuration, index: snapshot.configurationIndex });
  core.persistence.markInstall(snapshot);
  core.snapshotIndex = index;
  core.commitIndex = index;
  core.deliveredIndex = index;
  core.emitConfiguration();
  confirm(core, from, index);
}

/** Acknowledges `index` once it is durable. The round is 0 because this is not a reply to a heartbeat. */
function confirm(core: RaftCore, to: string, index: number): void {
  core.sendAfter(to, {
    type: "append-response",
    term: core.term,
    round: 0,
    success: true,
    index,
    hintIndex: 0,
    hintTerm: 0,
    lastIndex: core.log.lastIndex,
  });
}

/** Resumes replication after a snapshot transfer. Only the follower's own reply advances `match`. */
export function onSnapshotSent(core: RaftCore, peer: string, index: number, ok: boolean): void {
  const progress = core.leadership?.progress.get(peer);
  if (progress?.state !== "snapshot") return;
  progress.becomeProbe(ok ? Math.max(progress.match, Math.min(index, core.log.lastIndex)) + 1 : progress.match + 1);
  // Wait for the follower's reply or the next heartbeat.
  progress.isPaused = true;
  if (!ok) progress.snapshotAfterMs = core.now + core.timings.electionTimeoutMs;
}
