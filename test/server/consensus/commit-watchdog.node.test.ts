// Writes end when the leader's log stops, wherever they were made, and wait for as long as it moves.
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import type { LogBatch, Peers } from "../../../src/platform.ts";
import { Cluster, type Node } from "../cluster.ts";

/** As on a stream with heartbeats, a forwarded request does not time out for minutes. */
const patientPeers = (node: Node): Peers => ({
  call: (address, path, body, timeoutMs) =>
    node.cluster.carry(node, address, path, body, path.startsWith("/gossip/") ? timeoutMs : 300_000),
});

async function start(t: TestContext, size: number, datacenters = ["dc1"]) {
  const cluster = await Cluster.federate(datacenters, size, { platformOf: (node) => ({ peers: patientPeers(node) }) });
  t.after(() => cluster.stop());
  const client = await cluster.join("client");
  await cluster.advance(5000);
  await cluster.run(client.fetch("PUT", "/v1/kv/old", "x"));
  return { cluster, client, leader: cluster.leaderOf("dc1")! };
}

function delaySyncs({ log }: Node, synced: (batch: LogBatch) => Promise<void>): void {
  const append = log.append.bind(log);
  Object.assign(log, { append: (batch: LogBatch) => synced(batch).then(() => append(batch)) });
}

for (const [whose, size, bytes] of [
  ["the only server's", 1, 1],
  ["both followers'", 3, 1],
  ["both followers'", 3, 100_000],
] as const)
  test(`if ${whose} syncs hang, writes of ${bytes} bytes end in 30 s at every agent, and reads go on`, async (t) => {
    const { cluster, client, leader } = await start(t, size, ["dc1", "dc2"]);
    const { ID } = (await cluster.run(client.fetch("PUT", "/v1/session/create", { TTL: "60s" }))).json();
    const disk = Promise.withResolvers<void>();
    for (const node of cluster.serversOf("dc1"))
      if (size === 1 || node !== leader) delaySyncs(node, () => disk.promise);
    const everywhere = async (method: string, target: string, withinMs: number, expected: RegExp) => {
      const body = method === "PUT" && target.startsWith("kv") ? "y".repeat(bytes) : undefined;
      const replies = cluster.nodes.map((node) => node.fetch(method, `/v1/${target}dc=dc1`, body));
      for (const { status, text } of await cluster.run(Promise.all(replies), withinMs))
        assert.match(`${status} ${text}`, expected);
    };
    await everywhere("PUT", "kv/held?", 30_000, /^500 .*committed nothing for 20 s.* may still be applied/);
    await everywhere("PUT", "kv/refused?", 1000, /^500 .*Nothing was done/);
    await everywhere("GET", "kv/old?raw&stale&", 1000, /^200 x/);
    await everywhere("GET", "kv/old?raw&", 1000, /^200 x/);
    await everywhere("PUT", `session/renew/${ID}?`, 1000, /^200/);
    assert.equal(leader.logs.filter(({ message }) => message.includes("committed nothing")).length, 1);

    disk.resolve();
    await cluster.advance(100);
    await everywhere("PUT", "kv/new?", 1000, /^200 true/);
    await everywhere("GET", "kv/refused?", 1000, /^404/);
  });

test("10,000 writes that wait minutes for a slow disk all succeed", async (t) => {
  const { cluster, client, leader } = await start(t, 1);
  const startedMs = cluster.nowMs;
  let freeMs = 0;
  delaySyncs(leader, ({ entries }) => {
    freeMs = Math.max(freeMs, cluster.nowMs) + 15 * entries.length;
    return new Promise((resolve) => cluster.at(freeMs, resolve));
  });
  const writes = [];
  while (writes.length < 10_000) {
    writes.push(client.fetch("PUT", `/v1/kv/k${writes.length}`, "x"));
    if (writes.length % 1000 === 0) await cluster.advance(100);
  }
  const replies = await cluster.run(Promise.all(writes), 200_000);
  assert.deepEqual(new Set(replies.map(({ text }) => text.trim())), new Set(["true"]));
  assert.ok(cluster.nowMs - startedMs > 120_000);
});

test("a small write waits behind a large one that takes 40 s to reach the followers", async (t) => {
  const { cluster, client, leader } = await start(t, 3);
  cluster.bytesPerMs = 10;
  const writes = [leader.fetch("PUT", "/v1/kv/large", "x".repeat(400_000)), client.fetch("PUT", "/v1/kv/small", "x")];
  for (const { status, text } of await cluster.run(Promise.all(writes), 200_000)) assert.equal(status, 200, text);
});
