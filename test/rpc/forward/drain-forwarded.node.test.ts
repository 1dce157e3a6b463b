// A server that stops gracefully fails none of the writes that other agents send through it.
import assert from "node:assert/strict";
import { test } from "node:test";
import { FORWARD_PATH } from "../../../src/rpc/forward/forward-request.ts";
import { Cluster, type Node } from "../../server/cluster.ts";

/** Stops the server that `caller` uses while it writes. Returns the distinct replies. */
async function repliesDuringStop(cluster: Cluster, caller: Node): Promise<string[]> {
  let used = "";
  const carry = cluster.carry.bind(cluster);
  cluster.carry = (sender, address, path, bytes, timeoutMs) => {
    if (sender === caller && path === FORWARD_PATH) used = address;
    return carry(sender, address, path, bytes, timeoutMs);
  };
  const replies: string[] = [];
  let keys = 0;
  let goal = Infinity;
  const writers = Array.from({ length: 4 }, async () => {
    while (keys < goal) replies.push((await caller.fetch("PUT", `/v1/kv/${keys++}?cas=0&dc=dc1`, "x")).text);
  });
  await cluster.until(() => replies.length > 20, "some writes");
  const server = cluster.nodes.find(({ address }) => address === used) as Node;
  await cluster.run(server.running!.handOver());
  await server.crash();
  goal = keys + 8;
  await cluster.run(Promise.all(writers));
  return [...new Set(replies)];
}

const options = { seed: 5, latencyMs: [2, 20] } as const;

test("writes from a client agent keep succeeding while a server shuts down", async (t) => {
  const cluster = await Cluster.start(3, options);
  t.after(() => cluster.stop());
  await cluster.untilLeader();
  const client = await cluster.join("client");
  await cluster.advance(2000);
  assert.deepEqual(await repliesDuringStop(cluster, client), ["true"]);
});

test("writes from another datacenter keep succeeding while a server shuts down", async (t) => {
  const cluster = await Cluster.federate(["dc1", "dc2"], 3, options);
  t.after(() => cluster.stop());
  await cluster.untilFederated();
  assert.deepEqual(await repliesDuringStop(cluster, cluster.leaderOf("dc2") as Node), ["true"]);
});

test("a stuck forwarded write delays a server's shutdown by about three seconds", async (t) => {
  const cluster = await Cluster.start(3, options);
  t.after(() => cluster.stop());
  await cluster.untilLeader();
  const client = await cluster.join("client");
  await cluster.advance(2000);
  const { servers } = cluster;
  for (const [at, server] of servers.entries()) cluster.cutPair(server, servers[(at + 1) % 3] as Node);
  await cluster.advance(10_000);
  void client.fetch("PUT", "/v1/kv/a", "x").catch(() => {});
  await cluster.advance(100);
  const startMs = cluster.nowMs;
  await cluster.run(Promise.all(servers.map(({ running }) => running!.handOver())));
  assert.equal(Math.round((cluster.nowMs - startMs) / 1000), 3);
});
