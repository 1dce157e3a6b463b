// Servers are quick when a peer is dead, and patient when it is slow.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { RaftEffect, RequestVote } from "../../src/raft/types.ts";
import { configurationOf } from "./group.ts";
import { type Alone, append, Machine, ok, only, sent } from "./machine.ts";

const T = 50;
const GRACE = 500;
/** The pause before a campaign, in which a follower reads pending messages. */
const LISTEN = 2;

/** What a probe finds: an open port, a closed one, or no machine. */
type Port = "open" | "closed" | "lost";

function follower(options: Alone = {}): Machine {
  const machine = new Machine({ timings: { gracePeriodMs: GRACE }, ...options });
  machine.from("b", append({}));
  return machine;
}

function leader(options: Alone = {}): Machine {
  const machine = new Machine({ timings: { gracePeriodMs: GRACE }, ...options });
  machine.lead("b");
  for (const id of ["b", "c"]) machine.from(id, ok(2));
  return machine;
}

/** Fires the timers on time and answers the probes, for `ms` or until the role or leader changes. */
function wait(machine: Machine, ms: number, port: Port): { tookMs: number; effects: RaftEffect[] } {
  const { raft, now: startMs } = machine;
  const effects: RaftEffect[] = [];
  while (only(effects, "role").length === 0 && raft.deadline! <= startMs + ms) {
    const fired = machine.after(Math.max(0, raft.deadline! - machine.now));
    effects.push(...fired);
    for (const { peer } of port === "lost" ? [] : only(fired, "probe"))
      effects.push(...machine.step({ type: "probed", peer, isOpen: port === "open" }));
  }
  if (only(effects, "role").length === 0) machine.now = startMs + ms;
  return { tookMs: machine.now - startMs, effects };
}

const between = (value: number, least: number, most: number): void =>
  assert.ok(least <= value && value <= most, `${value} is not between ${least} and ${most}`);

const preVote = (term = 3): RequestVote => ({
  type: "request-vote",
  term,
  preVote: true,
  transfer: false,
  lastIndex: 9,
  lastTerm: 2,
});

for (const port of ["closed", "lost"] as const)
  test(`a follower campaigns exactly as soon as without a grace period if the leader's port is ${port}`, () => {
    for (let seed = 1; seed <= 20; seed += 1) {
      const { tookMs } = wait(follower({ seed }), Infinity, port);
      assert.equal(tookMs, wait(follower({ seed, timings: {} }), Infinity, port).tookMs);
      between(tookMs, T, 2 * T + LISTEN);
    }
  });

test("a follower waits for a stalled leader, and campaigns at a random time after its grace period", () => {
  const times = new Set<number>();
  for (let seed = 1; seed <= 20; seed += 1) {
    const machine = follower({ seed });
    const { tookMs } = wait(machine, Infinity, "open");
    assert.equal(machine.raft.role, "pre-candidate");
    between(tookMs, GRACE, GRACE + T + LISTEN);
    times.add(tookMs);
  }
  assert.ok(times.size > 10);
});

test("a follower does not probe while it hears its leader, and each silence gets the whole grace period", () => {
  const machine = follower();
  for (let beat = 0; beat < 20; beat += 1) {
    assert.deepEqual(wait(machine, 10, "open").effects, []);
    machine.from("b", append({}));
  }
  for (let stall = 0; stall < 3; stall += 1) {
    wait(machine, GRACE - 1, "open");
    assert.equal(machine.raft.leader, "b");
    machine.from("b", append({}));
  }
});

for (const [port, mostMs] of [
  ["closed", 1.5 * T],
  ["lost", 3 * T],
] as const)
  test(`a follower's grace period ends soon after a stalled leader's port is ${port}`, () => {
    const machine = follower();
    wait(machine, 4 * T, "open");
    between(wait(machine, Infinity, port).tookMs, 0, mostMs + LISTEN);
    assert.equal(machine.raft.role, "pre-candidate");
  });

test("a follower's grace period ends for good when its leader shows that it no longer leads", () => {
  for (const message of [preVote(), { type: "vote-response", term: 2, preVote: true, granted: false } as const]) {
    const machine = follower();
    const { effects } = wait(machine, 4 * T, "open");
    assert.equal(sent(effects, "b")[0]?.type, "request-vote");
    assert.deepEqual(sent(effects, "c"), []);
    machine.from("b", message);
    machine.step({ type: "probed", peer: "b", isOpen: true });
    between(wait(machine, Infinity, "open").tookMs, 0, T + LISTEN);
  }
});

