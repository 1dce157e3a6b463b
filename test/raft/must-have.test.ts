// Safeguards whose absence has caused real failures in consensus systems. These tests check each on one machine. The
// multi-server scenarios are transcripts in testdata/.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { RaftEffect } from "../../src/raft/types.ts";
import { configurationOf, Group } from "./group.ts";
import { append, commands, committed, Machine, ok, only, sent } from "./machine.ts";

const voteFor = (term: number, transfer = false) =>
  ({ type: "request-vote", term, preVote: false, transfer, lastIndex: 99, lastTerm: term - 1 }) as const;

test("Raft durability (etcd #14370): a sole voter commits only entries that are on its disk", () => {
  const machine = new Machine({ configuration: configurationOf(["a"]) });
  machine.writes = false;
  assert.deepEqual(committed(machine.propose("x")), []);
  assert.equal(machine.raft.role, "leader");
  assert.deepEqual(committed(machine.write()), [3]);
});

test("Raft durability: a sole voter sends nothing to non-voters until its term is on disk", () => {
  const group = new Group();
  const member = group.add("a");
  member.step({ type: "bootstrap", configuration: configurationOf(["a"], ["b"]) });
  assert.deepEqual([member.raft.role, member.raft.term, group.wires.length], ["candidate", 2, 0]);
  group.add("b");
  group.settle();
  assert.deepEqual([member.raft.role, group.member("b").applied], ["leader", 2]);
});

test("Raft durability: a candidate's own vote counts only once that vote is on disk", () => {
  const machine = new Machine({ configuration: configurationOf(["a"], ["b"]), timings: { electionTimeoutMs: 60 } });
  const { raft } = machine;
  machine.writes = false;
  machine.from("x", ok(0, { term: 5 }));
  machine.after(100, { type: "campaign" });
  const [earlier, vote] = machine.pending;
  assert.deepEqual([raft.role, raft.term, vote?.type === "persist" && vote.hardState?.term], ["candidate", 6, 6]);
  machine.step({ type: "persisted", token: earlier!.token });
  assert.equal(raft.role, "candidate");
  machine.step({ type: "persisted", token: vote!.token });
  assert.equal(raft.role, "leader");
});

test("Raft durability: a server persists its vote even if the term does not change", () => {
  const machine = new Machine({ hardState: { term: 2, vote: null } });
  machine.now += 100;
  const effects = machine.from("b", voteFor(2));
  assert.deepEqual(only(effects, "persist")[0]?.hardState, { term: 2, vote: "b" });
});

test("Raft: a sole voter whose disk fills keeps the entries already sent, and is re-elected", () => {
  const machine = new Machine({ configuration: configurationOf(["a"], ["b"]) });
  const { raft } = machine;
  machine.from("b", ok(2, { term: raft.term }));
  machine.writes = false;
  const { term } = raft;
  assert.equal(sent(machine.propose("x"), "b").length, 1);
  const effects = machine.step({ type: "persist-refused", token: machine.pending[0]!.token });
  assert.deepEqual(only(effects, "truncated"), []);
  assert.deepEqual([raft.role, raft.lastIndex], ["follower", 3]);
  machine.writes = true;
  machine.after(100);
  machine.after(100);
  assert.deepEqual([raft.role, raft.term > term, raft.termAt(3)], ["leader", true, term]);
});

test("hashicorp/raft #695: an acknowledgement carries the term in which the entries were accepted", () => {
  const machine = new Machine({ configuration: configurationOf(["a", "b", "c", "d", "e"]) });
  machine.writes = false;
  machine.from("b", append({ term: 2, entries: commands(2, 2) }));
  machine.from("c", append({ term: 3, prevIndex: 1, prevTerm: 1, entries: commands(2, 3), round: 4 }));
  const first = sent(machine.write());
  const second = sent(machine.write());
  assert.deepEqual(
    [...first, ...second].map((message) => message.type === "append-response" && [message.term, message.index]),
    [
      [2, 2],
      [3, 2],
    ],
  );
  assert.equal(machine.raft.termAt(2), 3);
  // The first write's entries have been truncated, so they do not count as stable.
  assert.equal(machine.raft.stableIndex, 2);
});

