// A witness (src/raft/witness.ts) votes and stores the log. It campaigns only on request, and is contacted only when
// needed.
import assert from "node:assert/strict";
import { test } from "node:test";
import { applyChange, decodeConfiguration, encodeConfiguration } from "../../src/raft/configuration.ts";
import type { RequestVote } from "../../src/raft/types.ts";
import { bytes, configurationOf, diskOf, Group, type Member } from "./group.ts";
import { append, commands, Machine, ok, only, sent } from "./machine.ts";

const configuration = configurationOf(["a", "b", "w"]);
const T = 50;

const asked = (fields: Partial<RequestVote>): RequestVote => ({
  type: "request-vote",
  term: 3,
  preVote: true,
  transfer: false,
  lastIndex: 1,
  lastTerm: 1,
  ...fields,
});

/** The leader `a`, after both others have replied and with its first heartbeat due. */
function leader(): Machine {
  const a = new Machine({ configuration });
  a.lead("b", "w");
  for (const id of ["b", "w"]) a.from(id, ok(2));
  return a;
}

/** The next heartbeat, answered by `b` if it is there. */
function heartbeat(a: Machine, isThere: boolean, index = a.raft.lastIndex): ReturnType<typeof sent> {
  const effects = a.after(10);
  const [message] = sent(effects, "b");
  if (isThere && message?.type === "append-entries") a.from("b", ok(index, { round: message.round }));
  return sent(effects, "w");
}

test("a witness has no election timer", () => {
  const w = new Machine({ id: "w", configuration, terms: [1, 2] });
  assert.equal(w.raft.deadline, null);
  assert.deepEqual(w.after(100 * T), []);
  assert.equal(w.raft.role, "follower");
});

test("a witness can vote right after starting, without waiting for a lease to expire", () => {
  const w = new Machine({ id: "w", configuration, terms: [1, 2] });
  const [answer] = sent(w.from("b", asked({ preVote: false, lastIndex: 2, lastTerm: 2 })), "b");
  assert.deepEqual(answer, { type: "vote-response", term: 3, preVote: false, granted: true });
  assert.equal(w.raft.deadline, null);
});

test("a witness grants no vote while it has a live leader", () => {
  const w = new Machine({ id: "w", configuration, terms: [1, 2] });
  w.from("a", append({ prevIndex: 2, prevTerm: 2 }));
  w.now += T - 1;
  assert.deepEqual(w.from("b", asked({ lastIndex: 2, lastTerm: 2 })), []);
  w.now += 1;
  assert.equal(sent(w.from("b", asked({ lastIndex: 2, lastTerm: 2 })), "b").length, 1);
});

test("a witness starts a pre-vote when a candidate's log is older than its own", () => {
  const w = new Machine({ id: "w", configuration, terms: [1, 2, 2] });
  const said = sent(w.from("b", asked({})), "b");
  assert.deepEqual(said, [
    { type: "vote-response", term: 2, preVote: true, granted: false },
    asked({ term: 3, lastIndex: 3, lastTerm: 2 }),
  ]);
  // Without replies, it sends nothing until it is asked again.
  assert.equal(w.raft.deadline, null);
  assert.deepEqual(w.after(100 * T), []);
  assert.deepEqual(sent(w.from("b", asked({})), "b"), said);
});

test("entries stored on only the leader and the witness survive the loss of the leader", () => {
  const group = new Group();
  group.add("a", diskOf(configuration, [1, 2, 2, 2], { term: 2, vote: "a" }));
  group.add("w", diskOf(configuration, [1, 2, 2, 2], { term: 2, vote: "a" }));
  group.add("b", diskOf(configuration, [1], { term: 2, vote: null }));
  group.member("a").crash();
  const before = group.now;
  const { id, raft, applied } = group.elect();
  assert.equal(id, "b");
  assert.equal(raft.termAt(4), 2);
  assert.ok(applied > 4);
  assert.ok(group.now - before < 10 * T, `${group.now - before} ms`);
  assert.equal(group.member("w").raft.role, "follower");
});

