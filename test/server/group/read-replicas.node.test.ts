// Read replicas as members of the group. test/rpc/servers/read-replica-list.node.test.ts has the client agents' side.
import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../../src/util/bytes.ts";
import { decode, queryPacket } from "../../dns/ask.ts";
import type { Node } from "../cluster.ts";
import { ReplicaCluster } from "./read-replicas.ts";

/** Longer than autopilot needs to promote or demote. */
const SETTLED_MS = 15_000;
const RECOVERY = "/v1/operator/raft/recovery";

test("a read replica answers every kind of read, forwards writes, and never gets a vote", async (t) => {
  const cluster = new ReplicaCluster(t);
  const { voters, replicas, leader } = await cluster.begin(2, 2);
  const replica = replicas[0]!;
  const json = async (path: string) => JSON.parse(await cluster.text(replica, path));
  await cluster.put(replica, "a", "1");
  for (const mode of ["", "&consistent", "&stale"]) assert.equal(await cluster.text(replica, `kv/a?raw${mode}`), "1");
  const [{ ModifyIndex }] = await json("kv/a");
  const blocked = ["", "&consistent", "&stale"].map((mode) =>
    replica.fetch("GET", `/v1/kv/a?raw&index=${ModifyIndex}${mode}`),
  );
  await cluster.until(() => replica.server.blocked === 3, "they block at the replica");
  await cluster.put(leader, "a", "2");
  for (const reply of blocked) assert.equal((await cluster.run(reply)).text, "2");
  const packet = replica.running!.dns(queryPacket("A", "s1.node.consul"), "udp", "10.0.0.9");
  assert.equal(decode((await cluster.run(Promise.resolve(packet)))!).answers?.length, 1);

  await cluster.advance(SETTLED_MS);
  await cluster.untilGroup(voters, replicas);
  const state = await json("operator/autopilot/state");
  const ids = (nodes: readonly Node[]): string[] => nodes.map(({ id }) => id);
  assert.deepEqual(
    [state.Healthy, state.FailureTolerance, state.Voters, state.ReadReplicas],
    [true, 0, ids(voters), ids(replicas)],
  );
  const { ReadReplica, Status, NodeType } = state.Servers[replica.id];
  assert.deepEqual([ReadReplica, Status, NodeType], [true, "non-voter", "read-replica"]);
  assert.deepEqual(
    await json("status/peers"),
    voters.map(({ address }) => address),
  );
  const listed = await json('catalog/service/consul?filter=ServiceMeta.read_replica=="true"');
  assert.deepEqual(
    listed.map(({ Node }) => Node),
    ["s3", "s4"],
  );
  const { DebugConfig, Member } = await json("agent/self");
  assert.deepEqual([DebugConfig.ReadReplica, Member.Tags.read_replica, Member.Tags.nonvoter], [true, "1", "1"]);
  const transfer = await cluster.run(leader.fetch("POST", `/v1/operator/raft/transfer-leader?id=${replica.id}`));
  assert.match(transfer.text, /only be transferred to another voting server/);
});

test("read replicas do not count towards bootstrap_expect", async (t) => {
  const cluster = new ReplicaCluster(t);
  cluster.expect = 3;
  const voters = cluster.make(3, false);
  const replicas = cluster.make(3, true);
  for (const node of [...replicas, ...voters.slice(0, 2)]) await node.start(null);
  await cluster.advance(3000);
  assert.ok(cluster.nodes.every((node) => node.running === null || !node.server.hasRaftState));
  await voters[2]!.start(null);
  await cluster.untilGroup(voters, replicas);
});

test("a voter that missed the bootstrap can still join after a read replica has joined", async (t) => {
  const cluster = new ReplicaCluster(t);
  cluster.expect = 3;
  const voters = cluster.make(3, false);
  const replicas = cluster.make(1, true);
  for (const node of cluster.nodes) await node.start(null);
  await cluster.until(() => voters.some(({ server }) => server.hasRaftState), "one has bootstrapped");
  const late = voters.find(({ server }) => !server.hasRaftState)!;
  await late.crash();
  await cluster.untilGroup(voters, replicas);
  await late.restart();
  await cluster.untilGroup(voters, replicas);
  await cluster.untilEqual();
});

