// Raft's boot options: defaults, validation, and reconciling the stored log with a snapshot.
import { OperationalError } from "../types/error.ts";
import { assert } from "../util/assert.ts";
import type { Entry, HardState, RaftLimits, RaftOptions, SnapshotPoint } from "./types.ts";

/** The longest lease, as a fraction of the election timeout. The rest is the margin for clock drift. */
export const LEASE_SHARE = 0.9;

/** Limits for a store of Consul's size. Timings have no default: each host gives its own. */
export const RAFT_DEFAULTS: { readonly limits: RaftLimits } = {
  limits: {
    maxEntriesPerMessage: 1024,
    maxBytesPerMessage: 1024 * 1024,
    maxInflight: 64,
    maxInflightBytes: 16 * 1024 * 1024,
    maxUncommittedBytes: 64 * 1024 * 1024,
    maxEntriesPerCommit: 256,
    trailingEntries: 10_240,
    trailingBytes: 64 * 1024 * 1024,
    sparedBytes: 256 * 1024 * 1024,
    releasedBytesMin: Infinity,
  },
};

/** The parts of the `LogStore.load` result that are needed here. */
interface StoredLog {
  hardState: HardState | null;
  base: { index: number; term: number };
  entries: readonly Entry[];
}

/**
 * Reconciles the stored log with the newest durable snapshot. A crash between the two writes of a snapshot install
 * leaves a log that does not match it. If `reset` is set, the host must first call `LogStore.reset` with `base`.
 * @throws OperationalError `storage-failed` if the log is missing, or there is a gap between snapshot and log.
 */
export function reconcileLog(
  stored: StoredLog,
  snapshot: SnapshotPoint | null,
): { base: { index: number; term: number }; entries: readonly Entry[]; reset: boolean } {
  const { base, entries } = stored;
  if ((snapshot?.index ?? 0) < base.index) {
    throw new OperationalError(
      "storage-failed",
      `the log begins after index ${base.index}, but the newest snapshot ends at ${snapshot?.index ?? 0}`,
    );
  }
  if (snapshot === null) return { base, entries, reset: false };
  const term = snapshot.index === base.index ? base.term : entries[snapshot.index - base.index - 1]?.term;
  if (term === snapshot.term) return { base, entries, reset: false };
  // The term is stored before an install begins. If it is missing, this server's vote is lost too.
  if ((stored.hardState?.term ?? 0) < snapshot.term) {
    throw new OperationalError(
      "storage-failed",
      `The Raft log is missing for the snapshot at index ${snapshot.index}. Nothing was changed on disk. Put the log back, or restore a backup. If there are other servers, create an empty file join-as-new in the data directory, and start again`,
    );
  }
  return { base: { index: snapshot.index, term: snapshot.term }, entries: [], reset: true };
}

/** @throws AssertionError if the options are inconsistent, which means a host bug or undetected disk damage. */
export function checkOptions(options: RaftOptions): void {
  const { id, base, entries, snapshot, hardState, applied, timings, limits } = options;
  assert(id !== "", "a server needs an id");
  assert(timings.heartbeatMs > 0, "heartbeatMs must be positive");
  assert(timings.electionTimeoutMs >= 2 * timings.heartbeatMs, "electionTimeoutMs must be at least two heartbeats");
  assert(timings.leaseMs >= 0, "leaseMs must not be negative");
  assert(
    timings.leaseMs <= LEASE_SHARE * timings.electionTimeoutMs,
    "leaseMs must leave a margin to the election timeout",
  );
  assert(timings.commitNotifyMs >= 0, "commitNotifyMs must not be negative");
  const least = Math.min(limits.maxEntriesPerMessage, limits.maxInflight, limits.maxEntriesPerCommit);
  assert(least >= 1, "limits must be positive");
  assert(limits.trailingEntries >= 0 && limits.trailingBytes >= 0, "trailing limits must not be negative");
  assert((base.index === 0) === (base.term === 0), "base index and term must both be zero or both be non-zero");

  let { index, term } = base;
  for (const entry of entries) {
    assert(entry.index === index + 1, `entry ${entry.index} follows entry ${index}`);
    assert(entry.term >= term && entry.term > 0, `term ${entry.term} at ${entry.index} follows term ${term}`);
    index = entry.index;
    term = entry.term;
  }
  assert((hardState?.term ?? 0) >= term, `the log has term ${term}, the hard state ${hardState?.term ?? 0}`);

  const snapshotIndex = snapshot?.index ?? 0;
  assert(snapshotIndex >= base.index, "the log begins after the snapshot: see reconcileLog");
  assert(snapshotIndex <= index, "the snapshot is beyond the log: see reconcileLog");
  assert(applied >= snapshotIndex && applied <= index, `applied ${applied} is outside ${snapshotIndex}..${index}`);
}