test("a lagging server requests the witness's vote even if it lists the witness as a non-voter", () => {
  const b = new Machine({ id: "b", configuration: configurationOf(["a", "b"], ["w"]) });
  b.from("a", append({ prevIndex: 9, prevTerm: 2, commit: 9 }));
  let said: ReturnType<typeof sent> = [];
  for (let i = 0; i < 3 && said.length === 0; i += 1) {
    b.now = b.raft.deadline!;
    said = sent(b.step({ type: "timeout" }));
  }
  assert.deepEqual(said, [asked({ term: 3 })]);
  assert.equal(b.raft.role, "follower");
});

test("a witness acting as leader refuses proposals, membership changes and lease reads", () => {
  const w = new Machine({ id: "w", configuration, terms: [1, 2, 2] });
  w.lead("b");
  assert.equal(w.raft.role, "leader");
  assert.equal(only(w.propose("x"), "rejected")[0]?.reason, "not-leader");
  const change = w.step({ type: "change", ref: 1, change: { kind: "remove", id: "a" } });
  assert.equal(only(change, "rejected")[0]?.reason, "not-leader");
  w.from("b", ok(4, { term: 3 }));
  assert.equal(w.raft.commitIndex, 4);
  assert.equal(w.raft.canReadLocally(w.now), false);
});

test("a witness acting as leader sends TimeoutNow on every response from a caught-up server", () => {
  const w = new Machine({ id: "w", configuration, terms: [1, 2, 2] });
  w.lead("b");
  assert.deepEqual(
    sent(w.from("b", ok(3, { term: 3 })), "b")
      .map(({ type }) => type)
      .includes("timeout-now"),
    false,
  );
  for (const _time of [1, 2])
    assert.deepEqual(sent(w.from("b", ok(4, { term: 3 })), "b").at(-1), { type: "timeout-now", term: 3 });
});

test("leadership is never transferred to a witness", () => {
  const a = leader();
  assert.equal(only(a.step({ type: "transfer", ref: 1, to: "w" }), "rejected")[0]?.reason, "invalid");
  const w = new Machine({ id: "w", configuration, terms: [1, 2] });
  w.from("a", append({ prevIndex: 2, prevTerm: 2 }));
  assert.deepEqual(w.from("a", { type: "timeout-now", term: 2 }), []);
});

test("while all servers respond, the leader rarely contacts the witness", () => {
  const a = leader();
  for (let i = 0; i < 20; i += 1) assert.deepEqual(heartbeat(a, true), []);
  const first = a.propose("x");
  assert.equal(sent(first, "w").length, 0, "it was spoken to a moment ago");
  a.from("b", ok(3));
  let told = 0;
  for (let i = 0; i < 100; i += 1) told += heartbeat(a, true).length;
  assert.equal(told, 1);
  a.from("w", ok(3, { round: a.raft.term }));
  // Once it has caught up, it gets only occasional liveness checks.
  told = 0;
  for (let i = 0; i < 6010; i += 1) told += heartbeat(a, true).length;
  assert.equal(told, 1);
});

test("the leader contacts the witness in time to keep its quorum when the other server fails", () => {
  const a = leader();
  for (let i = 0; i < 5; i += 1) heartbeat(a, true);
  let beats = 1;
  while (heartbeat(a, false).length === 0) beats += 1;
  assert.ok(beats * 10 <= T / 2, `after ${beats} heartbeats`);
  a.from("w", ok(2, { round: 1 }));
  assert.deepEqual(sent(a.propose("x"), "w").length, 1);
});

/** Lets `b` fail after a quiet time, and returns once the leader has turned to the witness. */
function needingWitness(roundTripMs: number): Machine {
  const a = leader();
  a.step({ type: "distance", peer: "w", roundTripMs });
  for (let i = 0; i < 100; i += 1) heartbeat(a, true);
  while (heartbeat(a, false).length === 0) assert.equal(a.raft.role, "leader");
  return a;
}

