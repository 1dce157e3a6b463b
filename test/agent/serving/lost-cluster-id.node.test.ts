// A server has lost its file `cluster-id`, as after a full disk. Below format 6, nothing else holds the ID.
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { CLUSTER_ID_BLOB } from "../../../src/agent/pool/cluster-id.ts";
import { MemoryLogStore } from "../../../src/host/memory-store.ts";
import { CLUSTER_PATH } from "../../../src/rpc/servers/which-cluster.ts";
import { Cluster, type Node } from "../../server/cluster.ts";

const HELLO_PATH = "/rpc/1/hello";
const idOf = (node: Node): string => node.running!.agent.serverRole.forming.cluster.value;

/** Three initial servers, and a server that joined them later. Calls to the paths in `lost` never arrive. */
async function grown(t: TestContext, maxFormatVersion = 5) {
  const cluster = await Cluster.startByJoin(3, { config: { maxFormatVersion } });
  t.after(() => cluster.stop());
  await cluster.untilLeader();
  const late = await cluster.join();
  await cluster.join();
  await cluster.until(() => cluster.leader?.server.group.health.failureTolerance === 2, "five voters", 120_000);
  const lost = new Set<string>();
  const carry = cluster.carry.bind(cluster);
  cluster.carry = (sender, address, path, bytes, timeoutMs) =>
    carry(sender, lost.has(path) ? "10.255.0.1:8300" : address, path, bytes, timeoutMs);
  return { cluster, late, lost, id: idOf(late) };
}

async function restartWithoutId(...nodes: Node[]): Promise<void> {
  for (const node of nodes) await node.crash();
  for (const node of nodes) {
    await node.blobs.delete(CLUSTER_ID_BLOB);
    await node.raftFiles.delete("founding");
    await node.restart();
  }
}

test("at format 6, the log gives the ID back at once", async (t) => {
  const { cluster, id } = await grown(t, 0);
  await restartWithoutId(...cluster.nodes);
  for (const node of cluster.nodes) assert.equal(idOf(node), id);
  for (const { blobs } of cluster.nodes)
    assert.equal(new TextDecoder().decode((await blobs.read(CLUSTER_ID_BLOB))!), id);
});

test("a server takes no entry until another server of its group has told it the ID", async (t) => {
  const { cluster, late, lost, id } = await grown(t);
  lost.add(HELLO_PATH).add(CLUSTER_PATH);
  await restartWithoutId(late);
  await cluster.advance(10_000);
  assert.deepEqual([idOf(late), late.server.leader], ["", null]);

  lost.delete(CLUSTER_PATH);
  await cluster.until(() => late.server.leader !== null, "it follows", 3000);
  assert.equal(idOf(late), id);
});

test("a majority without the ID takes it from the one server that has it, also if that is down at first", async (t) => {
  const { cluster, late, id } = await grown(t);
  await late.crash();
  const others = cluster.nodes.filter((node) => node !== late);
  await restartWithoutId(...others);
  const leader = await cluster.untilLeader(others);
  await cluster.advance(5000);
  assert.equal(idOf(leader), "", "a new ID would shut the other server out");
  assert.equal((await cluster.run(leader.fetch("PUT", "/v1/kv/a", "x"))).text, "true");
  assert.ok(leader.logs.some(({ message }) => /lacks the cluster's ID.*start or remove it/.test(message)));

  await late.restart();
  await cluster.until(() => cluster.nodes.every((node) => idOf(node) === id), "all have the ID");
  await cluster.untilEqual();
});

for (const isOneDown of [false, true])
  test(`a leader chooses an ID if no server has one${isOneDown ? ", once a dead server is removed" : ""}`, async (t) => {
    const { cluster, late } = await grown(t);
    const running = cluster.nodes.filter((node) => !isOneDown || node !== late);
    if (isOneDown) await late.crash();
    await restartWithoutId(...running);
    const agree = () => running.every((node) => idOf(node) !== "" && idOf(node) === idOf(running[0]!));
    await cluster.until(agree, "all have one ID", 180_000);
  });

test("a log from before format 6 that has no file is refused once its cluster is at 6", async (t) => {
  const { cluster, id } = await grown(t);
  const [old, ...others] = cluster.nodes.toSorted((a, b) => Number(a.server.leading) - Number(b.server.leading));
  const kept = await old!.log.load();
  const disk = new MemoryLogStore();
  await disk.append({ hardState: kept.hardState, entries: kept.entries });
  for (const { running } of cluster.nodes) running!.reload({ ...running!.agent.config, maxFormatVersion: 0 });
  await cluster.until(() => others.every(({ server }) => server.state.formatVersion === 6), "format 6");
  await old!.crash();
  old!.log = disk;
  await old!.blobs.delete(CLUSTER_ID_BLOB);
  await old!.raftFiles.delete("founding");
  await old!.restart();
  await cluster.advance(10_000);
  assert.deepEqual([idOf(old!), old!.server.leader, idOf(others[0]!)], ["", null, id]);
  assert.match((await cluster.run(old!.fetch("GET", "/v1/kv/a"))).text, /another cluster counts on.*join-as-new/);
});
