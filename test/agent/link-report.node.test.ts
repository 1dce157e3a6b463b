// The log tells a slow link from an agent that is short of CPU.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Cluster } from "../server/cluster.ts";

for (const starved of ["s1", "c2", null])
  test(`if calls take 600 ms, a client agent's log names ${starved ? `the CPU of ${starved}` : "the link"}`, async (t) => {
    const cluster = await Cluster.start(1);
    t.after(() => cluster.stop());
    const server = await cluster.untilLeader();
    const client = await cluster.join("client");
    await cluster.advance(5000);
    const { network, links } = client.running!.agent;
    const stalls = cluster.nodes.find(({ name }) => name === starved)?.running!.agent.instruments.stalls;
    cluster.latencyMs = [300, 300];
    for (let seconds = 0; seconds < 60; seconds++) {
      stalls?.add(cluster.nowMs, 600);
      // As the heartbeats of a stream do.
      network.client.linkTo({ address: server.address }).measured(601 + seconds);
      await cluster.advance(1000);
    }
    const named = client.logs.flatMap(({ message, fields }) =>
      message.includes("short of CPU") ? [fields?.["node"]] : message === "a link is slow" ? [null] : [],
    );
    assert.deepEqual([named, links.slowness(server.address) === null], [[starved], starved !== null]);
  });
