// Servers whose store consists of large values.
import assert from "node:assert/strict";
import { test } from "node:test";
import { kvPut } from "../../../src/endpoint/kv.ts";
import { askedBy, newRequest } from "../../../src/rpc/request.ts";
import { Cluster, type Node } from "../cluster.ts";

const VALUE_BYTES = 250_000;

async function put(node: Node, key: number, bytes = VALUE_BYTES): Promise<void> {
  let status = 0;
  const value = new Uint8Array(bytes).fill(node.server.appliedIndex);
  void node.fetch("PUT", `/v1/kv/large/${key}`, value).then((reply) => (status = reply.status));
  await node.cluster.until(() => status !== 0, "a put");
  assert.equal(status, 200);
}

const logged = (node: Node, start: string) => node.logs.filter(({ message }) => message.startsWith(start));

test("a new server on a slow link needs one snapshot, while the leader takes others", async (t) => {
  const raft = { snapshotThreshold: 1, trailingLogs: 8 };
  const cluster = await Cluster.start(1, { raft, platformOf: () => ({ cacheBytes: 1 << 20 }) });
  t.after(() => cluster.stop());
  const leader = await cluster.untilLeader();
  for (let key = 0; key < 32; key++) await put(leader, key);
  cluster.bytesPerMs = 1000;
  const added = await cluster.join();
  await cluster.until(() => logged(leader, "sending snapshot").length > 0, "a transfer");
  cluster.cut([added]);
  await cluster.advance(1000);
  const taken = logged(leader, "snapshot complete").length;
  for (let key = 0; key < 10; key++) await put(leader, key);
  await cluster.until(() => logged(leader, "snapshot complete").length > taken, "another snapshot");
  cluster.heal();
  await cluster.until(() => added.server.appliedIndex === leader.server.appliedIndex, "the new server", 120_000);
  assert.equal(added.server.state.hash(), leader.server.state.hash());
  assert.equal(logged(leader, "sending snapshot").length, 1);
});

test("a new server gets a new snapshot instead of a long log of large values", async (t) => {
  const cluster = await Cluster.start(1, { raft: { trailingLogs: 1 } });
  t.after(() => cluster.stop());
  const leader = await cluster.untilLeader();
  for (let times = 0; times < 36; times++) await put(leader, 0);
  await cluster.until(() => leader.server.raft.baseIndex > 0, "a snapshot", 120_000);
  for (let times = 0; times < 36; times++) await put(leader, 0);
  const { appliedIndex } = leader.server;
  const added = await cluster.join();
  await cluster.until(() => added.server.appliedIndex >= appliedIndex, "the new server");
  assert.ok(added.server.raft.baseIndex >= appliedIndex);
});

test("the leader keeps a large value once, inside its entry", async (t) => {
  const cluster = await Cluster.start(1);
  t.after(() => cluster.stop());
  const leader = await cluster.untilLeader();
  await put(leader, 7);
  const row = [...leader.server.state.snapshot().records()].find((each) => each.table === "kv");
  assert.ok(Buffer.from(row!.record.Value.buffer).includes("large/7"));
});

test("on small machines, writes beyond Raft's share wait, and one that is larger than the share passes", async (t) => {
  const cluster = await Cluster.start(3, { platformOf: () => ({ memoryBytes: 60 * VALUE_BYTES }) });
  t.after(() => cluster.stop());
  const leader = await cluster.untilLeader();
  // Like forwarded writes, these do not wait for the memory of HTTP bodies first.
  const put = (_: unknown, at: number) =>
    leader.running!.agent.route.command(
      newRequest(kvPut, { key: `${at}`, value: new Uint8Array(VALUE_BYTES), flags: 0 }, askedBy("")),
    );
  assert.deepEqual(new Set(await cluster.run(Promise.all(Array.from({ length: 10 }, put)))), new Set([true]));
});

for (const who of ["the leader", "the followers"])
  test(`while a snapshot of ${who} lags, a flood of large values slows down, and small writes do not`, async (t) => {
    const memory = { memoryBytes: 48 << 20, cacheBytes: 4 << 20 };
    const cluster = await Cluster.start(3, { platformOf: () => memory });
    t.after(() => cluster.stop());
    const leader = await cluster.untilLeader();
    const disk = Promise.withResolvers<void>();
    for (const { blobs } of cluster.nodes.filter((node) => (node === leader) === (who === "the leader"))) {
      const create = blobs.create.bind(blobs);
      blobs.create = (name) => disk.promise.then(() => create(name));
    }
    const msOf = async (work: () => Promise<unknown>): Promise<number> => {
      const startedMs = leader.server.timers.now;
      await work();
      return leader.server.timers.now - startedMs;
    };
    const flood = async (): Promise<void> => {
      for (let key = 0; key < 20; key++) await put(leader, key % 2);
    };
    await flood();
    assert.ok((await msOf(flood)) >= 2000);
    await cluster.advance(1000);
    assert.ok((await msOf(() => put(leader, 0, 100))) < 100);
    disk.resolve();
    await cluster.advance(1000);
    assert.ok((await msOf(flood)) < 2000);
    assert.equal(await cluster.untilLeader(), leader);
  });
