// `-dev` servers that are given addresses to join.
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { createAgent } from "../../../src/index.ts";
import { Cluster, Node } from "../../server/cluster.ts";

/** Servers that have not started. Each list names the positions of those that one of them joins. */
function devServers(t: TestContext, joins: number[][], isDev = (_at: number) => true): Cluster {
  const cluster: Cluster = new Cluster({
    makerOf:
      () =>
      ({ bootstrap: _given, ...options }) =>
        createAgent(options),
    configOf: (node) => {
      const at = cluster.nodes.indexOf(node);
      const addresses = joins[at]!.map((other) => cluster.nodes[other]!.serfAddress);
      return { dev: isDev(at), retryJoin: { addresses, intervalMs: 30_000, attemptsMax: 0 } };
    },
  });
  for (const at of joins.keys()) cluster.nodes.push(new Node(cluster, at));
  t.after(() => cluster.stop());
  return cluster;
}

async function assertOneGroup(cluster: Cluster, order: number[]): Promise<void> {
  for (const at of order) {
    await cluster.nodes[at]!.start(null);
    await cluster.advance(1000);
  }
  await cluster.advance(40_000);
  for (const node of cluster.nodes) {
    const { text } = await cluster.run(node.fetch("GET", "/v1/status/peers"));
    assert.equal(JSON.parse(text).length, order.length, node.name);
  }
}

test("they become voters of the server that they join", (t) =>
  assertOneGroup(devServers(t, [[], [0], [0]]), [0, 1, 2]));

test("that server may start a moment later", (t) => assertOneGroup(devServers(t, [[], [0], [0]]), [2, 1, 0]));

test("servers that all join each other found one group", (t) => {
  const all = [0, 1, 2];
  return assertOneGroup(devServers(t, [all, all, all]), [2, 1, 0]);
});

test("it does not wait for a server that would never bootstrap a group, and then gives up its vote", async (t) => {
  const cluster = devServers(t, [[1], [0]], (at) => at === 1);
  for (const node of cluster.nodes) await node.start(null);
  await cluster.advance(40_000);
  for (const { server } of cluster.nodes)
    assert.deepEqual(
      cluster.nodes.map(({ id }) => server.group.servers.find((each) => each.id === id)?.voter),
      [true, false],
    );
});

test("one that finds nobody still answers its first write", async (t) => {
  const cluster = devServers(t, [[1], []]);
  await cluster.nodes[0]!.start(null);
  assert.equal((await cluster.run(cluster.nodes[0]!.fetch("PUT", "/v1/kv/a", "1"))).status, 200);
});