test("a Raft follower with a live leader ignores a candidate's vote request and term", () => {
  const machine = new Machine();
  machine.from("b", append({}));
  machine.now += 49;
  assert.deepEqual(machine.from("c", voteFor(9)), []);
  assert.deepEqual([machine.raft.term, machine.raft.dropped["leader-alive"]], [2, 1]);
  machine.now += 1;
  assert.equal(sent(machine.from("c", voteFor(9))).length, 1);
});

test("a Raft leader ignores candidates only while a majority responds to its heartbeats", () => {
  const machine = new Machine();
  machine.lead("b");
  machine.from("b", ok(2));
  machine.from("c", voteFor(9));
  assert.equal(machine.raft.role, "leader");
  machine.now += 50;
  machine.from("c", voteFor(9));
  assert.deepEqual([machine.raft.role, machine.raft.term], ["follower", 9]);
});

test("a Raft follower with a live leader still answers a leadership transfer's vote request", () => {
  const machine = new Machine();
  machine.from("b", append({}));
  assert.equal(sent(machine.from("c", voteFor(3, true))).length, 1);
  assert.equal(machine.raft.term, 3);
});

test("Raft: a follower honours a lease that is longer than its own election timeout", () => {
  const machine = new Machine();
  machine.from("b", append({ leaseMs: 180 }));
  machine.now += 199;
  machine.from("c", voteFor(9));
  assert.equal(machine.raft.term, 2);
  machine.step({ type: "campaign" });
  assert.equal(machine.raft.role, "follower");
  machine.now += 1;
  machine.from("c", voteFor(9));
  assert.equal(machine.raft.term, 9);
});

test("Raft: a leader's lease runs from the start of the last heartbeat round that a majority acknowledged", () => {
  const machine = new Machine();
  machine.lead("b");
  const electedMs = machine.now;
  machine.from("b", ok(2));
  assert.equal(machine.raft.canReadLocally(electedMs + 39), true);
  assert.equal(machine.raft.canReadLocally(electedMs + 40), false);
  machine.after(10);
  machine.now += 29;
  machine.from("b", ok(2, { round: 2 }));
  assert.equal(machine.raft.canReadLocally(electedMs + 49), true);
  assert.equal(machine.raft.canReadLocally(electedMs + 50), false);
  // A reply that belongs to no round does not extend the lease.
  machine.from("c", ok(2, { round: 0 }));
  assert.equal(machine.raft.canReadLocally(electedMs + 50), false);
});

test("Raft: with leases disabled, a majority must confirm every read", () => {
  const machine = new Machine({ timings: { leaseMs: 0 } });
  machine.lead("b");
  machine.from("b", ok(2));
  assert.equal(machine.raft.canReadLocally(machine.now), false);
  machine.step({ type: "read-index", ref: 1 });
  assert.equal(only(machine.from("b", ok(2, { round: 2 })), "read-ready").length, 1);
});

test("Raft: a new leader waits for the old leader's lease to expire, except after a transfer", () => {
  // A normal election already outlasts the promise. Here the clock stops exactly when the promise expires.
  const machine = new Machine();
  machine.from("b", append({ leaseMs: 90 }));
  machine.now += 100;
  machine.step({ type: "campaign" });
  machine.from("c", { type: "vote-response", term: 3, preVote: true, granted: true });
  machine.from("c", { type: "vote-response", term: 3, preVote: false, granted: true });
  machine.from("c", ok(2, { term: 3 }));
  assert.deepEqual(
    [machine.raft.canReadLocally(machine.now - 1), machine.raft.canReadLocally(machine.now)],
    [false, true],
  );

  const heir = new Machine();
  heir.from("b", append({}));
  heir.from("b", { type: "timeout-now", term: 2 });
  heir.from("c", { type: "vote-response", term: 3, preVote: false, granted: true });
  assert.equal(heir.raft.role, "leader");
  heir.from("c", ok(2, { term: 3 }));
  assert.equal(heir.raft.canReadLocally(heir.now), true);
});

