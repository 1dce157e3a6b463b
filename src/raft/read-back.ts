// Saves memory by releasing the data of large entries once they are applied and durable. The host reads it back from
// the stored log for a follower that lacks them. Only committed entries are released, and they never change. So a read
// cannot be outdated by a truncation or a new term, and one that nobody needs any more is simply dropped.
import type { RaftCore } from "./core.ts";
import { sendReadEntries } from "./sending.ts";
import { dropUnreadable } from "./snapshot.ts";
import type { Entry } from "./types.ts";

/** Call this before a step delivers entries. The host may still look at those while it applies them. */
export function releaseApplied({ log, limits, deliveredIndex, persistence }: RaftCore): void {
  log.release(Math.min(deliveredIndex, persistence.stableIndex), limits.releasedBytesMin);
}

/** Sends the entries that the host has read. */
export function onEntriesRead(core: RaftCore, peer: string, entries: readonly Entry[]): void {
  const lead = core.leadership;
  const progress = lead?.progress.get(peer);
  if (lead === null || progress === undefined) return;
  progress.readAfterMs = -Infinity;
  sendReadEntries(core, lead, progress, entries);
}

/**
 * Handles a read that failed. The error may pass, so the read is repeated. It may also be damage, so the next snapshot
 * that covers the entry replaces it. The follower then gets that snapshot.
 */
export function onEntriesUnreadable(core: RaftCore, peer: string, index: number): void {
  const progress = core.leadership?.progress.get(peer);
  if (progress !== undefined) progress.readAfterMs = core.now + core.timings.electionTimeoutMs;
  core.unreadableIndex = Math.max(core.unreadableIndex, index);
  dropUnreadable(core);
}
