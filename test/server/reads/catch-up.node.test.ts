// A server that has not caught up since its start, on virtual time. test/system/clusters/cold-start.slow.ts has real processes.
import assert from "node:assert/strict";
import { test } from "node:test";
import { MANAGEMENT, ok, ROOT, said, withAcls } from "../acl/acl-cluster.ts";
import { Cluster, type ClusterOptions, type Node } from "../cluster.ts";

const NO_LEADER = "500 No cluster leader";
const WEB = JSON.stringify({ Node: "n", Address: "10.9.9.9", Service: { Service: "web", Port: 80 } });
const SNAPSHOTS: ClusterOptions["raft"] = { snapshotThreshold: 20, snapshotIntervalMs: 1000 };

async function withCluster(size: number, options: ClusterOptions, body: (cluster: Cluster) => Promise<void>) {
  const cluster = await (size === 1 ? Cluster.start(1) : Cluster.startByJoin(size, { seed: 1, ...options }));
  try {
    const leader = await cluster.untilLeader();
    await ok(leader, "PUT kv/a", "1");
    await ok(leader, "PUT catalog/register", WEB);
    await cluster.untilEqual();
    await body(cluster);
  } finally {
    await cluster.stop();
  }
}

/** Stops all servers, and starts the first again. */
async function powerCut(cluster: Cluster): Promise<Node> {
  const { servers } = cluster;
  for (const server of servers) await server.crash();
  await cluster.run(servers[0]!.restart());
  return servers[0]!;
}

async function untilSnapshot(cluster: Cluster): Promise<void> {
  const leader = await cluster.untilLeader();
  const index = leader.server.appliedIndex;
  for (let i = 0; i < 25; i++) await ok(leader, "PUT kv/filler", String(i));
  await cluster.until(() => cluster.servers.every(({ server }) => server.raft.snapshotIndex > index), "snapshots");
}

test("a restarted server refuses stale reads until it has a leader, even through a client agent", () =>
  withCluster(3, {}, async (cluster) => {
    const client = await cluster.join("client");
    await cluster.advance(3000);
    assert.match(await said(client, "GET health/service/web?cached"), /^200 .*10\.9\.9\.9/s);
    const lone = await powerCut(cluster);
    await cluster.advance(3000);
    const reads = ["kv/a?stale", "kv/a?stale&index=1&wait=1s", "kv/a?stale&at=5", "catalog/services?stale"];
    reads.push(
      "health/service/web?stale",
      "catalog/nodes?cached",
      "snapshot?stale",
      "history?stale",
      "watch/kv/a?stale",
    );
    for (const node of [lone, client])
      for (const read of reads) assert.equal(await said(node, `GET ${read}`), NO_LEADER, `${node.name} ${read}`);
    assert.match(await said(client, "GET health/service/web?cached"), /^200 .*10\.9\.9\.9/s);
    assert.match(await said(lone, "GET operator/raft/configuration?stale"), /^200 /);
    assert.doesNotMatch(await said(lone, "GET agent/metrics"), /state\.nodes/);

    await cluster.run(cluster.servers[1]!.restart());
    await cluster.untilLeader();
    await cluster.advance(1000);
    // Once is enough, and it needs no read in between.
    await cluster.servers[1]!.crash();
    await cluster.until(() => lone.server.leader === null, "the leader is lost");
    assert.equal(await said(lone, "GET kv/a?stale&raw"), "200 1");
    await cluster.advance(20_000);
    assert.match(await said(lone, "GET agent/metrics"), /state\.nodes/);
  }));

test("a client agent sends a stale read to a server that has the data", () =>
  withCluster(3, {}, async (cluster) => {
    const client = await cluster.join("client");
    await cluster.advance(3000);
    for (const restarted of cluster.servers) {
      await restarted.crash();
      for (const other of cluster.servers) if (other !== restarted) cluster.cutPair(restarted, other);
      await cluster.run(restarted.restart());
      assert.equal(await said(client, "GET kv/a?stale&raw"), "200 1");
      assert.equal(restarted.server.reads.catchUp.isDone, false);
      cluster.heal();
      await cluster.until(() => restarted.server.reads.catchUp.isDone, "it catches up");
    }
  }));

