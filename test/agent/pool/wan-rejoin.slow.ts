// Datacenters that lose contact must rejoin, through `retry_join_wan` or the members saved before a restart. This must
// work even if a third datacenter has given up on one of them. Runs on virtual time, with the default retry interval.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { AgentConfig } from "../../../src/config/agent-config.ts";
import { Cluster, type Node } from "../../server/cluster.ts";
import { testConfig } from "../../support/agent.ts";

/** The default of `retry_interval_wan`. */
const INTERVAL_MS = 30_000;
/** Time for one call between datacenters, and for gossip to spread the result. */
const NEWS_MS = 4000;
/** How long failed members are remembered (`reconnect_timeout_wan`). */
const LONG_MS = 72 * 3_600_000;
const SHORT_MS = 60_000;
const WAN = testConfig({ flags: ["-dev"] }).gossipWan as NonNullable<AgentConfig["gossipWan"]>;

const wanStatus = (node: Node, name: string): number | undefined =>
  node.running?.agent.members(true).find(({ Name }) => Name === name)?.Status;

const said = (node: Node, text: string): number => node.logs.filter(({ message }) => message.includes(text)).length;

/** Starts datacenters with two servers each. All but dc1 join through these addresses. */
async function withDatacenters(
  names: readonly string[],
  addresses: readonly string[],
  seed: number,
  forgetMs: number,
  body: (cluster: Cluster) => Promise<void>,
): Promise<void> {
  const cluster = await Cluster.federate(names, 2, {
    seed,
    configOf: ({ host, datacenter }) => ({
      gossipWan: { ...WAN, advertiseAddress: host, port: 8302, reconnectTimeoutMs: forgetMs },
      retryJoinWan: { addresses: datacenter === "dc1" ? [] : [...addresses], intervalMs: INTERVAL_MS, attemptsMax: 0 },
    }),
  });
  try {
    await body(cluster);
  } finally {
    await cluster.stop();
  }
}

/** Cuts off dc2 until dc1 gives up on it. Meanwhile dc3 restarts and finds only dc1. */
async function estrange(cluster: Cluster, change: (node: Node) => void): Promise<void> {
  cluster.cutLink("dc1", "dc2");
  cluster.cutLink("dc2", "dc3");
  const [first] = cluster.serversOf("dc1") as [Node];
  await cluster.until(
    () => ["s3.dc2", "s4.dc2"].every((name) => wanStatus(first, name) === 4),
    "dc1 gives dc2 up",
    120_000,
  );
  const third = cluster.serversOf("dc3");
  for (const node of third) await node.crash();
  for (const node of third) change(node);
  for (const node of third) await node.restart();
  await cluster.until(() => third.every((node) => wanStatus(node, "s1.dc1") === 1), "dc3 finds dc1", 120_000);
  await cluster.advance(3 * INTERVAL_MS);
  for (const node of third) assert.notEqual(wanStatus(node, "s3.dc2"), 1);
}

test("a server finds another datacenter through saved addresses when its join target cannot reach that datacenter", async () => {
  for (const seed of [51, 52])
    await withDatacenters(["dc1", "dc2", "dc3"], ["10.0.0.1:8302"], seed, LONG_MS, async (cluster) => {
      await estrange(cluster, () => {});
      // Keep dc1 and dc2 apart, so that dc3 cannot learn of dc2 through dc1.
      cluster.heal();
      cluster.cutLink("dc1", "dc2");
      const third = cluster.serversOf("dc3");
      const isKnown = (): boolean =>
        third.every((node) => ["s3.dc2", "s4.dc2"].every((name) => wanStatus(node, name) === 1));
      await cluster.until(isKnown, "dc3 finds dc2", INTERVAL_MS + NEWS_MS);
      const reply = await cluster.run((third[0] as Node).fetch("PUT", "/v1/kv/a?dc=dc2", "x"));
      assert.equal(reply.text, "true");
    });
});

test("servers without saved members find each datacenter by their configured addresses", async () => {
  await withDatacenters(["dc1", "dc2", "dc3"], ["10.0.0.1:8302", "10.0.1.3:8302"], 54, LONG_MS, async (cluster) => {
    await estrange(cluster, (node) => void node.blobs.delete("serf/remote.snapshot"));
    const third = cluster.serversOf("dc3");
    for (const node of third) {
      assert.equal(wanStatus(node, "s3.dc2"), undefined);
      // The message is logged once, regardless of retries.
      assert.equal(said(node, "(WAN) an address cannot be joined, will keep trying"), 1);
    }
    cluster.heal();
    cluster.cutLink("dc1", "dc2");
    const isKnown = (): boolean => third.every((node) => wanStatus(node, "s4.dc2") === 1);
    await cluster.until(isKnown, "dc3 finds dc2", INTERVAL_MS + NEWS_MS);
    await cluster.advance(INTERVAL_MS);
    for (const node of third)
      assert.equal(said(node, "(WAN) an address that could not be joined is in the pool now"), 1);
  });
});

test("datacenters reconnect after a partition that outlasts their member lists", async () => {
  await withDatacenters(["dc1", "dc2"], ["10.0.0.1:8302"], 55, SHORT_MS, async (cluster) => {
    cluster.cutLink("dc1", "dc2");
    const first = cluster.serversOf("dc1");
    const second = cluster.serversOf("dc2");
    const isForgotten = (nodes: readonly Node[], name: string): boolean =>
      nodes.every((node) => wanStatus(node, name) === undefined);
    await cluster.until(
      () => isForgotten(first, "s3.dc2") && isForgotten(second, "s1.dc1"),
      "each has forgotten the other",
      240_000,
    );
    await cluster.advance(3 * INTERVAL_MS);
    for (const node of second) assert.equal(said(node, "cannot be joined, will keep trying"), 1);
    cluster.heal();
    await cluster.untilFederated(INTERVAL_MS + NEWS_MS);
  });
});
