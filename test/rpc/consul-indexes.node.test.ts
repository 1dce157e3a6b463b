// Consul's indexes (`src/endpoint/consul-indexes.ts`) across agents and restarts, on virtual time.
// Runner: repeats
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { Cluster, type Node } from "../server/cluster.ts";

const PATHS = ["kv/missing", "catalog/services", "catalog/nodes", "health/service/never", "health/node/a", "query"];

async function start(t: TestContext) {
  const cluster = await Cluster.start(3, { seed: 7 });
  t.after(() => cluster.stop());
  const client = await cluster.join("client");
  const leader = await cluster.untilLeader();
  await cluster.advance(5000);
  const put = async (path: string, body: object | string) => {
    assert.equal((await cluster.run(leader.fetch("PUT", `/v1/${path}`, body))).status, 200);
    await cluster.advance(1000);
  };
  const register = (Address: string) =>
    put("catalog/register", { Node: "a", Address: "10.0.0.1", Service: { Service: "web", Address } });
  const indexOf = async (node: Node, path: string) =>
    Number((await cluster.run(node.fetch("GET", `/v1/${path}`))).header("x-consul-index"));
  await register("10.0.0.1");
  await cluster.advance(60_000);
  /** Starts a blocking query at each agent. Returns the addresses of those where it has ended. */
  async function block(path: string, more = ""): Promise<string[]> {
    const ended: string[] = [];
    for (const node of cluster.nodes) {
      const target = `/v1/${path}index=${await indexOf(node, path)}&wait=5m${more}`;
      const end = () => ended.push(node.address);
      node.fetch("GET", target).then(end, end);
    }
    await cluster.advance(1000);
    return ended;
  }
  return { cluster, client, put, register, indexOf, block };
}

test("a new address ends a wait for the names of services at every agent, unless the wait is quiet", async (t) => {
  const { cluster, register, block } = await start(t);
  const loud = [await block("catalog/services?"), await block("catalog/services?stale&")];
  const cached = await block("catalog/services?cached&");
  const quiet = await block("catalog/services?", "&quiet");
  assert.deepEqual([...loud, cached].flat(), []);
  await register("10.0.0.2");
  for (const ended of [...loud, cached]) assert.equal(ended.length, cluster.nodes.length);
  // A forwarded query is repeated twice a minute.
  await cluster.advance(120_000);
  assert.deepEqual(quiet, []);
});

test("a wait for a missing key outlasts other writes at every agent, and a late one ends at once", async (t) => {
  const { cluster, client, put, indexOf, block } = await start(t);
  const before = await indexOf(client, "kv/missing");
  const ended = await block("kv/missing?");
  await put("kv/other", "1");
  for (const node of cluster.nodes) {
    const late = await cluster.run(node.fetch("GET", `/v1/kv/missing?index=${before}`), 1000);
    assert.equal(Number(late.header("x-consul-index")), await indexOf(node, "kv/other"));
  }
  await cluster.advance(120_000);
  assert.deepEqual(ended, []);
  await put("kv/missing", "1");
  assert.equal(ended.length, cluster.nodes.length);
});

test("all agents report the same indexes, and none is lower after a restart", async (t) => {
  const { cluster, client, put, register, indexOf } = await start(t);
  const indexesAt = (node: Node) => Promise.all(PATHS.map((path) => node.fetch("GET", `/v1/${path}`)));
  const read = async (node: Node) =>
    (await cluster.run(indexesAt(node))).map((reply) => Number(reply.header("x-consul-index")));
  await put("kv/other", "1");
  await register("10.0.0.2");
  const before = await read(client);
  assert.equal(before[0], await indexOf(client, "kv/other"));
  // The last one is the index of the log, which coordinates may move meanwhile.
  for (const server of cluster.servers) assert.deepEqual((await read(server)).slice(0, -1), before.slice(0, -1));
  for (const server of cluster.servers) await server.crash();
  for (const server of cluster.nodes.filter((node) => node !== client)) await server.restart();
  await cluster.untilLeader();
  await cluster.advance(5000);
  for (const node of cluster.nodes)
    for (const [at, index] of (await read(node)).entries()) assert.ok(index >= before[at]!, PATHS[at]);
});
