// A witness (src/raft/witness.ts) votes and stores the log. It campaigns only on request, and is contacted only when
// needed.
import assert from "node:assert/strict";
import { test } from "node:test";
import { applyChange, decodeConfiguration, encodeConfiguration } from "../../src/raft/configuration.ts";
import type { RequestVote } from "../../src/raft/types.ts";
import { configurationOf, diskOf, Group } from "./group.ts";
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

test("a witness that hears nobody does nothing: it has no election timer", () => {
  const w = new Machine({ id: "w", configuration, terms: [1, 2] });
  assert.equal(w.raft.deadline, null);
  assert.deepEqual(w.after(100 * T), []);
  assert.equal(w.raft.role, "follower");
});

test("it votes at once after a start, since no lease rests on its promise", () => {
  const w = new Machine({ id: "w", configuration, terms: [1, 2] });
  const [answer] = sent(w.from("b", asked({ preVote: false, lastIndex: 2, lastTerm: 2 })), "b");
  assert.deepEqual(answer, { type: "vote-response", term: 3, preVote: false, granted: true });
  assert.equal(w.raft.deadline, null);
});

test("it gives no vote while it hears a leader", () => {
  const w = new Machine({ id: "w", configuration, terms: [1, 2] });
  w.from("a", append({ prevIndex: 2, prevTerm: 2 }));
  w.now += T - 1;
  assert.deepEqual(w.from("b", asked({ lastIndex: 2, lastTerm: 2 })), []);
  w.now += 1;
  assert.equal(sent(w.from("b", asked({ lastIndex: 2, lastTerm: 2 })), "b").length, 1);
});

test("who asks for its vote with an older log has it campaign, with a pre-vote first", () => {
  const w = new Machine({ id: "w", configuration, terms: [1, 2, 2] });
  const said = sent(w.from("b", asked({})), "b");
  assert.deepEqual(said, [
    { type: "vote-response", term: 2, preVote: true, granted: false },
    asked({ term: 3, lastIndex: 3, lastTerm: 2 }),
  ]);
  // Without replies, it stops campaigning until it is asked again.
  w.now = w.raft.deadline!;
  w.step({ type: "timeout" });
  assert.equal(w.raft.role, "follower");
  assert.equal(w.raft.deadline, null);
});

test("what the leader committed with the witness alone survives it, and the other server leads", () => {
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

test("a server that knows that it is behind asks witnesses all the same, also one that it knows of without a vote", () => {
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

test("a witness that leads takes no proposals, no changes, and answers no read from its own lease", () => {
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

test("it hands over to whoever holds its log, and says so again with every answer", () => {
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

test("nobody hands over to a witness", () => {
  const a = leader();
  assert.equal(only(a.step({ type: "transfer", ref: 1, to: "w" }), "rejected")[0]?.reason, "invalid");
  const w = new Machine({ id: "w", configuration, terms: [1, 2] });
  w.from("a", append({ prevIndex: 2, prevTerm: 2 }));
  assert.deepEqual(w.from("a", { type: "timeout-now", term: 2 }), []);
});

test("a leader whose other servers answer leaves the witness in peace, but for what is new once a second", () => {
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

test("a silent server makes the witness needed before the leader has to step down", () => {
  const a = leader();
  for (let i = 0; i < 5; i += 1) heartbeat(a, true);
  let beats = 1;
  while (heartbeat(a, false).length === 0) beats += 1;
  assert.ok(beats * 10 <= T / 2, `after ${beats} heartbeats`);
  a.from("w", ok(2, { round: 1 }));
  assert.deepEqual(sent(a.propose("x"), "w").length, 1);
});

test("a server that answers, but is behind, makes the witness needed too", () => {
  const a = leader();
  for (let i = 0; i < 5; i += 1) heartbeat(a, true);
  a.propose("x");
  let beats = 1;
  while (heartbeat(a, true, 2).length === 0) beats += 1;
  assert.ok(beats * 10 < T, `after ${beats} heartbeats`);
  a.from("w", ok(3));
  assert.equal(a.raft.commitIndex, 3);
});

test("no lease rests on the answers of a witness; a read index does", () => {
  const a = leader();
  a.now += 10 * T;
  const round = (sent(a.step({ type: "read-index", ref: 7 }), "b")[0] as { round: number }).round;
  a.from("w", ok(2, { round }));
  assert.equal(a.raft.canReadLocally(a.now), false);
  a.from("b", ok(2, { round }));
  assert.equal(a.raft.canReadLocally(a.now), true);
});

test("a witness alone is no group, and stays what it is", () => {
  const two = configurationOf(["a", "w"]);
  assert.equal(applyChange(two, { kind: "remove", id: "a" }), null);
  assert.equal(applyChange(two, { kind: "demote", id: "a" }), null);
  const moved = applyChange(two, { kind: "add", id: "w", address: "elsewhere" });
  assert.deepEqual(moved?.servers[1], { id: "w", address: "elsewhere", voter: true, witness: true });
  assert.deepEqual(decodeConfiguration(encodeConfiguration(moved!)), moved);
  const added = applyChange(configurationOf(["a", "b"]), { kind: "add", id: "v", address: "v", witness: true });
  assert.deepEqual(added?.servers[2], { id: "v", address: "v", voter: false, witness: true });
});

test("entries reach a witness that was away, all of them, once it answers again", () => {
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
