// A server leads before it knows the cluster's ID, as after a full disk kept it from storing the ID.
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { CLUSTER_ID_BLOB } from "../../../src/agent/pool/cluster-id.ts";
import { CLUSTER_PATH } from "../../../src/rpc/which-cluster.ts";
import { Cluster, type Node } from "../../server/cluster.ts";

const HELLO_PATH = "/rpc/1/hello";
const idOf = (node: Node): string => node.running!.agent.serverRole.forming.cluster.value;

/** Three founders, and a server that joined them later. Calls to the paths in `lost` never arrive. */
async function grown(t: TestContext) {
  const cluster = await Cluster.startByJoin(3);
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

async function restartWithoutId(node: Node): Promise<void> {
  await node.crash();
  await node.blobs.delete(CLUSTER_ID_BLOB);
  await node.restart();
  await node.cluster.untilLeader();
  await node.cluster.advance(1000);
  assert.equal(idOf(node), "");
}

async function makeLeader(node: Node): Promise<void> {
  const { cluster } = node;
  const leader = await cluster.untilLeader();
  await cluster.run(leader.fetch("POST", `/v1/operator/raft/transfer-leader?id=${node.id}`));
  await cluster.untilLeader([node]);
}

test("a leader that has lost the cluster's ID takes it from the other servers", async (t) => {
  const { cluster, late, lost, id } = await grown(t);
  lost.add(HELLO_PATH);
  await restartWithoutId(late);
  await makeLeader(late);
  await cluster.until(() => idOf(late) !== "", "it has an ID");
  assert.equal(idOf(late), id);

  lost.clear();
  await cluster.advance(15_000);
  for (const node of cluster.nodes) assert.equal(idOf(node), id, node.name);
});

test("such a leader chooses no ID while nobody answers, and asks again", async (t) => {
  const { cluster, late, lost, id } = await grown(t);
  lost.add(HELLO_PATH).add(CLUSTER_PATH);
  await restartWithoutId(late);
  await makeLeader(late);
  await cluster.advance(10_000);
  assert.equal(idOf(late), "");

  lost.delete(CLUSTER_PATH);
  await cluster.until(() => idOf(late) !== "", "it has an ID");
  assert.equal(idOf(late), id);
});

test("a later leader chooses an ID if no server has one", async (t) => {
  const { cluster, late, lost } = await grown(t);
  lost.add(HELLO_PATH);
  for (const node of cluster.nodes) node.running!.agent.serverRole.forming.cluster.take("");
  await makeLeader(late);
  await cluster.until(() => idOf(late) !== "", "it has an ID");

  lost.clear();
  await cluster.until(() => cluster.nodes.every((node) => idOf(node) === idOf(late)), "all have that ID");
});

test("such a leader takes the ID from the first answer, and does not wait for a silent server", async (t) => {
  const { cluster, late, lost, id } = await grown(t);
  lost.add(HELLO_PATH);
  await restartWithoutId(late);
  const silent = cluster.nodes.find((node) => node !== late && node !== cluster.leader)!;
  const carry = cluster.carry.bind(cluster);
  cluster.carry = (sender, address, path, bytes, timeoutMs) =>
    path === CLUSTER_PATH && address.startsWith(`${silent.host}:`)
      ? new Promise(() => {})
      : carry(sender, address, path, bytes, timeoutMs);
  await makeLeader(late);
  await cluster.until(() => idOf(late) !== "", "it has an ID", 1000);
  assert.equal(idOf(late), id);
});

for (const [others, served] of [
  ["have none", CLUSTER_PATH],
  ["are too old to be asked", "/rpc/1/unknown"],
])
  test(`a later leader chooses an ID although a server is down, if the others ${others}`, async (t) => {
    const { cluster, late, lost } = await grown(t);
    lost.add(HELLO_PATH);
    for (const node of cluster.nodes) node.running!.agent.serverRole.forming.cluster.take("");
    await cluster.nodes.find((node) => node !== late && node !== cluster.leader)!.crash();
    const carry = cluster.carry.bind(cluster);
    cluster.carry = (sender, address, path, bytes, timeoutMs) =>
      carry(sender, address, path === CLUSTER_PATH ? served : path, bytes, timeoutMs);
    await makeLeader(late);
    await cluster.until(() => idOf(late) !== "", "it has an ID", 3000);
  });