test("read index (etcd #20418): a response to an earlier round does not confirm a later read", () => {
  const machine = new Machine();
  machine.lead("b");
  machine.from("b", ok(2));
  machine.step({ type: "read-index", ref: 1 });
  machine.step({ type: "read-index", ref: 2 });
  assert.deepEqual(only(machine.from("b", ok(2, { round: 1 })), "read-ready"), []);
  const first = machine.from("b", ok(2, { round: 2 }));
  assert.deepEqual(
    only(first, "read-ready").map((effect) => effect.refs),
    [[1]],
  );
  // The second read arrived during the first one's round, so it needs its own.
  assert.deepEqual(only(machine.from("c", ok(2, { round: 2 })), "read-ready"), []);
  assert.deepEqual(
    only(machine.from("c", ok(2, { round: 3 })), "read-ready").map((effect) => effect.refs),
    [[2]],
  );
});

test("read index: a follower rejects a read at once, and returns the leader's ID", () => {
  const machine = new Machine();
  machine.from("b", append({}));
  assert.deepEqual(machine.step({ type: "read-index", ref: 1 }), [{ type: "read-failed", refs: [1], leader: "b" }]);
});

test("read index: all pending reads fail when the leader steps down", () => {
  const machine = new Machine();
  machine.lead("b");
  machine.from("b", ok(2));
  machine.step({ type: "read-index", ref: 1 });
  machine.step({ type: "read-index", ref: 2 });
  const effects = machine.from("c", append({ term: 3 }));
  assert.deepEqual(only(effects, "read-failed"), [{ type: "read-failed", refs: [1, 2], leader: null }]);
});

test("Raft: membership changes run one at a time, and only after the leader commits in its term", () => {
  const machine = new Machine();
  machine.lead("b");
  const add = { type: "change", ref: 1, change: { kind: "add", id: "d", address: "d" } } as const;
  assert.deepEqual(only(machine.step(add), "rejected")[0]?.reason, "not-ready");
  machine.from("b", ok(2));
  assert.deepEqual(only(machine.step(add), "accepted").length, 1);
  const remove = { type: "change", ref: 2, change: { kind: "remove", id: "c" } } as const;
  assert.deepEqual(only(machine.step(remove), "rejected")[0]?.reason, "config-pending");
  machine.from("b", ok(3));
  assert.deepEqual(only(machine.step(remove), "accepted").length, 1);
});

test("leadership transfer: proposals pause, and TimeoutNow is sent only once the target has caught up", () => {
  const machine = new Machine();
  machine.lead("b");
  machine.from("b", ok(2));
  machine.propose("x");
  assert.deepEqual(
    sent(machine.step({ type: "transfer", ref: 7, to: "b" }), "b").filter((m) => m.type === "timeout-now"),
    [],
  );
  assert.equal(only(machine.propose("y"), "rejected")[0]?.reason, "transferring");
  const told = sent(machine.from("b", ok(3)), "b").filter((message) => message.type === "timeout-now");
  assert.equal(told.length, 1);
  assert.equal(machine.raft.canReadLocally(machine.now), false);
});

test("leadership transfer: of two voters with the whole log, the one that was heard last is chosen", () => {
  for (const [stalled, live] of ["bc", "cb"]) {
    const machine = new Machine();
    machine.lead("b");
    machine.from(stalled, ok(2));
    machine.now += 10;
    machine.from(live, ok(2));
    const told = sent(machine.step({ type: "transfer", ref: 7, to: null }), live);
    assert.ok(
      told.some(({ type }) => type === "timeout-now"),
      live,
    );
  }
});

test("leadership transfer: TimeoutNow is accepted only from the current leader", () => {
  for (const [from, term] of [
    ["c", 2],
    ["b", 1],
    ["b", 5],
  ] as const) {
    const machine = new Machine();
    machine.from("b", append({}));
    machine.from(from, { type: "timeout-now", term });
    assert.notEqual(machine.raft.role, "candidate");
  }
});

