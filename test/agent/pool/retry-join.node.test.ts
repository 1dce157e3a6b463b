// Agents that start during a partition find a few peers and finish their `retry_join`. After it heals, they must find
// all the others, although neither side has ever heard of the other. Runs on virtual time.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Cluster, type ClusterOptions, Node, type NodeKind } from "../../server/cluster.ts";
import { testConfig } from "../../support/agent.ts";

/** Longer than a join's timeout, so that each join finishes with only the reachable agents. */
const CUT_MS = 15_000;
const TOGETHER_MS = 10_000;
/** Consul's default gossip timings. The fast `-dev` timings would dominate the test's run time. */
const LAN = {
  ...testConfig({ flags: ["-dev"] }).gossipLan,
  gossipIntervalMs: 200,
  probeIntervalMs: 1000,
  probeTimeoutMs: 500,
};

const options = (seed: number): ClusterOptions => ({
  seed,
  configOf: ({ host }) => ({ gossipLan: { ...LAN, advertiseAddress: host } }),
});

const aliveIn = (node: Node): string =>
  (node.running?.agent.members(false) ?? []).flatMap(({ Name, Status }) => (Status === 1 ? [Name] : [])).join();

/** True if each of these agents knows exactly this set. */
const knowEachOther = (nodes: readonly Node[]): boolean => {
  const names = nodes.map(({ name }) => name).sort();
  return nodes.every((node) => aliveIn(node) === names.join());
};

async function reunite(cluster: Cluster, island: readonly Node[]): Promise<void> {
  await cluster.advance(CUT_MS);
  assert.ok(knowEachOther(island), "they have found each other, and nobody else");
  cluster.heal();
  await cluster.until(() => knowEachOther(cluster.nodes), "all are in one pool", TOGETHER_MS);
}

/** Adds agents to the cluster, cuts them off from it, and starts them. */
async function startApart(cluster: Cluster, kinds: readonly NodeKind[]): Promise<Node[]> {
  const island = kinds.map((kind, at) => new Node(cluster, cluster.nodes.length + at, kind));
  cluster.nodes.push(...island);
  cluster.cut(island);
  for (const node of island) await node.start(null);
  return island;
}

async function withCluster(cluster: Cluster, body: () => Promise<void>): Promise<void> {
  try {
    await body();
  } finally {
    await cluster.stop();
  }
}

test("a datacenter that restarts in two halves merges again, even without retry_join", async () => {
  const cluster = await Cluster.start(5, options(61));
  await withCluster(cluster, async () => {
    await cluster.join("client");
    await cluster.until(() => knowEachOther(cluster.nodes), "all are there");
    cluster.options.config = { retryJoin: { addresses: [], intervalMs: 1000, attemptsMax: 0 } };
    const island = cluster.nodes.slice(3);
    cluster.cut(island);
    for (const node of cluster.nodes) await node.crash();
    for (const node of cluster.nodes) await node.restart();
    await reunite(cluster, island);
  });
});

test("two new servers that found only each other still join the datacenter", async () => {
  const cluster = await Cluster.start(3, options(62));
  await withCluster(cluster, async () => {
    await cluster.untilLeader();
    const island = await startApart(cluster, ["server", "server"]);
    await reunite(cluster, island);
  });
});

test("client agents that found only each other still join the datacenter", async () => {
  const cluster = await Cluster.start(1, options(63));
  await withCluster(cluster, async () => {
    await cluster.untilLeader();
    const island = await startApart(cluster, ["client", "client"]);
    await reunite(cluster, island);
  });
});

test("servers that start in two separate groups bootstrap a single Raft cluster", async () => {
  const cluster = new Cluster(options(64));
  await withCluster(cluster, async () => {
    cluster.expect = 4;
    await startApart(cluster, ["server", "server"]);
    const island = await startApart(cluster, ["server", "server"]);
    await reunite(cluster, island);
    await cluster.untilLeader();
  });
});

test("a client agent without retry_join reconnects when its only server leaves and returns", async () => {
  const cluster = await Cluster.start(1, options(65));
  await withCluster(cluster, async () => {
    const [server] = cluster.nodes as [Node];
    const client = await cluster.join("client");
    await cluster.until(() => knowEachOther(cluster.nodes), "both are there");
    cluster.options.config = { retryJoin: { addresses: [], intervalMs: 1000, attemptsMax: 0 } };
    await client.crash();
    await client.restart();
    await cluster.until(() => knowEachOther(cluster.nodes), "they remember each other");
    server.mayStop = true;
    assert.equal((await cluster.run(server.fetch("PUT", "/v1/agent/leave"))).status, 200);
    await cluster.until(() => server.stoppedWith === 0, "it ends");
    await server.crash();
    await cluster.advance(CUT_MS);
    await server.restart();
    await cluster.until(() => knowEachOther(cluster.nodes), "all are in one pool", TOGETHER_MS);
  });
});