/** Lets nobody reply, and returns how long the leader stays in office. */
function msUntilStepDown(a: Machine): number {
  const startMs = a.now;
  while (a.raft.role === "leader" && a.now - startMs < 10_000) heartbeat(a, false);
  return a.now - startMs;
}

for (const roundTripMs of [0, 2 * T])
  test(`a witness ${roundTripMs} ms away has four election timeouts and two round trips for its first reply`, () => {
    assert.equal(msUntilStepDown(needingWitness(roundTripMs)), 4 * T + 2 * roundTripMs);
  });

test("a write survives the loss of the other server if the witness's first reply is slow", () => {
  const a = needingWitness(0);
  a.propose("x");
  for (let ms = 0; ms < 2 * T; ms += 10) heartbeat(a, false);
  a.from("w", ok(3));
  assert.deepEqual([a.raft.role, a.raft.commitIndex], ["leader", 3]);
});

test("a witness has as long for each later reply as for its first", () => {
  const a = needingWitness(0);
  for (let ms = 0; ms < 3 * T; ms += 10) heartbeat(a, false);
  a.from("w", ok(2));
  assert.equal(msUntilStepDown(a), 4 * T);
});

test("with a long election timeout, a leader waits only two seconds for a witness", () => {
  const a = new Machine({ configuration, timings: { electionTimeoutMs: 1000 } });
  a.lead("b", "w");
  for (const id of ["b", "w"]) a.from(id, ok(2));
  for (let i = 0; i < 500; i += 1) heartbeat(a, true);
  while (heartbeat(a, false).length === 0) assert.equal(a.raft.role, "leader");
  assert.equal(msUntilStepDown(a), 2000);
});

test("a leader's own stall does not count against a witness that it has not called yet", () => {
  const a = leader();
  for (let i = 0; i < 100; i += 1) heartbeat(a, true);
  assert.notEqual(sent(a.after(10 * T), "w").length, 0);
  for (let ms = 0; ms < 2 * T; ms += 10) heartbeat(a, false);
  assert.equal(a.raft.role, "leader");
});

test("the leader commits through the witness when the other server responds but lags", () => {
  const a = leader();
  for (let i = 0; i < 5; i += 1) heartbeat(a, true);
  a.propose("x");
  let beats = 1;
  while (heartbeat(a, true, 2).length === 0) beats += 1;
  assert.ok(beats * 10 < T, `after ${beats} heartbeats`);
  a.from("w", ok(3));
  assert.equal(a.raft.commitIndex, 3);
});

test("a witness's responses count for a read index, but not for a lease", () => {
  const a = leader();
  a.now += 10 * T;
  const round = (sent(a.step({ type: "read-index", ref: 7 }), "b")[0] as { round: number }).round;
  a.from("w", ok(2, { round }));
  assert.equal(a.raft.canReadLocally(a.now), false);
  a.from("b", ok(2, { round }));
  assert.equal(a.raft.canReadLocally(a.now), true);
});

test("a witness cannot be the only voter, and remains a witness after an address change", () => {
  const two = configurationOf(["a", "w"]);
  assert.equal(applyChange(two, { kind: "remove", id: "a" }), null);
  assert.equal(applyChange(two, { kind: "demote", id: "a" }), null);
  const moved = applyChange(two, { kind: "add", id: "w", address: "elsewhere" });
  assert.deepEqual(moved?.servers[1], { id: "w", address: "elsewhere", voter: true, witness: true });
  assert.deepEqual(decodeConfiguration(encodeConfiguration(moved!)), moved);
  const added = applyChange(configurationOf(["a", "b"]), { kind: "add", id: "v", address: "v", witness: true });
  assert.deepEqual(added?.servers[2], { id: "v", address: "v", voter: false, witness: true });
});

