// Servers return at new addresses one by one, as in a rollout on Kubernetes, while another datacenter asks them.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createAgent } from "../../../src/index.ts";
import { Cluster, type Node } from "../../server/cluster.ts";
import { testConfig } from "../../support/agent.ts";
import { releasedMaker } from "../../system/upgrades/released.ts";

/** What an asker may lose beyond the datacenter's own clients. A ping to a silent address takes 1.5 s. */
const MORE_MS_MAX = 2000;
/** `-dev` probes fifty times as often. */
const usual = testConfig({ flags: ["-server", "-data-dir=unused", "-bind=127.0.0.1"] });
const timings = (node: Node) => ({
  raft: usual.raft,
  gossipLan: { ...usual.gossipLan, advertiseAddress: node.host },
  gossipWan: { ...usual.gossipWan!, advertiseAddress: node.host },
});

/** Tries until the returned function is called. That returns the longest time without a success. */
function keepTrying(cluster: Cluster, succeeds: () => Promise<boolean>): () => number {
  let succeededMs = cluster.nowMs;
  let longestMs = 0;
  let isOver = false;
  const attempt = async (): Promise<void> => {
    if (await succeeds()) {
      longestMs = Math.max(longestMs, cluster.nowMs - succeededMs);
      succeededMs = cluster.nowMs;
    }
    if (!isOver) cluster.at(cluster.nowMs + 200, () => void attempt());
  };
  void attempt();
  return () => {
    isOver = true;
    return Math.round(Math.max(longestMs, cluster.nowMs - succeededMs));
  };
}

const released = await releasedMaker();
const CASES = [
  ...[1, 2, 3].map((seed) => ({ seed, old: "refuses", isUpgrade: false })),
  ...[1, 2, 3].map((seed) => ({ seed, old: "is silent", isUpgrade: false })),
  { seed: 4, old: "is silent", isUpgrade: true },
];

for (const { seed, old, isUpgrade } of CASES)
  test(`another datacenter hardly notices servers that move${isUpgrade ? " from 0.8.0" : ""}, if the old address ${old} (seed ${seed})`, async (t) => {
    // Each server of dc1 is upgraded as it moves, and one of dc2 stays behind.
    const isOld = ({ name, datacenter, host }: Node): boolean =>
      isUpgrade && (datacenter === "dc1" ? host.startsWith("10.0") : name === "s6");
    const makerOf = (node: Node) => (isOld(node) ? released : createAgent);
    const cluster = await Cluster.federate(["dc1", "dc2"], 3, { seed, configOf: timings, makerOf });
    t.after(() => cluster.stop());
    await cluster.run(cluster.leaderOf("dc1")!.fetch("PUT", "/v1/kv/a", "x"));
    await cluster.advance(5000);
    const askers = cluster
      .serversOf("dc2")
      .filter((node) => !isOld(node))
      .map((asker) => keepTrying(cluster, async () => (await asker.fetch("GET", "/v1/kv/a?dc=dc1")).status === 200));
    const writing = keepTrying(cluster, async () => {
      const late = new Promise<null>((resolve) => cluster.at(cluster.nowMs + 200, () => resolve(null)));
      return (await Promise.race([cluster.leaderOf("dc1")?.fetch("PUT", "/v1/kv/b", "x"), late]))?.status === 200;
    });
    for (const server of cluster.serversOf("dc1")) {
      await cluster.run(server.running!.handOver());
      await server.crash();
      if (old === "is silent") cluster.cut([server]);
      server.move();
      await server.restart();
      const isReady = (): boolean =>
        cluster.leaderOf("dc1")?.server.raft.configuration.servers.some(({ address }) => address === server.address) ===
          true && server.server.reads.catchUp.isDone;
      await cluster.until(isReady, `${server.name} is back`, 60_000);
    }
    await cluster.untilFederated();
    await cluster.advance(1000);
    const gapsMs = askers.map((stop) => stop());
    const ownMs = writing();
    t.diagnostic(`longest gaps: ${gapsMs.join(", ")} ms, and ${ownMs} ms for writes in dc1`);
    assert.ok(Math.max(...gapsMs) < ownMs + MORE_MS_MAX);
  });