test("a voter is demoted when restarted with read_replica, and promoted when restarted without it", async (t) => {
  const cluster = new ReplicaCluster(t);
  const { voters, leader } = await cluster.begin(3, 0);
  const [changed, other] = voters.filter((node) => node !== leader) as [Node, Node];
  await other.crash();
  await cluster.restartAs(changed, true);
  await cluster.advance(SETTLED_MS);
  await cluster.untilGroup(voters, []);
  await cluster.put(changed, "a", "the quorum needs it");
  await other.restart();
  await cluster.untilGroup([leader, other], [changed]);
  await cluster.restartAs(changed, false);
  await cluster.untilGroup(voters, []);
});

test("a sole server with read_replica remains leader until an ordinary server can take over", async (t) => {
  const cluster = new ReplicaCluster(t);
  const { leader } = await cluster.begin(1, 0);
  await cluster.restartAs(leader, true);
  await cluster.advance(SETTLED_MS);
  await cluster.put(leader, "a", "1");
  const heir = await cluster.join();
  await cluster.untilGroup([heir], [leader]);
  assert.equal(await cluster.text(leader, "kv/a?raw"), "1");
});

test("a partitioned read replica delays no write, is removed, and rejoins when the partition heals", async (t) => {
  const cluster = new ReplicaCluster(t);
  const { voters, replicas, leader } = await cluster.begin(1, 2);
  const [lost, other] = replicas as [Node, Node];
  await cluster.put(lost, "a", "1");
  await cluster.untilEqual();
  cluster.cut([lost]);
  const startedMs = cluster.nowMs;
  await cluster.put(leader, "a", "2");
  assert.ok(cluster.nowMs - startedMs < 10);
  await cluster.until(() => lost.server.leader === null, "it forgets its leader", 2000);
  const stale = await cluster.run(lost.fetch("GET", "/v1/kv/a?raw&stale"));
  assert.deepEqual([stale.text, stale.header("X-Consul-KnownLeader")], ["1", "false"]);
  await cluster.untilGroup(voters, [other]);
  cluster.heal();
  await cluster.untilGroup(voters, replicas);
  assert.equal(await cluster.text(lost, "kv/a?raw"), "2");
});

for (const isAhead of [false, true])
  test(`in a quorum recovery, a read replica ${isAhead ? "with the newest log leads temporarily" : "follows a voter with the same log"}`, async (t) => {
    const cluster = new ReplicaCluster(t);
    // The read replica has the lowest id, which wins a tie between voters.
    const [replica] = cluster.make(1, true) as [Node];
    cluster.expect = 3;
    const voters = cluster.make(3, false);
    for (const node of cluster.nodes) await node.start(null);
    await cluster.untilGroup(voters, [replica]);
    await cluster.advance(1000);
    const leader = cluster.leader!;
    const [survivor, other] = voters.filter((node) => node !== leader) as [Node, Node];
    if (isAhead) cluster.cutPair(survivor, leader);
    await cluster.put(leader, "a", "1");
    await cluster.advance(50);
    for (const node of [leader, other]) await node.crash();
    await cluster.until(() => [survivor, replica].every(({ server }) => server.leader === null), "nobody leads");
    const { Refusal, Lead, LastIndex } = JSON.parse(await cluster.text(survivor, RECOVERY.slice(4)));
    assert.deepEqual([Refusal, Lead], ["", (isAhead ? replica : survivor).id]);
    assert.equal((await cluster.run(survivor.fetch("PUT", `${RECOVERY}?lead=${Lead}&index=${LastIndex}`))).status, 200);
    await cluster.untilGroup([survivor], [replica]);
    assert.equal(await cluster.text(survivor, "kv/a?raw"), "1");
  });

test("a peers.json recovery excludes a non-voter that has applied more entries than the only voter", async (t) => {
  const cluster = new ReplicaCluster(t);
  const { voters, replicas, leader } = await cluster.begin(3, 2);
  const [survivor, other] = voters.filter((node) => node !== leader) as [Node, Node];
  const [ahead, behind] = replicas as [Node, Node];
  cluster.cut([survivor, behind]);
  for (let i = 0; i < 5; i += 1) await cluster.put(leader, "a", "1");
  await cluster.advance(50);
  for (const node of [leader, other, survivor]) await node.crash();
  cluster.heal();
  const peers = [survivor, ...replicas].map((node) => ({
    id: node.id,
    address: node.address,
    non_voter: node !== survivor,
  }));
  await survivor.raftFiles.write("peers.json", utf8(JSON.stringify(peers)));
  ahead.mayStop = true;
  await survivor.restart();
  await cluster.untilGroup([survivor], [behind]);
  await cluster.until(() => ahead.stoppedWith !== null, "it stops");
  assert.match(ahead.logs.map(({ fields }) => String(fields?.["error"])).join(), /was left out of its group/);
});
