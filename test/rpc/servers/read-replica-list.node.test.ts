// Where a client agent sends its requests if there are read replicas.
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { decode, encode } from "../../../src/codec/value.ts";
import { decodeRequest } from "../../../src/rpc/wire/envelope.ts";
import { FORWARD_PATH, type WireRequest } from "../../../src/rpc/forward/forward-request.ts";
import { MESSAGE_PATH } from "../../../src/rpc/wire/raft-message-sender.ts";
import type { Node } from "../../server/cluster.ts";
import { ReplicaCluster } from "../../server/group/read-replicas.ts";

/** Records which servers get the client agents' calls about keys, and can delay Raft's entries to one server. */
class Watched extends ReplicaCluster {
  asked: Node[] = [];
  slow: { node: Node; ms: number } | null = null;

  override async carry(
    sender: Node,
    address: string,
    path: string,
    bytes: Uint8Array,
    timeoutMs: number,
  ): Promise<Uint8Array> {
    if (sender.kind === "client" && path === FORWARD_PATH) {
      const { name } = decode(decodeRequest(bytes).body) as WireRequest;
      if (name.startsWith("kv.")) this.asked.push(this.nodes.find((node) => node.address === address)!);
    }
    const { slow } = this;
    const kept = bytes.slice();
    if (path === MESSAGE_PATH && address === slow?.node.address && Buffer.from(kept).includes("slow"))
      await new Promise<void>((resolve) => this.at(this.nowMs + slow.ms, resolve));
    return await super.carry(sender, address, path, kept, timeoutMs);
  }

  /** Reads a key, and says which server answered and how long it took. */
  async read(client: Node, query: string): Promise<{ text: string; at: Node; tookMs: number }> {
    const startedMs = this.nowMs;
    const text = await this.text(client, `kv/slow?raw&${query}`);
    return { text, at: this.asked.at(-1)!, tookMs: this.nowMs - startedMs };
  }

  async client(): Promise<Node> {
    const client = await this.join("client");
    const { role } = client.running!.agent;
    await this.until(() => role.rememberedServers!.length === this.servers.length, "it knows all its servers", 2000);
    return client;
  }
}

async function start(t: TestContext, voterCount: number, replicaCount: number) {
  const cluster = new Watched(t);
  const servers = await cluster.begin(voterCount, replicaCount);
  const client = await cluster.client();
  await cluster.put(client, "slow", "1");
  return { cluster, client, ...servers };
}

test("client agents spread their reads over the read replicas, and write to voters", async (t) => {
  const { cluster, voters, replicas } = await start(t, 1, 2);
  const used = new Set<Node>();
  for (let i = 0; i < 5; i += 1) {
    const client = await cluster.client();
    await cluster.put(client, "slow", String(i));
    assert.equal(cluster.asked.at(-1), voters[0]);
    cluster.asked = [];
    for (const mode of ["stale", "", "consistent"]) assert.equal((await cluster.read(client, mode)).text, String(i));
    assert.equal(new Set(cluster.asked).size, 1, "an agent sticks to one");
    used.add(cluster.asked[0]!);
  }
  assert.deepEqual(
    [...used].map(({ name }) => name).sort(),
    replicas.map(({ name }) => name),
  );
});

test("a stale read through a client agent sees that agent's write, even if the read replica lags", async (t) => {
  const { cluster, client, replicas, leader } = await start(t, 1, 1);
  await cluster.read(client, "stale");
  for (const [ms, at] of [
    [100, replicas[0]!],
    [1500, leader],
  ] as const) {
    cluster.slow = { node: replicas[0]!, ms };
    await cluster.put(client, "slow", String(ms));
    const read = await cluster.read(client, "stale");
    assert.deepEqual([read.text, read.at.name], [String(ms), at.name]);
  }
});

test("a client agent stops reading from a read replica that gets heartbeats but no entries", async (t) => {
  const { cluster, client, replicas, leader } = await start(t, 1, 1);
  // Wait for the agent's own first writes.
  await cluster.advance(5000);
  await cluster.read(client, "stale");
  cluster.slow = { node: replicas[0]!, ms: 60_000 };
  await cluster.put(leader, "slow", "2");
  const texts: string[] = [];
  for (let i = 0; i < 15; i += 1) {
    await cluster.advance(500);
    texts.push((await cluster.read(client, "stale")).text);
  }
  assert.match(texts.join(""), /^1{1,3}2+$/);
  assert.equal(replicas[0]!.server.leader, leader.id);
});

