import assert from "node:assert/strict";
import { test } from "node:test";
import { RAFT_DEFAULTS, reconcileLog } from "../../src/raft/options.ts";
import { Raft } from "../../src/raft/raft.ts";
import type { RaftOptions, SnapshotPoint } from "../../src/raft/types.ts";
import { OperationalError } from "../../src/types/error.ts";
import { AssertionError } from "../../src/util/assert.ts";
import { configurationOf, diskOf } from "./group.ts";

const configuration = configurationOf(["a", "b", "c"]);
const { entries } = diskOf(configuration, [1, 1, 2, 2, 3]);
const hardState = { term: 3, vote: null };
const snapshotAt = (index: number, term: number): SnapshotPoint => ({
  index,
  term,
  configuration,
  configurationIndex: 1,
});

test("Raft keeps a stored log that matches the snapshot at start-up", () => {
  const stored = { base: { index: 0, term: 0 }, entries };
  for (const snapshot of [null, snapshotAt(2, 1), snapshotAt(5, 3)]) {
    assert.deepEqual(reconcileLog({ hardState, ...stored }, snapshot), { ...stored, reset: false });
  }
  const compacted = { base: { index: 2, term: 1 }, entries: entries.slice(2) };
  assert.deepEqual(reconcileLog({ hardState, ...compacted }, snapshotAt(2, 1)), { ...compacted, reset: false });
});

test("Raft resets a stored log that conflicts with the snapshot at start-up", () => {
  const stored = { base: { index: 0, term: 0 }, entries };
  for (const snapshot of [snapshotAt(9, 3), snapshotAt(4, 3)]) {
    const { index, term } = snapshot;
    assert.deepEqual(reconcileLog({ hardState, ...stored }, snapshot), {
      base: { index, term },
      entries: [],
      reset: true,
    });
  }
});

test("Raft: a gap between the snapshot and the log is an error", () => {
  const stored = { base: { index: 3, term: 2 }, entries: entries.slice(3) };
  const isRefused = (error: unknown): boolean => error instanceof OperationalError && error.code === "storage-failed";
  assert.throws(() => reconcileLog({ hardState, ...stored }, snapshotAt(2, 1)), isRefused);
  assert.throws(() => reconcileLog({ hardState, ...stored }, null), isRefused);
});

test("Raft: a snapshot without its Raft log is an error", () => {
  const stored = { hardState: null, base: { index: 0, term: 0 }, entries: [] };
  assert.throws(
    () => reconcileLog(stored, snapshotAt(4, 2)),
    (error) => error instanceof OperationalError && /^The Raft log is missing .+ data directory/.test(error.message),
  );
});

const good: RaftOptions = {
  id: "a",
  seed: 1,
  hardState,
  base: { index: 0, term: 0 },
  entries,
  snapshot: snapshotAt(2, 1),
  applied: 2,
  timings: { heartbeatMs: 100, electionTimeoutMs: 500, leaseMs: 350, commitNotifyMs: 10 },
  limits: RAFT_DEFAULTS.limits,
};

test("a new Raft instance starts from the state given in its options", () => {
  const raft = new Raft(good);
  assert.deepEqual([raft.term, raft.commitIndex, raft.lastIndex, raft.snapshotIndex], [3, 2, 5, 2]);
  assert.deepEqual(raft.configuration, configuration);
});

const { timings, limits } = good;
for (const [what, why, changed] of [
  ["an empty id", "a server needs an id", { id: "" }],
  ["no heartbeat", "heartbeatMs must be positive", { timings: { ...timings, heartbeatMs: 0 } }],
  [
    "an election timeout of one heartbeat",
    "at least two heartbeats",
    { timings: { ...timings, electionTimeoutMs: 150, leaseMs: 0 } },
  ],
  ["a negative lease", "leaseMs must not be negative", { timings: { ...timings, leaseMs: -1 } }],
  ["a lease without a margin", "must leave a margin", { timings: { ...timings, leaseMs: 460 } }],
  ["a negative commitNotifyMs", "commitNotifyMs must not", { timings: { ...timings, commitNotifyMs: -1 } }],
  ["a limit of 0 entries per message", "limits must be positive", { limits: { ...limits, maxEntriesPerMessage: 0 } }],
  ["a limit of 0 messages in flight", "limits must be positive", { limits: { ...limits, maxInflight: 0 } }],
  ["a limit of 0 entries per commit", "limits must be positive", { limits: { ...limits, maxEntriesPerCommit: 0 } }],
  ["a negative number of trailing entries", "trailing limits", { limits: { ...limits, trailingEntries: -1 } }],
  ["a negative number of trailing bytes", "trailing limits", { limits: { ...limits, trailingBytes: -1 } }],
  [
    "a base without a term",
    "must both be zero or both be non-zero",
    { base: { index: 1, term: 0 }, entries: entries.slice(1) },
  ],
  ["a gap in the log", "entry 3 follows entry 1", { entries: [entries[0]!, entries[2]!] }],
  ["a log that does not begin after its base", "entry 2 follows entry 0", { entries: entries.slice(1) }],
  [
    "decreasing terms",
    "term 2 at 3 follows term 3",
    { entries: [entries[0]!, { ...entries[1]!, term: 3 }, entries[2]!] },
  ],
  ["an entry without a term", "term 0 at 1", { entries: [{ ...entries[0]!, term: 0 }], snapshot: null, applied: 0 }],
  ["a hard state behind the log", "the hard state 2", { hardState: { term: 2, vote: null } }],
  ["a log without a hard state", "the hard state 0", { hardState: null }],
  [
    "a base beyond the snapshot",
    "begins after the snapshot",
    { base: { index: 3, term: 2 }, entries: entries.slice(3) },
  ],
  ["a snapshot beyond the log", "beyond the log", { snapshot: snapshotAt(6, 3), applied: 6 }],
  ["an applied index behind the snapshot", "applied 1 is outside", { applied: 1 }],
  ["an applied index beyond the log", "applied 6 is outside", { applied: 6 }],
  [
    "an unreadable configuration",
    "is unreadable",
    { entries: [{ ...entries[0]!, data: new Uint8Array([1]) }], snapshot: null, applied: 0 },
  ],
] as [string, string, Partial<RaftOptions>][]) {
  test(`Raft's constructor rejects ${what}`, () => {
    assert.throws(
      () => new Raft({ ...good, ...changed }),
      (error) => error instanceof AssertionError && error.message.includes(why),
    );
  });
}

test("a Raft instance must be started exactly once, before any other input", () => {
  const raft = new Raft(good);
  assert.deepEqual(raft.step(0, { type: "campaign" }), []);
  assert.equal(raft.dropped.unexpected, 1);
  assert.equal(raft.deadline, null);
  raft.step(0, { type: "start" });
  assert.throws(() => raft.step(0, { type: "start" }), AssertionError);
});
