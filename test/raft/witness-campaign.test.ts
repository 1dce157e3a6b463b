// A witness cannot make calls, so its campaign reaches a server only when that server calls.
import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeConfiguration } from "../../src/raft/configuration.ts";
import { configurationOf, diskOf, Group } from "./group.ts";
import { append, Machine, sent } from "./machine.ts";

const T = 50;
const four = configurationOf(["a", "b", "c", "w"]);

/** Delivers the witness's messages only in replies, and to the servers that poll it as their leader. */
class CallingGroup extends Group {
  calledMs = new Map();

  constructor(seed) {
    super();
    this.seed = seed;
  }

  seedOf(member) {
    return this.seed * 1_000_000 + super.seedOf(member);
  }

  post(from, to, message) {
    if (to === "w") this.calledMs.set(from, this.now);
    const isCalled = this.calledMs.get(to) === this.now || this.members.get(to)?.raft.leader === "w";
    if (from !== "w" || isCalled) super.post(from, to, message);
  }
}

/** Starts the servers on these disks with many seeds. One of them must soon lead, with the witness's whole log. */
function assertElects(disks) {
  for (let seed = 1; seed <= 50; seed += 1) {
    const group = new CallingGroup(seed);
    for (const [id, disk] of Object.entries(disks)) group.add(id, structuredClone(disk));
    const { index, term } = disks.w.entries.at(-1);
    group.run(12 * T);
    const { leader } = group;
    assert.ok(leader !== undefined && leader.id !== "w", `seed ${seed}: no server leads`);
    assert.equal(leader.raft.termAt(index), term);
    assert.ok(leader.applied > index);
  }
}

test("a witness with the longest log collects the votes of two servers that call at different times", () => {
  assertElects({ b: diskOf(four, [1, 2]), c: diskOf(four, [1, 2, 2]), w: diskOf(four, [1, 2, 2, 2]) });
});

test("a witness gets the vote of a server whose promotion only the witness has stored", () => {
  const before = configurationOf(["a", "b", "w"], ["c"]);
  const w = diskOf(before, [1, 2]);
  w.entries.push({ index: 3, term: 2, kind: "config", data: encodeConfiguration(four) });
  assertElects({ b: diskOf(before, [1, 2]), c: diskOf(before, [1, 2]), w });
});

const preVote = (term) => ({ type: "request-vote", term, preVote: true, transfer: false, lastIndex: 1, lastTerm: 1 });
const requests = (effects, to) => sent(effects, to).filter(({ type }) => type === "request-vote");

/** A witness that is a candidate in term 3, and has no answer yet. */
function candidate() {
  const w = new Machine({ id: "w", configuration: four, terms: [1, 2, 2] });
  w.from("b", preVote(3));
  for (const id of ["b", "c"]) w.from(id, { type: "vote-response", term: 3, preVote: true, granted: true });
  assert.equal(w.raft.role, "candidate");
  return w;
}

test("a witness repeats its request for a vote only to a caller that has not answered", () => {
  const w = candidate();
  w.from("b", { type: "vote-response", term: 3, preVote: false, granted: true });
  w.now += 100 * T;
  assert.deepEqual(requests(w.from("b", preVote(4)), "b"), []);
  assert.deepEqual(requests(w.from("c", preVote(3)), "c"), [
    { type: "request-vote", term: 3, preVote: false, transfer: false, lastIndex: 3, lastTerm: 2 },
  ]);
});

test("a witness begins a new campaign when a server that has refused its vote calls again", () => {
  const w = candidate();
  w.from("b", { type: "vote-response", term: 3, preVote: false, granted: false });
  assert.deepEqual(requests(w.from("b", preVote(4)), "b"), [{ ...preVote(4), lastIndex: 3, lastTerm: 2 }]);
  assert.equal(w.raft.role, "pre-candidate");
});

test("a message from a leader ends a witness's campaign", () => {
  const w = candidate();
  w.from("a", append({ term: 3, prevIndex: 3, prevTerm: 2 }));
  assert.deepEqual([w.raft.role, w.raft.leader], ["follower", "a"]);
});

test("a cut-off non-voter soon asks a witness only rarely, even if it answers, and does not disturb the leader", () => {
  const group = new Group();
  group.bootstrap(["a", "b", "w"], ["c"]);
  const { raft } = group.elect();
  const { term } = raft;
  group.run(10 * T);
  for (const id of ["a", "b"]) group.cut(id, "c");
  group.run(100 * T);
  let asks = 0;
  group.onStep = ({ id }, input) => void (id === "w" && input.type === "message" && input.from === "c" && (asks += 1));
  group.run(1000 * T);
  assert.ok(asks > 5 && asks < 15, `${asks} requests`);
  assert.deepEqual([raft.role, raft.term, group.member("c").raft.role], ["leader", term, "follower"]);
});
