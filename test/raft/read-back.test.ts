// Large entries leave the memory once they are applied and durable, and are read back for a follower that lacks them.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { AppendEntries, Entry, RaftEffect } from "../../src/raft/types.ts";
import { append, Machine, ok, only, sent } from "./machine.ts";

const LIMITS = { releasedBytesMin: 4, maxBytesPerMessage: 10, trailingEntries: 100 };
const TEXTS = ["first", "s", "third", "fourth"];
const released = ({ raft }: Machine): number[] =>
  raft.outlineBetween(raft.baseIndex + 1, raft.lastIndex).flatMap(({ index, data }) => (data === null ? [index] : []));
const carried = (effects: readonly RaftEffect[]): number[] =>
  sent(effects, "c").flatMap((message) => (message as AppendEntries).entries.map(({ index }) => index));
const asked = (effects: readonly RaftEffect[]): number[][] =>
  only(effects, "read-entries").map(({ entries }) => entries.map(({ index }) => index));
const stored = (...indexes: number[]): Entry[] =>
  indexes.map((index) => ({ index, term: 2, kind: "command", data: new TextEncoder().encode(TEXTS[index - 3]) }));

/** A leader that has applied entries 3 to 6 without c, which has then asked for them. */
function reading(): Machine {
  const a = new Machine({ limits: LIMITS });
  a.lead("b");
  a.from("b", ok(2));
  a.propose(...TEXTS);
  a.from("b", ok(6));
  while (a.raft.deliveredIndex < 6) a.after(0);
  a.after(0);
  assert.deepEqual(released(a), [1, 3, 5, 6]);
  assert.deepEqual(asked(a.from("c", ok(2))), [[3, 4]]);
  return a;
}

function snapshot(a: Machine, index: number): RaftEffect[] {
  const { configuration, index: configurationIndex } = a.raft.configurationAt(index);
  return a.step({ type: "snapshot-taken", snapshot: { index, term: 2, configuration, configurationIndex } });
}

test("an entry stays in memory until it is durable, and until the step after it was delivered", () => {
  const b = new Machine({ id: "b", limits: { releasedBytesMin: 4 } });
  b.writes = false;
  const entries = [{ ...stored(3)[0]!, index: 2 }];
  assert.equal(only(b.from("a", append({ entries, commit: 2 })), "commit").length, 1);
  b.after(0);
  assert.deepEqual(released(b), [1]);
  b.write();
  assert.deepEqual(released(b), [1, 2]);
  assert.equal(entries[0]!.data.length, 5);

  b.writes = true;
  b.from("a", append({ prevIndex: 2, prevTerm: 2, entries: stored(3) }));
  b.from("a", append({ prevIndex: 3, prevTerm: 2, commit: 3 }));
  assert.deepEqual(released(b), [1, 2]);
  b.after(0);
  assert.deepEqual(released(b), [1, 2, 3]);
});

test("a follower gets released entries in order, with one read at a time", () => {
  const a = reading();
  assert.deepEqual(asked([...a.propose("new"), ...a.from("c", ok(2))]), []);
  const first = a.step({ type: "entries-read", peer: "c", entries: stored(3, 4) });
  assert.deepEqual([carried(first), asked(first)], [[3, 4], [[5]]]);
  assert.deepEqual(asked(a.step({ type: "entries-read", peer: "c", entries: stored(5) })), [[6, 7]]);
});

test("a read is dropped if the follower has moved meanwhile", () => {
  const a = reading();
  a.from("c", ok(4));
  const effects = a.step({ type: "entries-read", peer: "c", entries: stored(3, 4) });
  assert.deepEqual([carried(effects), asked(effects)], [[], [[5]]]);
});

test("a read is dropped if the leader has stepped down meanwhile", () => {
  const a = reading();
  a.from("b", append({ term: 3, prevIndex: 6, prevTerm: 2 }));
  assert.deepEqual(a.step({ type: "entries-read", peer: "c", entries: stored(3, 4) }), []);
});

test("a failed read is repeated after an election timeout", () => {
  const a = reading();
  a.step({ type: "entries-unreadable", peer: "c", index: 3 });
  assert.deepEqual(asked(a.from("c", ok(2))), []);
  a.now += 50;
  assert.deepEqual(asked(a.from("c", ok(2))), [[3, 4]]);
});

for (const when of ["before", "after"])
  test(`a snapshot ${when} a failed read replaces the entries, and is sent instead`, () => {
    const a = reading();
    if (when === "before") assert.deepEqual(only(snapshot(a, 6), "compact"), []);
    const effects = a.step({ type: "entries-unreadable", peer: "c", index: 3 });
    if (when === "after") effects.push(...snapshot(a, 6));
    assert.deepEqual(only(effects, "compact"), [{ type: "compact", index: 6, term: 2 }]);
    assert.equal(only(a.from("c", ok(2)), "send-snapshot").length, 1);
  });