test("a leader that stepped down for a full disk answers a pre-vote with a refusal", () => {
  const machine = leader();
  machine.writes = false;
  machine.propose("x");
  machine.step({ type: "persist-refused", token: machine.pending[0]!.token });
  const { role, term } = machine.raft;
  assert.equal(role, "follower");
  assert.deepEqual(sent(machine.from("b", preVote(term + 1)), "b"), [
    { type: "vote-response", term, preVote: true, granted: false },
  ]);
});

test("a follower in a grace period gives no pre-vote to a third server, but it votes in an election that has begun", () => {
  const machine = follower();
  wait(machine, 4 * T, "open");
  assert.deepEqual(sent(machine.from("c", preVote())), []);
  assert.deepEqual(sent(machine.from("c", { ...preVote(), preVote: false })), [
    { type: "vote-response", term: 3, preVote: false, granted: true },
  ]);
});

test("a follower that was itself stalled probes and listens before it campaigns", () => {
  const machine = follower();
  assert.equal(only(machine.after(2 * GRACE), "probe").length, 1);
  between(wait(machine, Infinity, "lost").tookMs, T / 2, 1.5 * T + LISTEN);
});

test("a follower whose timers are always late still campaigns in the end", () => {
  for (const lateMs of [T / 2, 3 * T]) {
    const machine = follower();
    for (let n = 0; n < 50 && machine.raft.role === "follower"; n += 1)
      machine.after(machine.raft.deadline! - machine.now + lateMs);
    assert.equal(machine.raft.role, "pre-candidate");
  }
});

test("a read replica keeps a stalled leader for as long as voters do, and asks for no vote", () => {
  const machine = follower({ configuration: configurationOf(["b", "c"], ["a"]) });
  const { tookMs, effects } = wait(machine, Infinity, "open");
  between(tookMs, GRACE, GRACE + T + LISTEN);
  assert.equal(machine.raft.leader, null);
  assert.deepEqual(sent(effects), []);
});

for (const [port, leastMs] of [
  ["open", GRACE],
  ["closed", T],
  ["lost", 2 * T],
] as const)
  test(`a leader steps down after ${leastMs} ms if its followers are silent and their ports are ${port}`, () => {
    const machine = leader();
    between(wait(machine, Infinity, port).tookMs, leastMs, leastMs + 10);
    assert.equal(machine.raft.role, "follower");
  });

test("a leader keeps the lead when the round trip suddenly outlasts the election timeout", () => {
  const machine = leader();
  const roundTripMs = 1.2 * T;
  const [probe] = only(wait(machine, T / 2 + 10, "lost").effects, "probe");
  assert.ok(probe!.holdMs >= roundTripMs, "the connection is closed before it can be accepted");
  wait(machine, roundTripMs, "lost");
  machine.step({ type: "probed", peer: probe!.peer, isOpen: true });
  // TCP has lost the first heartbeats, so no reply comes for another while.
  wait(machine, 1.5 * T, "lost");
  assert.equal(machine.raft.role, "leader");
});

test("a leader in a grace period has no lease, and confirms no read", () => {
  const machine = leader();
  assert.ok(machine.raft.canReadLocally(machine.now));
  wait(machine, T, "open");
  assert.equal(machine.raft.canReadLocally(machine.now), false);
  const effects = [...machine.step({ type: "read-index", ref: 1 }), ...wait(machine, 4 * T, "open").effects];
  assert.equal(machine.raft.role, "leader");
  assert.deepEqual(only(effects, "read-ready"), []);
});

test("a leader that was stalled gives no pre-vote, and waits for its followers' replies", () => {
  const machine = leader();
  machine.now += 2 * GRACE;
  assert.deepEqual(sent(machine.from("b", preVote())), []);
  wait(machine, 2 * T, "open");
  assert.equal(machine.raft.role, "leader");
});

test("a leader does not probe a dead follower while it has a quorum", () => {
  const machine = leader();
  for (let beat = 0; beat < 100; beat += 1) {
    assert.deepEqual(only(machine.after(10), "probe"), []);
    machine.from("b", ok(2));
  }
});

test("nobody probes a witness", () => {
  const configuration = configurationOf(["a", "b", "w"]);
  const probed = only(wait(leader({ configuration }), Infinity, "open").effects, "probe");
  assert.deepEqual([...new Set(probed.map(({ peer }) => peer))], ["b"]);
  const led = new Machine({ configuration, timings: { gracePeriodMs: GRACE } });
  led.from("w", append({}));
  assert.deepEqual(only(wait(led, Infinity, "open").effects, "probe"), []);
});
