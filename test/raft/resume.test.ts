// A restart that keeps its term is safe only for a server that is alone and has applied its whole log.
import assert from "node:assert/strict";
import { test } from "node:test";
import { configurationOf } from "./group.ts";
import { type Alone, Machine } from "./machine.ts";

const configuration = configurationOf(["a"]);
const applied: Alone = {
  configuration,
  terms: [1, 2, 2],
  hardState: { term: 2, vote: "a" },
  snapshot: { index: 3, term: 2, configuration, configurationIndex: 1 },
  resumes: true,
};

test("raft: a server that is alone resumes its term without a write, and can read and commit", () => {
  const machine = new Machine({ ...applied, writes: false });
  const { raft } = machine;
  assert.deepEqual([raft.role, raft.term, raft.lastIndex, machine.pending], ["leader", 2, 3, []]);
  assert.ok(raft.canReadLocally(machine.now));
  machine.writes = true;
  machine.step({ type: "propose", entries: [{ ref: 1, data: new Uint8Array(1) }] });
  assert.deepEqual([raft.commitIndex, raft.termAt(4)], [4, 2]);
});

test("raft: any other sole voter begins a new term", () => {
  const withOther = { servers: [...configuration.servers, { id: "b", address: "b", voter: false }] };
  const cases: Alone[] = [
    { resumes: false },
    { terms: [1, 2, 2, 2] },
    { hardState: { term: 2, vote: "b" } },
    { hardState: { term: 3, vote: "a" } },
    { snapshot: { index: 3, term: 2, configuration: withOther, configurationIndex: 1 } },
  ];
  for (const each of cases)
    assert.equal(new Machine({ ...applied, ...each }).raft.term, (each.hardState?.term ?? 2) + 1, JSON.stringify(each));
});
