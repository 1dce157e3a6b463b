// A group's format version rises only when no server can still be running an older version.
import assert from "node:assert/strict";
import { test } from "node:test";
import { GroupFormat } from "../../../src/agent/serving/group-format.ts";

/** A group of these servers at format 5, led by "a". */
function leaderOf(...ids: string[]) {
  const cluster = { value: "id", isInLog: false };
  const server = {
    leading: true,
    state: { formatVersion: 5 },
    raft: { id: "a" },
    writes: { isReadOnly: false },
    group: {
      servers: ids.map((id) => ({ id, address: id, witness: id === "witness" })),
      recovery: { isReadmitting: false },
      isReadReplica: (id) => id === "replica",
      nameOf: (id) => id,
      change: async () => void (cluster.isInLog = true),
    },
    write: async (command) => (server.state.formatVersion = command.level),
  };
  const witness = { formatVersion: null, asked: 0 };
  const timers = { now: 0 };
  const witnessFormatVersion = async () => (witness.asked++, witness.formatVersion);
  const options = {
    config: { maxFormatVersion: 0 },
    lan: { serverMembers: [] },
    timers,
    server,
    cluster,
    bootId: "a1",
    witnessFormatVersion,
    log() {},
  };
  const format = new GroupFormat(options as never);
  const round = (answers: object) => format.heard(new Map(Object.entries(answers)));
  const rounds = async (answers: object) => {
    for (let i = 0; i < 3; i++) await round(answers);
    return [server.state.formatVersion, ...format.holdUps.map(({ Name, Cause }) => `${Name}: ${Cause}`)];
  };
  return { format, server, witness, timers, round, rounds };
}
const says = (levels = {}, cluster = "id") => ({ cluster, levels: { min: 1, max: 6, life: "1", group: 5, ...levels } });

test("the format version rises after every server has reported support twice", async () => {
  const { round, server } = leaderOf("a", "b", "c");
  await round({ b: says(), c: says() });
  assert.equal(server.state.formatVersion, 5, "asked once");
  // One server restarted between the rounds. Either server may have run an older version in the meantime.
  await round({ b: says({ life: "2" }), c: says() });
  assert.equal(server.state.formatVersion, 5, "another life");
  await round({ b: says({ life: "2" }), c: says() });
  assert.equal(server.state.formatVersion, 6);
});

for (const [what, other, answer, outcome] of [
  ["a silent server", "c", undefined, [5, "c: silent"]],
  ["a server that lacks format 6", "c", says({ max: 5 }), [5, "c: version"]],
  ["a held server that lacks it", "c", says({ max: 4, unheld: 5 }), [5, "c: version"]],
  ["a held server", "c", says({ max: 5, unheld: 6 }), [5, "c: setting"]],
  ["a server that lacks the cluster's ID", "c", says({}, ""), [5, "c: silent"]],
  ["a read replica that lacks it", "replica", says({ max: 5 }), [5, "replica: version"]],
  ["a silent read replica", "replica", undefined, [6]],
] as const)
  test(`beside ${what}, the format version is ${outcome[0]}`, async () => {
    const { rounds } = leaderOf("a", "b", other);
    assert.deepEqual(await rounds({ b: says(), ...(answer && { [other]: answer }) }), outcome);
  });

test("the format version waits for the witness, which is not asked in every round", async () => {
  const { rounds, witness, timers } = leaderOf("a", "b", "witness");
  for (const [formatVersion, outcome] of [
    [null, [5, "witness: silent"]],
    [5, [5, "witness: version"]],
    [6, [6]],
  ]) {
    witness.formatVersion = formatVersion;
    timers.now += 60_000;
    assert.deepEqual(await rounds({ b: says() }), outcome);
  }
  assert.equal(witness.asked, 3);
});

test("only the leader raises the format version, and not while survivors of a recovery are still to rejoin", async () => {
  const follower = leaderOf("a");
  follower.server.leading = false;
  const recovered = leaderOf("a");
  recovered.server.group.recovery.isReadmitting = true;
  for (const { rounds } of [follower, recovered]) assert.deepEqual(await rounds({}), [5]);
});

test("a joining server must support a format version that has been proposed, but not applied", async () => {
  const { format, server, round } = leaderOf("a");
  server.write = () => Promise.reject(new Error("leadership lost"));
  assert.equal(format.needed, 5);
  await assert.rejects(round({}));
  assert.equal(format.needed, 6);
});
