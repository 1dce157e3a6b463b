// No quorum of steadier servers depends on a `-dev` server.
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { createAgent } from "../../../src/index.ts";
import { type } from "../../features/doctor/doctor-support.ts";
import { Cluster, Node } from "../../server/cluster.ts";
import { releasedMaker } from "../../system/upgrades/released.ts";

const released = await releasedMaker();

/**
 * Starts agents that join the first one. A word is "memory" or "disk" for `-dev`, "real" or "old" for an ordinary
 * server, or "client" or "old-client".
 */
async function started(t: TestContext, mix: string, bootstrapExpect = 1, settleMs = 45_000): Promise<Cluster> {
  const words = mix.split(" ");
  const wordOf = (node: Node): string => words[node.cluster.nodes.indexOf(node)]!;
  const cluster: Cluster = new Cluster({
    makerOf:
      (node) =>
      ({ bootstrap: _given, ...options }) =>
        (wordOf(node).startsWith("old") ? released : createAgent)(options),
    configOf: (node) => {
      const [first] = cluster.nodes as [Node];
      const dev = ["memory", "disk"].includes(wordOf(node));
      return {
        dev,
        dataDir: wordOf(node) === "memory" ? "" : "data",
        bootstrapExpect: node === first && !dev ? bootstrapExpect : 0,
        retryJoin: { addresses: node === first ? [] : [first.serfAddress], intervalMs: 30_000, attemptsMax: 0 },
      };
    },
  });
  for (const [at, word] of words.entries())
    cluster.nodes.push(new Node(cluster, at, word.endsWith("client") ? "client" : "server"));
  t.after(() => cluster.stop());
  for (const node of cluster.nodes) await node.start(null);
  await cluster.advance(settleMs);
  return cluster;
}

const votes = ({ nodes, leader }: Cluster): string =>
  nodes.map(({ id }) => leader!.server.group.servers.find((each) => each.id === id)?.voter).join(" ");

const idOf = (node: Node): string => node.running!.agent.serverRole.forming.cluster.value;

const put = async (node: Node): Promise<number> =>
  (await node.cluster.run(node.fetch("PUT", "/v1/kv/a", node.name))).status;

for (const [mix, wanted] of [
  ["real memory", "true false"],
  ["real disk", "true false"],
  ["old memory", "true false"],
  ["disk memory", "true false"],
  ["memory real", "false true"],
  ["memory disk", "false true"],
] as const)
  test(`of the servers "${mix}", the steadier one goes on writing when the other is silent`, async (t) => {
    const cluster = await started(t, mix);
    assert.equal(votes(cluster), wanted);
    const steady = cluster.leader!;
    const dev = cluster.nodes.find((node) => node !== steady)!;
    assert.equal(await put(dev), 200);
    assert.equal((await cluster.run(dev.fetch("GET", "/v1/kv/a?raw"))).text, dev.name);
    cluster.cut([dev]);
    await cluster.advance(30_000);
    assert.equal(await put(steady), 200);
    cluster.heal();
    await cluster.advance(90_000);
    assert.equal(votes(cluster), wanted);
    assert.equal(await put(dev), 200);
  });

for (const mix of ["memory memory memory", "disk disk disk", "disk real real"])
  test(`the servers "${mix}" all vote`, async (t) => assert.equal(votes(await started(t, mix)), "true true true"));

test("servers that expect three give a -dev server no vote", async (t) => {
  const cluster = await started(t, "real memory real real", 3);
  assert.equal(votes(cluster), "true false true true");
});

for (const client of ["client", "old-client"])
  test(`the stale reads of a ${client} do not go to the -dev server`, async (t) => {
    const cluster = await started(t, `real memory ${client}`);
    const [real, dev, agent] = cluster.nodes as [Node, Node, Node];
    await put(real);
    const query = t.mock.method(dev.server.requests, "query");
    assert.equal((await cluster.run(agent.fetch("GET", "/v1/kv/a?raw&stale"))).text, real.name);
    assert.deepEqual(
      query.mock.calls.filter((call) => call.arguments[0].endpoint.name.startsWith("kv.")),
      [],
    );
  });

/** Starts a server whose data was in memory again. */
async function startAfresh(node: Node): Promise<void> {
  await node.crash();
  node.wipe();
  node.renew();
  await node.restart();
}

test("a server that waits for its peers is not taken over", async (t) => {
  const cluster = await started(t, "real memory", 3);
  assert.ok(cluster.nodes.every(({ server }) => !server.hasRaftState));
  assert.equal(cluster.nodes[1]!.logs.filter(({ message }) => message.includes("waits for the cluster of")).length, 1);
});

for (const awayMs of [0, 2000, 20_000])
  test(`a client agent stays with a server that is down, if -dev restarts after ${awayMs} ms`, async (t) => {
    const cluster = await started(t, "real memory client");
    const [real, dev, client] = cluster.nodes as [Node, Node, Node];
    await real.crash();
    await dev.crash();
    await cluster.advance(awayMs);
    await startAfresh(dev);
    await cluster.advance(60_000);
    assert.equal(await put(client), 500);
    await real.restart();
    await cluster.advance(30_000);
    assert.equal(await put(client), 200);
    assert.equal((await cluster.run(real.fetch("GET", "/v1/kv/a?raw"))).text, client.name);
  });