test("Raft entries are not compacted until they are durable locally", () => {
  const machine = new Machine({ limits: { trailingEntries: 0 } });
  machine.from("b", append({}));
  machine.writes = false;
  machine.from("b", append({ commit: 3, entries: commands(2, 2, 2) }));
  const { configuration, index } = machine.raft.configurationAt(3);
  const point = { index: 3, term: 2, configuration, configurationIndex: index };
  machine.step({ type: "snapshot-taken", snapshot: point });
  assert.deepEqual([machine.raft.baseIndex, machine.raft.snapshotIndex], [1, 3]);
  machine.step({ type: "persist-refused", token: machine.pending[0]!.token });
  const [again] = only(machine.after(50), "persist");
  assert.deepEqual(
    again?.entries.map((entry) => entry.index),
    [2, 3],
  );
});

test("data loss: an empty server neither votes nor adopts a candidate's term", () => {
  const machine = new Machine({ terms: [] });
  assert.deepEqual(machine.from("b", voteFor(3)), []);
  assert.deepEqual(machine.from("b", { ...voteFor(3), preVote: true }), []);
  assert.deepEqual([machine.raft.term, machine.raft.dropped["empty-log"]], [0, 2]);
});

test("data loss: entries that a voter has lost no longer count toward a commit", () => {
  const machine = new Machine();
  machine.lead("b");
  machine.from("b", ok(2));
  machine.writes = false;
  machine.propose("x");
  machine.from("b", ok(3));
  const refusal = ok(3, { round: 2, success: false, lastIndex: 0 });
  machine.now += 10;
  machine.step({ type: "timeout" });
  assert.deepEqual(only(machine.from("b", refusal), "peer-lost-data"), [{ type: "peer-lost-data", peer: "b" }]);
  assert.deepEqual(committed(machine.write()), []);
  // The log is not resent, however often the follower refuses.
  assert.deepEqual(
    sent(machine.from("b", { ...refusal, round: 2 }), "b").filter(
      (m) => m.type === "append-entries" && m.entries.length > 0,
    ),
    [],
  );
});

test("data loss: a leader whose other voters have lost their data steps down, though they answer", () => {
  const machine = new Machine();
  machine.lead("b");
  for (let beat = 0; beat < 100 && machine.raft.role === "leader"; beat++) {
    for (const id of ["b", "c"]) machine.from(id, ok(1, { success: false, lastIndex: 0 }));
    machine.after(10);
  }
  assert.equal(machine.raft.role, "follower");
});

test("data loss: the leader ignores a delayed rejection that predates the follower's last acknowledgement", () => {
  const machine = new Machine();
  machine.lead("b");
  machine.from("b", ok(2));
  assert.deepEqual(machine.from("b", ok(2, { success: false, lastIndex: 1, hintIndex: 1, hintTerm: 1 })), []);
  assert.equal(machine.raft.progress[0]!.state, "replicate");
});

test("data loss: the leader resends the log to a non-voter that lost its data", () => {
  const machine = new Machine({ configuration: configurationOf(["a"], ["d"]) });
  machine.from("d", ok(2, { term: machine.raft.term }));
  machine.after(10);
  const refusal = ok(2, { term: machine.raft.term, round: 2, success: false, lastIndex: 0 });
  const [again] = sent(machine.from("d", refusal), "d");
  assert.ok(again?.type === "append-entries");
  assert.deepEqual([again.prevIndex, again.entries.length], [0, 2]);
});

test("a Raft leader rejects proposals over the limit of uncommitted bytes, but always allows one batch", () => {
  const machine = new Machine({ limits: { maxUncommittedBytes: 10 } });
  machine.lead("b");
  machine.from("b", ok(2));
  assert.equal(only(machine.propose("a text of more than ten bytes"), "accepted").length, 1);
  assert.equal(only(machine.propose("x"), "rejected")[0]?.reason, "overloaded");
  machine.from("b", ok(3));
  assert.equal(only(machine.propose("x"), "accepted").length, 1);
  assert.equal(only(machine.propose("123456789"), "accepted").length, 1);
  assert.equal(only(machine.propose("x"), "rejected")[0]?.reason, "overloaded");
  // A busy log always has entries in flight, so an entry above the limit would otherwise never be accepted.
  assert.equal(only(machine.propose("a text of more than ten bytes"), "accepted").length, 1);
  assert.equal(only(machine.propose("a text of more than ten bytes"), "rejected")[0]?.reason, "overloaded");
});

