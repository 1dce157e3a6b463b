// Servers return at new addresses one by one, as in a rollout on Kubernetes, while another datacenter asks them.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Cluster, type Node } from "../../server/cluster.ts";
import { testConfig } from "../../support/agent.ts";

/** An election with the default timings, and a ping that gets no answer. */
const GAP_MS_MAX = 3000;
/** `-dev` probes fifty times as often. */
const usual = testConfig({ flags: ["-server", "-data-dir=unused", "-bind=127.0.0.1"] });
const timings = (node: Node) => ({
  raft: usual.raft,
  gossipLan: { ...usual.gossipLan, advertiseAddress: node.host },
  gossipWan: { ...usual.gossipWan!, advertiseAddress: node.host },
});

/** Reads through a server until the returned function is called. That returns the longest time without an answer. */
function keepAsking(cluster: Cluster, asker: Node): () => number {
  let answeredMs = cluster.nowMs;
  let longestMs = 0;
  let isOver = false;
  const ask = async (): Promise<void> => {
    const { status } = await asker.fetch("GET", "/v1/kv/a?dc=dc1");
    if (status === 200) {
      longestMs = Math.max(longestMs, cluster.nowMs - answeredMs);
      answeredMs = cluster.nowMs;
    }
    if (!isOver) cluster.at(cluster.nowMs + 200, () => void ask());
  };
  void ask();
  return () => {
    isOver = true;
    return Math.max(longestMs, cluster.nowMs - answeredMs);
  };
}

for (const old of ["refuses", "is silent"])
  for (const seed of [1, 2, 3])
    test(`another datacenter hardly notices servers that move, if the old address ${old} (seed ${seed})`, async (t) => {
      const cluster = await Cluster.federate(["dc1", "dc2"], 3, { seed, configOf: timings });
      t.after(() => cluster.stop());
      await cluster.run(cluster.leaderOf("dc1")!.fetch("PUT", "/v1/kv/a", "x"));
      await cluster.advance(5000);
      const askers = cluster.serversOf("dc2").map((asker) => keepAsking(cluster, asker));
      for (const server of cluster.serversOf("dc1")) {
        await cluster.run(server.running!.handOver());
        await server.crash();
        if (old === "is silent") cluster.cut([server]);
        server.move();
        await server.restart();
        const isReady = (): boolean =>
          cluster
            .leaderOf("dc1")
            ?.server.raft.configuration.servers.some(({ address }) => address === server.address) === true &&
          server.server.reads.catchUp.isDone;
        await cluster.until(isReady, `${server.name} is back`, 60_000);
      }
      await cluster.untilFederated();
      await cluster.advance(1000);
      const gapsMs = askers.map((stop) => Math.round(stop()));
      t.diagnostic(`longest gaps: ${gapsMs.join(", ")} ms`);
      assert.ok(Math.max(...gapsMs) < GAP_MS_MAX);
    });