test("a -dev server that becomes another cluster before it is missed does not enter the pool as that", async (t) => {
  const cluster = await started(t, "real memory client");
  const [real, dev, client] = cluster.nodes as [Node, Node, Node];
  const { pool } = dev.running!.agent.lan;
  await pool.setTags({ ...pool.self.tags, cluster: "0" });
  await cluster.advance(3000);
  for (const node of [real, client])
    assert.deepEqual(
      new Set(node.running!.agent.members(false).map(({ Tags }) => Tags.cluster)),
      new Set([idOf(real)]),
    );
});

test("the pool forgets a failed -dev server within two minutes", async (t) => {
  const cluster = await started(t, "real memory");
  await cluster.nodes[1]!.crash();
  await cluster.until(() => cluster.nodes[0]!.running!.agent.members(false).length === 1, "it is gone", 110_000);
});

for (const log of ["memory", "disk"])
  test(`a client agent follows its only server, which is -dev in ${log}, through an empty restart`, async (t) => {
    const cluster = await started(t, `${log} client`);
    const [dev, client] = cluster.nodes as [Node, Node];
    assert.equal(client.running!.agent.lan.pool.self.tags.cluster, idOf(dev));
    await dev.crash();
    await cluster.until(() => client.running!.agent.lan.servers.length === 0, "the client has missed it");
    await startAfresh(dev);
    await cluster.advance(30_000);
    assert.equal(await put(client), 200);
  });

for (const [mix, wanted] of [
  ["real real memory", "true true false"],
  ["real memory disk", "true false false"],
] as const)
  test(`the servers "${mix}" are enough for bootstrap_expect, and -dev gets no vote`, async (t) =>
    assert.equal(votes(await started(t, mix, 3)), wanted));

test("a -dev server that has been counted bootstraps no cluster of its own while it is cut off", async (t) => {
  const cluster = await started(t, "real real memory", 3, 0);
  const dev = cluster.nodes[2]!;
  await cluster.until(() => cluster.nodes[0]!.server.hasRaftState, "the group begins");
  cluster.cut([dev]);
  await cluster.advance(60_000);
  assert.ok(!dev.server.hasRaftState);
  cluster.heal();
  await cluster.advance(30_000);
  assert.equal(votes(cluster), "true true false");
});

for (const [mix, afterMs] of [
  ["real memory disk", 20_000],
  ["real memory real", 2000],
] as const)
  test(`the only voter of "${mix}" hands over to the steadiest server when it leaves`, async (t) => {
    const cluster = await started(t, mix, 1, afterMs);
    const [voter, dev] = cluster.nodes as [Node, Node];
    assert.equal(votes(cluster), "true false false");
    await cluster.run(voter.running!.leave());
    await voter.crash();
    assert.equal(await put(dev), 200);
    assert.equal(cluster.leader, cluster.nodes[2]);
  });

test("the only voter hands its cluster to no server in memory, and has it when it returns", async (t) => {
  const cluster = await started(t, "real memory");
  const [real, dev] = cluster.nodes as [Node, Node];
  await put(real);
  await cluster.run(real.running!.leave());
  await real.crash();
  assert.equal(await put(dev), 500);
  assert.ok(real.logs.some(({ message }) => message.endsWith("start this one again")));
  await dev.crash();
  await real.restart();
  assert.equal((await cluster.run(real.fetch("GET", "/v1/kv/a?raw"))).text, real.name);
});

test("a cluster that -dev has started in memory returns to it", async (t) => {
  const cluster = await started(t, "memory real");
  const [dev, real] = cluster.nodes as [Node, Node];
  assert.equal(votes(cluster), "false true");
  await cluster.run(real.running!.leave());
  await real.crash();
  assert.equal(await put(dev), 200);
});

test("the only voter keeps its vote if the -dev server has died just before it leaves", async (t) => {
  const cluster = await started(t, "real disk");
  const [real, dev] = cluster.nodes as [Node, Node];
  await dev.crash();
  await cluster.run(real.running!.leave());
  await real.crash();
  await real.restart();
  assert.equal(await put(real), 200);
});

test("a server that has handed over to -dev can recover its data when that one is gone", async (t) => {
  const cluster = await started(t, "memory real");
  const [dev, real] = cluster.nodes as [Node, Node];
  await put(real);
  await cluster.run(real.running!.leave());
  await real.crash();
  await dev.crash();
  await real.restart();
  assert.match((await cluster.run(real.fetch("GET", "/v1/kv/a"))).text, /the last copy is here: .*raft recover/);
  const { code, out, err } = await type(real, "operator raft recover");
  assert.equal(code, 0, out + err);
  assert.equal((await cluster.run(real.fetch("GET", "/v1/kv/a?raw"))).text, real.name);
});
