// No quorum of steadier servers depends on a `-dev` server.
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { createAgent } from "../../../src/index.ts";
import { Cluster, Node } from "../../server/cluster.ts";
import { releasedMaker } from "../../system/upgrades/released.ts";

const released = await releasedMaker("0.4.0");

/**
 * Starts agents that join the first one. A word is "memory" or "disk" for `-dev`, "real" or "old" for an ordinary
 * server, or "client" or "old-client".
 */
async function started(t: TestContext, mix: string, bootstrapExpect = 1): Promise<Cluster> {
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
  await cluster.advance(45_000);
  return cluster;
}

const votes = ({ nodes, leader }: Cluster): string =>
  nodes.map(({ id }) => leader!.server.group.servers.find((each) => each.id === id)?.voter).join(" ");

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

test("servers that expect three do not count a -dev server as a founder", async (t) => {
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
