// A group's level rises only when no server can still be running an older version.
import assert from "node:assert/strict";
import { test } from "node:test";
import { GroupLevel, spokenLevels } from "../../../src/agent/serving/group-level.ts";
import type { Server } from "../../../src/server/server.ts";

interface Fake {
  leading: boolean;
  state: { level: number };
  group: { recovery: { isReadmitting: boolean }; isReadReplica(id: string): boolean };
  raft: { id: string; configuration: { servers: { id: string; witness?: true }[] } };
  write(command: { level: number }): Promise<unknown>;
}

/** A group of these servers, led by "a", in a build that supports levels 1 and 2. */
function leaderOf(...ids: string[]): { level: GroupLevel; server: Fake } {
  const server: Fake = {
    leading: true,
    state: { level: 1 },
    group: { recovery: { isReadmitting: false }, isReadReplica: (id) => id === "replica" },
    raft: { id: "a", configuration: { servers: ids.map((id) => ({ id })) } },
    write: async (command) => (server.state.level = command.level),
  };
  return { server, level: new GroupLevel(server as unknown as Server, 2, "life", () => {}) };
}
const says = (max: number, life: string): unknown => ({ min: 1, max, life, group: 1 });
const round = (answers: Record<string, unknown>): ReadonlyMap<string, ReturnType<typeof spokenLevels>> =>
  new Map(Object.entries(answers).map(([id, said]) => [id, spokenLevels(said)]));

test("the cluster's feature level rises after every server has reported support twice", async () => {
  const { level, server } = leaderOf("a", "b", "c");
  await level.heard(round({ b: says(2, "b1"), c: says(2, "c1") }));
  assert.equal(server.state.level, 1, "asked once");
  // One server restarted between the rounds. Either server may have run an older version in the meantime.
  await level.heard(round({ b: says(2, "b2"), c: says(2, "c1") }));
  assert.equal(server.state.level, 1, "another life");
  await level.heard(round({ b: says(2, "b2"), c: says(2, "c1") }));
  assert.equal(server.state.level, 2);
});

test("an outdated read replica blocks a feature level upgrade, but an unresponsive replica does not", async () => {
  const silent = leaderOf("a", "b", "replica");
  const old = leaderOf("a", "b", "replica");
  for (let i = 0; i < 2; i += 1) {
    await silent.level.heard(round({ b: says(2, "b1") }));
    await old.level.heard(round({ b: says(2, "b1"), replica: says(1, "r1") }));
  }
  assert.deepEqual([silent.server.state.level, old.server.state.level], [2, 1]);
});

test("only the leader raises the feature level, and only when all servers are up and upgraded", async () => {
  const silent = leaderOf("a", "b", "c");
  const old = leaderOf("a", "b", "c");
  const follower = leaderOf("a", "b", "c");
  follower.server.leading = false;
  for (let i = 0; i < 3; i += 1) {
    await silent.level.heard(round({ b: says(2, "b1") }));
    // Version 0.1.0 reports no level.
    await old.level.heard(round({ b: says(2, "b1"), c: undefined }));
    await follower.level.heard(round({ b: says(2, "b1"), c: says(2, "c1") }));
  }
  for (const { server } of [silent, old, follower]) assert.equal(server.state.level, 1);
});

test("a single server raises the feature level immediately, even with a witness", async () => {
  const { level, server } = leaderOf("a");
  server.raft.configuration.servers.push({ id: "w", witness: true });
  await level.heard(round({}));
  assert.equal(server.state.level, 2);
});

test("the feature level rises only when the configuration needs it", async () => {
  const { server } = leaderOf("a");
  await new GroupLevel(server as unknown as Server, 1, "life", () => {}).heard(round({}));
  assert.equal(server.state.level, 1);
});

test("a server waits for other survivors before raising the feature level after a quorum recovery", async () => {
  const { level, server } = leaderOf("a");
  server.group.recovery.isReadmitting = true;
  await level.heard(round({}));
  assert.equal(server.state.level, 1);
});

test("a joining server must support a feature level that has already been proposed", async () => {
  const { level, server } = leaderOf("a");
  server.write = () => Promise.reject(new Error("leadership lost"));
  assert.equal(level.needed, 1);
  await assert.rejects(level.heard(round({})));
  assert.equal(level.needed, 2);
});

test("a server with a missing or malformed feature level report counts as version 0.1.0", () => {
  for (const said of [undefined, null, 1, {}, { min: 1, max: "2", life: "", group: 1 }])
    assert.deepEqual(spokenLevels(said), { min: 1, max: 1, life: "", group: 1 });
});

test("a new feature level is logged once, even if two upgrade attempts overlap", async () => {
  const { server } = leaderOf("a");
  server.write = ({ level }) => Promise.resolve().then(() => (server.state.level = level));
  const lines: string[] = [];
  const level = new GroupLevel(server as unknown as Server, 2, "life", (line) => void lines.push(line));
  await Promise.all([level.heard(round({})), level.heard(round({}))]);
  assert.equal(lines.length, 1);
});