test("Raft: a membership change keeps the count of uncommitted bytes correct", () => {
  const machine = new Machine({ limits: { maxUncommittedBytes: 10 } });
  machine.lead("b");
  machine.from("b", ok(2));
  machine.step({ type: "change", ref: 1, change: { kind: "add", id: "d", address: "d:1" } });
  machine.from("b", ok(3));
  assert.equal(machine.raft.commitIndex, 3);
  assert.equal(only(machine.propose("0123456789"), "accepted").length, 1);
  assert.equal(only(machine.propose("x"), "rejected")[0]?.reason, "overloaded");
});

test("Raft: a stalled follower handles queued messages before it starts an election", () => {
  const machine = new Machine();
  machine.from("b", append({}));
  machine.now = machine.raft.deadline! + 500;
  machine.step({ type: "timeout" });
  assert.equal(machine.raft.role, "follower");
  machine.from("b", append({ round: 2 }));
  assert.ok(machine.raft.deadline! >= machine.now + 50);
  // If no message is queued, it campaigns soon.
  machine.now = machine.raft.deadline! + 500;
  machine.step({ type: "timeout" });
  assert.equal(machine.raft.deadline, machine.now + 10);
  machine.after(10);
  assert.equal(machine.raft.role, "pre-candidate");
});

test("Raft treats a backward clock jump as zero elapsed time", () => {
  const machine = new Machine();
  machine.from("b", append({}));
  const { deadline } = machine.raft;
  machine.now -= 500;
  machine.from("b", append({ round: 2 }));
  assert.equal(machine.raft.deadline, deadline);
});

test("Raft: last contact is the time since the leader's last message", () => {
  const machine = new Machine();
  assert.equal(machine.raft.lastContact(machine.now), Infinity);
  machine.from("b", append({}));
  assert.equal(machine.raft.lastContact(machine.now + 7), 7);
  const leader = new Machine();
  leader.lead("b");
  assert.equal(leader.raft.lastContact(leader.now + 7), 0);
});

test("Raft: a sole voter with a disk slower than its timers becomes leader in one term", () => {
  const a = new Machine({ configuration: configurationOf(["a"], ["b"]), terms: [1, 2] });
  const slow = new Machine({ configuration: configurationOf(["a"], ["b"]), terms: [1, 2], writes: false });
  assert.equal(a.raft.role, "leader");
  for (let i = 0; i < 20; i += 1) {
    slow.now = slow.raft.deadline!;
    slow.step({ type: "timeout" });
  }
  assert.deepEqual([slow.raft.role, slow.raft.term, slow.pending.length], ["candidate", 3, 1]);
  slow.write();
  assert.equal(slow.raft.role, "leader");
});

test("Raft: a long log is applied in batches, and lease reads wait for the last batch", () => {
  const machine = new Machine({ terms: [1, 1, 1, 1, 1], limits: { maxEntriesPerCommit: 2 } });
  machine.lead("b");
  const indexes = (effects: RaftEffect[]): number[] =>
    only(effects, "commit").flatMap(({ entries }) => entries.map(({ index }) => index));
  const portions = [indexes(machine.from("b", ok(6)))];
  while (machine.raft.deadline === machine.now) {
    assert.equal(machine.raft.canReadLocally(machine.now), false);
    portions.push(indexes(machine.after(0)));
  }
  assert.deepEqual(portions, [
    [1, 2],
    [3, 4],
    [5, 6],
  ]);
  assert.equal(machine.raft.canReadLocally(machine.now), true);
});

test("Raft: queued messages do not each apply a batch of a backlog, nor postpone the next one", () => {
  const machine = new Machine({ terms: [1, 1, 1, 1, 1], limits: { maxEntriesPerCommit: 2 } });
  machine.lead("b");
  assert.equal(only(machine.from("b", ok(6)), "commit").length, 1);
  const { deadline } = machine.raft;
  machine.now += 1;
  for (const peer of ["c", "b", "c"]) assert.deepEqual(only(machine.from(peer, ok(6)), "commit"), []);
  assert.equal(machine.raft.deadline, deadline);
  assert.equal(only(machine.after(0), "commit").length, 1);
});
