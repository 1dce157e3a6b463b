// `?proconsul-cluster` on machines. test/runtimes/cloudflare/cluster-pin.node.test.ts has the Worker.
import assert from "node:assert/strict";
import { test } from "node:test";
import { makeConfiguration } from "../../src/raft/configuration.ts";
import { Cluster, type Node } from "../server/cluster.ts";
import { startTestAgent } from "../support/agent.ts";

const HEADER = "X-Proconsul-Cluster";
const send = (node: Node, method: string, path: string) => node.cluster.run(node.fetch(method, `/v1/${path}`));
const idAt = async (node: Node) => (await send(node, "GET", "status/leader?proconsul-cluster")).header(HEADER);

test("all agents give one cluster ID, also after a restart, and a server that returns empty refuses it", async (t) => {
  const cluster = await Cluster.startByJoin(3, { config: { dev: false, dataDir: "data" } });
  t.after(() => cluster.stop());
  await cluster.join("client");
  const id = await idAt(await cluster.untilLeader());
  assert.ok(id);
  await cluster.advance(5000);
  for (const node of cluster.nodes) {
    const reply = await send(node, "PUT", `kv/a?proconsul-cluster=${id}`);
    assert.deepEqual([reply.text, reply.header(HEADER)], ["true", id]);
  }
  await cluster.stop();
  for (const node of cluster.nodes) {
    await node.restart();
    assert.equal(await idAt(node), id);
  }

  const stray = cluster.nodes[0]!;
  cluster.cut([stray]);
  await stray.crash();
  stray.wipe();
  await stray.restart();
  const early = await send(stray, "GET", `kv/a?stale&proconsul-cluster=${id}`);
  assert.deepEqual([early.header("X-Proconsul-Error"), early.header(HEADER)], ["no-leader/wrong-server", null]);
  await stray.crash();
  await stray.start(makeConfiguration([{ id: stray.id, address: stray.address, voter: true }]));
  const refused = await send(stray, "PUT", `kv/b?proconsul-cluster=${id}`);
  assert.deepEqual([refused.status, refused.header(HEADER)], [421, await idAt(stray)]);
  assert.equal((await send(stray, "GET", "kv/b")).status, 404);
});

test("a copy that is restored elsewhere refuses the original's cluster ID", async (t) => {
  const original = await startTestAgent({ seed: 1 });
  const copy = await startTestAgent({ seed: 2 });
  t.after(() => Promise.all([original.stop(), copy.stop()]));
  const saved = await original.fetch("GET", "/v1/snapshot?proconsul-cluster");
  for (const each of [original, copy]) assert.equal((await each.fetch("PUT", "/v1/snapshot", saved.bytes)).status, 200);
  const path = `/v1/kv/a?proconsul-cluster=${saved.header(HEADER)}`;
  assert.equal((await original.fetch("PUT", path)).status, 200);
  assert.equal((await copy.fetch("PUT", path)).status, 421);
});

test("cached reads, errors and streams have the cluster ID only if asked, and a browser can read it", async (t) => {
  const settings = { http_config: { response_headers: { "Access-Control-Allow-Origin": "*" } } };
  const { fetch, running, request, stop } = await startTestAgent({ settings });
  t.after(stop);
  const id = (await fetch("PUT", "/v1/kv/a?proconsul-cluster=", "x")).header(HEADER)!;
  for (const path of ["kv/a?raw", "kv/a?raw", "kv/a?stale", "kv/none?raw", "kv/a?index=x", "nothing?x"]) {
    const pinned = await fetch("GET", `/v1/${path.replace("?", `?proconsul-cluster=${id}&`)}`);
    const plain = await fetch("GET", `/v1/${path}`);
    assert.deepEqual([pinned.text, pinned.header(HEADER), plain.header(HEADER)], [plain.text, id, null]);
    const refused = await fetch("GET", `/v1/${path}&proconsul-cluster=other`);
    assert.deepEqual([refused.status, refused.header(HEADER)], [421, id]);
    assert.match(refused.header("Access-Control-Expose-Headers")!, /X-Proconsul-Cluster/);
  }
  for (const path of ["watch/kv/a?", "watch?compact&of=kv/a&"]) {
    const { headers, body } = await running.handle(request("GET", `/v1/${path}proconsul-cluster=${id}`));
    await (body as ReadableStream).cancel();
    assert.ok(headers.includes(id));
  }
  assert.equal((await fetch("OPTIONS", "/v1/kv/a?proconsul-cluster=other")).status, 200);
  assert.equal(
    (await fetch("PUT", `/v1/kv//a?proconsul-cluster=${id}`)).header("Location"),
    `/v1/kv/a?proconsul-cluster=${id}`,
  );
  for (const path of ["a&proconsul-cluster=x", "a?my-proconsul-cluster=x&proconsul-clusters=y", "a?cluster-id=prod"])
    assert.equal((await fetch("PUT", `/v1/kv/${path}`)).header(HEADER), null);
});