test("a new server never answers from its empty store", () =>
  withCluster(3, {}, async (cluster) => {
    const added = await cluster.join();
    assert.equal(added.server.reads.catchUp.isDone, false);
    assert.equal(await said(added, "GET kv/a?stale&raw"), "200 1");
  }));

test("time spent waiting for a leader counts toward a blocking query's wait", () =>
  withCluster(3, {}, async (cluster) => {
    const lone = await powerCut(cluster);
    const startedMs = cluster.nowMs;
    cluster.at(startedMs + 2000, () => void cluster.servers[1]!.restart());
    assert.equal(await said(lone, "GET kv/a?stale&raw&index=1000&wait=8s"), "200 1");
    assert.ok(cluster.nowMs - startedMs < 8600, `${cluster.nowMs - startedMs} ms`);
  }));

test("a single server answers at once after a restart", () =>
  withCluster(1, {}, async (cluster) => {
    const single = await powerCut(cluster);
    const startedMs = cluster.nowMs;
    assert.equal(await said(single, "GET kv/a?stale&raw"), "200 1");
    assert.ok(cluster.nowMs - startedMs < 50, `${cluster.nowMs - startedMs} ms`);
  }));

test("a restarted server without a leader answers another datacenter's stale read with a no-leader error", async () => {
  const cluster = await Cluster.federate(["dc1", "dc2"], 3, { seed: 1 });
  try {
    const here = cluster.leaderOf("dc1")!;
    await ok(here, "PUT kv/a?dc=dc2", "1");
    const there = cluster.serversOf("dc2");
    for (const server of there) await server.crash();
    await cluster.run(there[0]!.restart());
    assert.equal(await said(here, "GET kv/a?stale&dc=dc2"), "500 No cluster leader in datacenter 'dc2'");
  } finally {
    await cluster.stop();
  }
});

test("a restarted server without a leader refuses a token that was deleted after its last snapshot", () =>
  withCluster(3, { config: withAcls(), raft: SNAPSHOTS }, async (cluster) => {
    const leader = await cluster.untilLeader();
    const { AccessorID, SecretID } = await ok(leader, "PUT acl/token", JSON.stringify(MANAGEMENT));
    await untilSnapshot(cluster);
    await ok(leader, `DELETE acl/token/${AccessorID}`);
    await cluster.untilEqual();
    const lone = await powerCut(cluster);
    assert.notEqual(lone.server.state.aclToken(AccessorID).value, null, "the snapshot has the token");
    for (const read of ["kv/a?stale", "snapshot?stale", "acl/token/self?stale"])
      assert.equal(await said(lone, `GET ${read}`, undefined, SecretID), NO_LEADER, read);
    for (const read of ["agent/self", "agent/members", "operator/raft/recovery", "operator/raft/configuration?stale"]) {
      assert.match(
        await said(lone, `GET ${read}`, undefined, SecretID),
        /^500 No cluster leader: .*initial_management/,
      );
      assert.match(await said(lone, `GET ${read}`, undefined, ROOT), /^200 [[{]\s*["{]/, read);
    }
    assert.equal(await said(lone, "GET status/leader", undefined, ""), '200 ""');
    const { Lead, LastIndex } = await ok(lone, "GET operator/raft/recovery");
    await ok(lone, `PUT operator/raft/recovery?lead=${Lead}&index=${LastIndex}`);
    assert.equal(await said(lone, "GET kv/a?stale&raw"), "200 1");
    assert.equal(await said(lone, "GET kv/a?stale", undefined, SecretID), "403 ACL not found");
  }));

test("a management token can start a quorum recovery on a lone server whose log has no token revocations", () =>
  withCluster(3, { config: withAcls(), raft: SNAPSHOTS }, async (cluster) => {
    const { SecretID } = await ok(await cluster.untilLeader(), "PUT acl/token", JSON.stringify(MANAGEMENT));
    await untilSnapshot(cluster);
    const lone = await powerCut(cluster);
    assert.equal(await said(lone, "GET kv/a?stale", undefined, SecretID), NO_LEADER);
    const { Lead, LastIndex } = await ok(lone, "GET operator/raft/recovery", undefined, SecretID);
    await ok(lone, `PUT operator/raft/recovery?lead=${Lead}&index=${LastIndex}`, undefined, SecretID);
    assert.equal(await said(lone, "GET kv/a?stale&raw", undefined, SecretID), "200 1");
  }));