test("reads fail over from a dead read replica at once, and return after its restart", async (t) => {
  const { cluster, client, replicas, leader } = await start(t, 1, 2);
  const first = (await cluster.read(client, "")).at;
  const second = replicas.find((node) => node !== first)!;
  for (const [dead, next] of [
    [first, second],
    [second, leader],
  ] as const) {
    await dead.crash();
    const { text, at, tookMs } = await cluster.read(client, "");
    assert.deepEqual([text, at.name, tookMs < 30], ["1", next.name, true]);
  }
  await first.restart();
  await cluster.advance(5000);
  assert.equal((await cluster.read(client, "")).at.name, first.name);
});

test("reads and blocking queries fail over from a read replica that is partitioned from the leader", async (t) => {
  const { cluster, client, replicas, leader } = await start(t, 1, 1);
  const replica = replicas[0]!;
  const idle = await cluster.client();
  const [{ ModifyIndex }] = JSON.parse(await cluster.text(idle, "kv/slow"));
  const blocked = ["", "&stale"].map((mode) => idle.fetch("GET", `/v1/kv/slow?raw&index=${ModifyIndex}${mode}`));
  await cluster.until(() => replica.server.blocked === 2, "they block at the replica");
  await cluster.read(client, "stale");
  cluster.cutPair(replica, leader);
  await cluster.put(leader, "slow", "2");
  await cluster.until(() => replica.server.leader === null, "it forgets its leader");
  const { text, at, tookMs } = await cluster.read(client, "stale");
  assert.deepEqual([text, at.name, tookMs < 30], ["2", leader.name, true]);
  for (const reply of await cluster.run(Promise.all(blocked), 3000)) assert.equal(reply.text, "2");
});

test("a stalled read replica delays only the first read, by two seconds", async (t) => {
  const { cluster, client, replicas, leader } = await start(t, 1, 1);
  cluster.cutPair(client, replicas[0]!);
  assert.ok((await cluster.read(client, "")).tookMs < 2100);
  for (let i = 0; i < 6; i += 1) {
    await cluster.advance(1000);
    const { at, tookMs } = await cluster.read(client, "");
    assert.deepEqual([at.name, tookMs < 30], [leader.name, true]);
  }
});

test("a client agent falls back to a read replica for writes and stale reads when voters are unreachable", async (t) => {
  const { cluster, client, replicas, leader } = await start(t, 1, 1);
  const replica = replicas[0]!;
  const write = async (): Promise<string> => {
    await cluster.run(client.fetch("PUT", "/v1/kv/slow", "2"));
    return cluster.asked.at(-1)!.name;
  };
  cluster.cutPair(client, leader);
  await write();
  assert.equal(await write(), replica.name);
  cluster.heal();
  await cluster.advance(5000);
  assert.equal(await write(), leader.name);
  await cluster.untilEqual();
  await leader.crash();
  for (let i = 0; i < 8; i += 1) {
    const { text, tookMs } = await cluster.read(client, "stale");
    assert.deepEqual([text, tookMs < 100], ["2", true]);
    await cluster.advance(700);
  }
});

test("a read replica that has not joined the Raft group refuses calls, so callers try another server", async (t) => {
  const { cluster, client, leader } = await start(t, 1, 0);
  const [replica] = cluster.make(1, true) as [Node];
  cluster.cutPair(replica, leader);
  await replica.start(null);
  await cluster.until(() => client.running!.agent.lan.servers.length === 2, "the agent knows it");
  assert.ok((await cluster.read(client, "")).tookMs < 30);
  // So does an agent of a released version.
  const call = encode({ name: "kv.put", args: {} });
  const reply = client.running!.agent.network.client.call(replica, FORWARD_PATH, call, 5000);
  await assert.rejects(cluster.run(reply, 300), { code: "unreachable" });
});
