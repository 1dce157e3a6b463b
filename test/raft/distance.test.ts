// Far servers get more time, reads do not wait for each other's rounds, and large entries are not sent twice.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { AppendEntries } from "../../src/raft/types.ts";
import { append, Machine, ok, only, sent } from "./machine.ts";

const T = 50;
const ROUND_TRIP = 100;

/** A leader whose followers have its log. */
function leader(roundTripMs = 0): Machine {
  const machine = new Machine();
  for (const peer of ["b", "c"]) machine.step({ type: "distance", peer, roundTripMs });
  machine.lead("b");
  for (const id of ["b", "c"]) machine.from(id, ok(2));
  return machine;
}

/** Fires the timers until the role changes, and returns how long that took. */
function untilRoleChanges(machine: Machine): number {
  const { now: startMs, raft } = machine;
  const { role } = raft;
  while (raft.role === role) machine.after(Math.max(0, raft.deadline! - machine.now));
  return machine.now - startMs;
}

test("a leader waits two round trips longer for far followers before it steps down", () => {
  assert.equal(untilRoleChanges(leader(ROUND_TRIP)) - untilRoleChanges(leader()), 2 * ROUND_TRIP);
});

test("a far follower campaigns two round trips later, with the same random part", () => {
  const campaignsAfter = (roundTripMs: number, seed: number): number => {
    const { leaseMs } = sent(leader(roundTripMs).after(T), "b")[0] as AppendEntries;
    const follower = new Machine({ seed });
    follower.from("b", append({ leaseMs }));
    return untilRoleChanges(follower);
  };
  for (let seed = 1; seed <= 10; seed++) {
    const laterMs = campaignsAfter(ROUND_TRIP, seed) - campaignsAfter(0, seed);
    assert.ok(laterMs <= 2 * ROUND_TRIP && laterMs >= 2 * ROUND_TRIP - T / 5, `${laterMs}`);
  }
});

test("heartbeats are relaxed only while every follower answers each before the next", () => {
  const machine = new Machine({ timings: { relaxedHeartbeatMs: 20 } });
  machine.lead("b");
  for (const id of ["b", "c"]) machine.from(id, ok(2));
  const intervals = ["bc", "b", "b", "bc", "bc"].map((answering) => {
    const { round } = sent(machine.after(machine.raft.deadline! - machine.now), "b")[0] as AppendEntries;
    for (const id of answering) machine.from(id, ok(2, { round }));
    assert.equal(machine.raft.canReadLocally(machine.raft.deadline!), true);
    return machine.raft.deadline! - machine.now;
  });
  assert.deepEqual(intervals, [20, 20, 10, 10, 20]);
});

test("the leader's own lease does not grow with the distance", () => {
  const machine = leader(ROUND_TRIP);
  assert.equal(machine.raft.canReadLocally(machine.now), true);
  assert.equal(machine.raft.canReadLocally(machine.now + T), false);
});

test("a follower that is too far to renew the lease gets fewer heartbeats, but a read's round at once", () => {
  const beatsIn = (machine: Machine): number => {
    let beats = 0;
    for (let tick = 0; tick < 9; tick++) {
      beats += sent(machine.after(machine.raft.deadline! - machine.now), "b").length;
      for (const id of ["b", "c"]) machine.from(id, ok(2));
    }
    return beats;
  };
  const far = leader(ROUND_TRIP);
  assert.deepEqual([beatsIn(leader(T / 2)), beatsIn(far)], [9, 3]);
  assert.equal(sent(far.after(1, { type: "read-index", ref: 1 }), "b").length, 1);
});

test("a candidate gives far voters the time to answer", () => {
  const machine = new Machine();
  machine.step({ type: "distance", peer: "c", roundTripMs: ROUND_TRIP });
  untilRoleChanges(machine);
  assert.ok(machine.raft.deadline! - machine.now > 2 * ROUND_TRIP);
});

test("a read does not wait for a slow round, and only a round that began after it confirms it", () => {
  const machine = leader();
  const roundOf = (ref: number, afterMs: number) =>
    (sent(machine.after(afterMs, { type: "read-index", ref }), "b")[0] as AppendEntries | undefined)?.round;
  const first = roundOf(1, 0)!;
  assert.equal(roundOf(2, 1), undefined);
  const second = roundOf(3, 5)!;
  const confirmed = (round: number) =>
    only(machine.from("b", ok(2, { round })), "read-ready").flatMap(({ refs }) => refs);
  assert.deepEqual([confirmed(first), confirmed(second)], [[1], [2, 3]]);
});

test("a probe leaves out large entries, and only entries and probes for their loss must keep their order", () => {
  const machine = leader();
  const [entries] = sent(machine.propose("x".repeat(20_000)), "b");
  const [heartbeat] = sent(machine.after(T / 2), "b") as AppendEntries[];
  const [lossProbe] = sent(machine.from("b", ok(2, { round: heartbeat!.round })), "b");
  assert.deepEqual(
    [entries, heartbeat, lossProbe].map((message) => machine.raft.isInOrder("b", message!)),
    [true, false, true],
  );
  const refusal = ok(3, { success: false, hintIndex: 2, hintTerm: machine.raft.term, lastIndex: 2 });
  const sizes = (effects: Parameters<typeof sent>[0]) =>
    (sent(effects, "b") as AppendEntries[]).map((message) => message.entries.length);
  assert.deepEqual([sizes(machine.from("b", refusal)), sizes(machine.from("b", ok(2)))], [[0], [1]]);
});

test("a leader that is cut off counts its last contact from the moment when it steps down", () => {
  const machine = leader();
  untilRoleChanges(machine);
  assert.equal(machine.raft.lastContact(machine.now + 70), 70);
});