test("a witness that was offline catches up on all entries", () => {
  const group = new Group({ limits: { maxInflight: 1, maxEntriesPerMessage: 2 } });
  group.bootstrap(["a", "b", "w"]);
  const one = group.elect();
  group.isolate("w");
  for (const entry of commands(1, ...Array.from({ length: 40 }, () => 1))) {
    one.step({ type: "propose", entries: [{ ref: entry.index, data: entry.data }] });
    group.settle();
  }
  group.heal();
  group.run(2500);
  assert.equal(group.member("w").raft.lastIndex, one.raft.lastIndex);
});

/** A group whose leader has been cut off from the other server for long enough to let the witness rest. */
function resting(): { group: Group; one: Member; other: Member; told: string[] } {
  const group = new Group();
  group.bootstrap(["a", "b", "w"]);
  const one = group.elect();
  const other = group.member(one.id === "a" ? "b" : "a");
  group.run(T);
  group.cut("a", "b");
  group.run(60 * T);
  const told: string[] = [];
  group.onStep = ({ id }, input) => void (id === "w" && input.type === "message" && told.push(input.message.type));
  return { group, one, other, told };
}

test("a leader that depends on the witness sends it one heartbeat in six election timeouts", () => {
  const { group, one, other, told } = resting();
  other.crash();
  const { term } = one.raft;
  group.run(600 * T);
  assert.deepEqual([told.length, one.raft.role, one.raft.term], [100, "leader", term]);
});

test("a write and a read each reach a resting witness at once, with one message", () => {
  const { group, one, told } = resting();
  one.step({ type: "propose", entries: [{ ref: 1, data: bytes("x") }] });
  group.settle();
  assert.deepEqual([told.length, one.raft.commitIndex], [1, one.raft.lastIndex]);
  one.step({ type: "read-index", ref: 2 });
  assert.equal(one.raft.canReadLocally(group.now), false);
  group.settle();
  assert.deepEqual([told.length, one.events.at(-1)?.type], [2, "read-ready"]);
});

test("a server that is cut off from the leader does not win between two heartbeats, and asks less often", () => {
  const { group, one, told } = resting();
  const { term } = one.raft;
  group.run(600 * T);
  assert.deepEqual([group.leader, one.raft.term], [one, term]);
  const asks = told.filter((type) => type === "request-vote").length;
  assert.ok(asks > 50 && asks < 110, `${asks} requests for a vote`);
});

test("a leader that loses a resting witness steps down before the other server takes over, which is soon", () => {
  for (let phaseMs = 0; phaseMs < 12 * T; phaseMs += 35) {
    const { group, one, other } = resting();
    one.step({ type: "propose", entries: [{ ref: 1, data: bytes("x") }] });
    group.run(phaseMs);
    const index = one.raft.commitIndex;
    group.isolate(one.id);
    const cutMs = group.now;
    while (other.raft.role !== "leader") {
      group.run(10);
      assert.ok(group.up.filter(({ raft }) => raft.role === "leader").length <= 1);
      assert.ok(group.now - cutMs <= 18 * T, `no leader after ${group.now - cutMs} ms`);
    }
    assert.equal(other.raft.termAt(index), one.raft.termAt(index));
  }
});

test("a leader outlasts the loss of several heartbeats to a resting witness", () => {
  const { group, one, other, told } = resting();
  other.crash();
  while (told.length === 0) group.run(10);
  const { term } = one.raft;
  group.cut(one.id, "w");
  group.run(7 * T);
  group.heal();
  group.run(20 * T);
  assert.deepEqual([one.raft.role, one.raft.term], ["leader", term]);
});

test("once the other server is back, it takes over as fast as before", () => {
  const { group, one, other } = resting();
  group.heal();
  group.run(10 * T);
  one.crash();
  group.run(3 * T);
  assert.equal(group.leader, other);
});
