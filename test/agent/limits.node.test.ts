// Settings that limit or pace the requests between agents, on virtual time.
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { decode, queryPacket } from "../dns/ask.ts";
import { Cluster, type Node } from "../server/cluster.ts";
import { startTestAgent, testConfig } from "../support/agent.ts";
import { aclOn, as, newToken, READ_AGENT } from "./acl/fixture.ts";

async function datacenter(t: TestContext, size = 1, config = {}) {
  const cluster = await Cluster.start(size, { config });
  t.after(() => cluster.stop());
  const client = await cluster.join("client");
  const leader = await cluster.untilLeader();
  await cluster.advance(5000);
  const send = (node: Node, ...request: Parameters<Node["fetch"]>) => cluster.run(node.fetch(...request));
  const dig = async ({ running }: Node) => {
    const reply = running?.dns(queryPacket("A", "consul.service.consul"), "udp", "10.0.0.9");
    return decode((await cluster.run(Promise.resolve(reply))) as Uint8Array).rcode;
  };
  return { cluster, client, leader, send, dig };
}

const reload = ({ running }: Node, settings: Record<string, unknown>) =>
  running?.reload({ ...running.agent.config, limits: testConfig({ settings }).limits });
const enforcing = (rates: object) => ({ limits: { request_limits: { mode: "enforcing", ...rates } } });

test("request_limits counts reads from client agents and from DNS, cached or not", async (t) => {
  const { client, leader, send, dig } = await datacenter(t);
  for (let i = 0; i < 20; i++) await dig(leader);
  reload(leader, enforcing({ read_rate: 0.2 }));
  assert.deepEqual([await dig(leader), await dig(client)], ["NOERROR", "NOERROR"]);
  assert.deepEqual([await dig(leader), await dig(client)], ["SERVFAIL", "SERVFAIL"]);
  assert.equal((await send(client, "GET", "/v1/kv/a")).status, 429);
  assert.equal((await send(client, "PUT", "/v1/kv/a")).status, 200);
  reload(leader, enforcing({ read_rate: 0, write_rate: 0 }));
  for (const path of ["status/leader", "operator/raft/configuration"])
    for (const node of [client, leader]) assert.equal((await send(node, "GET", `/v1/${path}`)).status, 200, path);
});

test("request_limits refuses forwarded writes without applying them", async (t) => {
  const { cluster, client, leader, send } = await datacenter(t, 3);
  const follower = cluster.servers.find((node) => node !== leader) as Node;
  for (const node of [client, follower]) {
    reload(leader, enforcing({ write_rate: 0.2 }));
    const writes = [1, 2, 3, 4].map((key) => node.fetch("PUT", `/v1/kv/${node.name}/${key}`));
    const statuses = (await cluster.run(Promise.all(writes))).map(({ status }) => status);
    assert.deepEqual(statuses.sort(), [200, 200, 503, 503]);
    assert.equal((await send(leader, "GET", `/v1/kv/${node.name}/?keys`)).json().length, 2);
  }
});

test("request_limits does not block a client agent's token resolution", async (t) => {
  const { client, leader, send } = await datacenter(t, 1, { acl: aclOn({ downPolicy: "deny" }) });
  const { secret } = await newToken({ fetch: (...request) => send(leader, ...request) }, READ_AGENT);
  reload(leader, enforcing({ read_rate: 0 }));
  assert.equal((await send(client, "GET", "/v1/agent/self", undefined, as(secret))).status, 200);
});

test("rpc_rate counts a client agent's DNS queries", async (t) => {
  const { client, dig } = await datacenter(t);
  reload(client, { limits: { rpc_rate: 0.01, rpc_max_burst: 1 } });
  assert.deepEqual([await dig(client), await dig(client)], ["NOERROR", "SERVFAIL"]);
});

test("rpc_client_timeout ends a slow call, but not a blocking query", async (t) => {
  const { cluster, client, send } = await datacenter(t);
  cluster.latencyMs = [40, 40];
  assert.equal((await send(client, "PUT", "/v1/kv/a")).status, 200);
  reload(client, { limits: { rpc_client_timeout: "1s" } });
  assert.equal((await send(client, "GET", "/v1/kv/a?index=999&wait=20s")).status, 200);
  reload(client, { limits: { rpc_client_timeout: "50ms" } });
  assert.equal((await send(client, "PUT", "/v1/kv/a")).status, 500);
});

test("entry_fetch_rate delays the refresh of a cached answer once the burst is used", async (t) => {
  const { cluster, client, leader, send } = await datacenter(t);
  reload(client, { cache: { entry_fetch_rate: 0.1, entry_fetch_max_burst: 3 } });
  const count = async () => (await send(client, "GET", "/v1/catalog/service/web?cached")).json().length;
  const counts = [await count()];
  for (const name of ["a", "b", "c"]) {
    await send(leader, "PUT", "/v1/catalog/register", { Node: name, Address: "10.0.0.1", Service: { Service: "web" } });
    await cluster.advance(500);
    counts.push(await count());
  }
  assert.deepEqual(counts, [0, 1, 2, 2]);
  await cluster.advance(10_000);
  assert.equal(await count(), 3);
});

test("leave_drain_time delays a server's stop after a leave, and is off by default", async (t) => {
  for (const [performance, early] of [
    [{}, 0],
    [{ leave_drain_time: "8s" }, null],
  ] as const) {
    const agent = await startTestAgent({ settings: { performance }, mayStop: true });
    t.after(() => agent.stop());
    void agent.fetch("PUT", "/v1/agent/leave");
    await agent.advance(2000);
    assert.equal(agent.stopped, early);
    await agent.advance(8000);
    assert.equal(agent.stopped, 0);
  }
});

test("shutdown_delay keeps a leaving agent serving, and counts once", async (t) => {
  const agent = await startTestAgent({ settings: { performance: { shutdown_delay: "8s" } }, mayStop: true });
  t.after(() => agent.stop());
  void agent.fetch("PUT", "/v1/agent/leave");
  await agent.advance(7000);
  assert.equal((await agent.fetch("GET", "/v1/status/ready")).status, 503);
  assert.equal((await agent.fetch("PUT", "/v1/kv/a")).status, 200);
  assert.equal(agent.stopped, null);
  await agent.advance(3000);
  assert.equal(agent.stopped, 0);
});
