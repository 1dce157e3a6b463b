// Sessions with `OutlivesNode`.
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { createAgent } from "../../src/index.ts";
import { startTestAgent, type TestBody } from "../support/agent.ts";
import { releasedMaker } from "../system/upgrades/released.ts";
import { Cluster, type Node } from "./cluster.ts";

const released = await releasedMaker();
const OUTLIVING = { TTL: "600s", NodeChecks: [], OutlivesNode: true };

const send = (node: Node, method: string, path: string, body?: TestBody) =>
  node.cluster.run(node.fetch(method, `/v1/${path}`, body));
const create = async (node: Node, more = {}): Promise<string> =>
  (await send(node, "PUT", "session/create", { ...OUTLIVING, ...more })).json().ID;
const info = async (node: Node, id: string) => (await send(node, "GET", `session/info/${id}`)).json()[0];

async function raised(t: TestContext) {
  const cluster = await Cluster.start(3, { reconnectTimeoutMs: 20_000 });
  t.after(() => cluster.stop());
  const leader = await cluster.untilLeader();
  await cluster.advance(3000);
  return { cluster, leader, other: cluster.nodes.find((node) => node !== leader)! };
}

const REMOVALS: Record<string, (node: Node, leader: Node) => Promise<unknown>> = {
  leave: (node) => node.cluster.run(node.running!.leave()).then(() => node.crash()),
  "force-leave": async (node, leader) => {
    await node.crash();
    await node.cluster.advance(15_000);
    await send(leader, "PUT", `agent/force-leave/${node.name}?prune`);
  },
  "the clean-up of a dead server": (node) => node.crash().then(() => node.cluster.join()),
};

for (const [how, remove] of Object.entries(REMOVALS))
  test(`a session with a TTL and no checks can keep its lock through ${how}`, async (t) => {
    const { cluster, leader, other } = await raised(t);
    const id = await create(other);
    for (const more of [{ OutlivesNode: false }, { TTL: "" }, { TTL: "0s" }, { NodeChecks: ["serfHealth"] }])
      assert.equal((await info(other, await create(other, more))).OutlivesNode, undefined);
    await send(other, "PUT", `kv/lock?acquire=${id}`);
    await remove(other, leader);
    await cluster.until(() => leader.server.state.node(other.name).value === null, "the node is gone", 90_000);
    const [left, ...rest] = (await send(leader, "GET", `session/node/${other.name}`)).json();
    assert.deepEqual([left.ID, left.OutlivesNode, rest], [id, true, []]);
    assert.equal((await send(leader, "PUT", `session/renew/${id}`)).status, 200);
    assert.equal((await send(leader, "GET", "kv/lock")).json()[0].Session, id);
    await cluster.untilEqual();
  });

test("a session that outlives its node needs none, survives a restore, and ends by its TTL", async (t) => {
  const { cluster, leader } = await raised(t);
  const id = await create(leader, { Node: "gone", TTL: "10s" });
  const { bytes } = await send(leader, "GET", "snapshot");
  await send(leader, "PUT", `session/destroy/${id}`);
  assert.equal((await send(leader, "PUT", "snapshot", bytes)).status, 200);
  assert.equal((await info(leader, id)).OutlivesNode, true);
  await cluster.until(() => leader.server.state.session(id).value === null, "the session expires");
});

test("the rules for its node's name still guard a session without a node", async (t) => {
  const acl = { enabled: true, default_policy: "deny", tokens: { initial_management: "root" } };
  const { fetch, stop } = await startTestAgent({ settings: { acl } });
  t.after(stop);
  const body = { ...OUTLIVING, Node: "gone" };
  const { ID } = (await fetch("PUT", "/v1/session/create?token=root", body)).json();
  for (const path of ["create", `renew/${ID}`, `destroy/${ID}`])
    assert.equal((await fetch("PUT", `/v1/session/${path}`, body)).status, 403);
  assert.deepEqual((await fetch("GET", "/v1/session/list")).json(), []);
});

test("beside a server of 0.8.0, OutlivesNode makes the same session on all, whoever leads", async (t) => {
  const cluster = await Cluster.start(3, { makerOf: ({ name }) => (name === "s1" ? released : createAgent) });
  t.after(() => cluster.stop());
  await cluster.advance(8000);
  for (const next of cluster.nodes.slice(0, 2).toReversed()) {
    if (cluster.leader !== next) await send(next, "POST", `operator/raft/transfer-leader?id=${next.id}`);
    await cluster.untilLeader([next]);
    for (const node of cluster.nodes) assert.equal((await info(node, await create(node))).OutlivesNode, true);
    await cluster.untilEqual();
  }
});
