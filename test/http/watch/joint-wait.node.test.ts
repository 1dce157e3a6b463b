// Compact streams whose queries go to other agents, on virtual time.
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { Cluster, type ClusterOptions, type Node } from "../../server/cluster.ts";
import { testConfig, TestRequest } from "../../support/agent.ts";
import { compactPath, CompactReader, keyNames } from "../compact-reader.ts";

const open = async (node: Node, names: string[], more: string) =>
  new CompactReader(await node.running!.handle(new TestRequest("GET", compactPath(names, more), undefined, {})));
const waiting = ({ servers }: Cluster): number =>
  servers.reduce((sum, node) => sum + node.running!.agent.server.blocked, 0);
const count = (messages: string[], event: string): number => messages.filter((each) => each.startsWith(event)).length;

test("1,000 keys work at a client agent, a follower and another datacenter, and closing frees the servers", async (t) => {
  const cluster = await Cluster.federate(["dc1", "dc2"], 2);
  t.after(() => cluster.stop());
  const client = await cluster.join("client", "dc1");
  const follower = cluster.serversOf("dc1").find((node) => node !== cluster.leaderOf("dc1"))!;
  await cluster.advance(5000);
  const before = waiting(cluster);
  for (const [node, more] of [
    [client, ""],
    [follower, ""],
    [client, "&dc=dc2"],
  ] as const) {
    const streams = await Promise.all([..."abcd"].map((stem) => open(node, keyNames(250, stem), more)));
    const drain = () => streams.flatMap((stream) => stream.drain());
    await cluster.advance(2000);
    assert.equal(count(drain(), "state"), 1000);
    await cluster.run(node.fetch("PUT", `/v1/kv/d249?${more}`, node.name));
    await cluster.advance(200);
    assert.deepEqual(drain(), [`change kv/d249 ${node.name}`]);
    await cluster.advance(28_000);
    assert.deepEqual(drain(), Array(4).fill("progress"));
    for (const stream of streams) await stream.close();
    await cluster.advance(200);
    assert.equal(waiting(cluster), before);
  }
});

/** Follows 100 keys and a prefix through a gateway. */
async function throughGateway(t: TestContext, config: ClusterOptions["config"] = {}) {
  const address = "https://edge.example";
  const token = "a-token-of-the-gateway";
  const remoteDatacenters = [{ name: "edge", address, token, sleeps: false }];
  const cluster = new Cluster({
    config: { gossipWan: null },
    configOf: (node) => (node.datacenter === "edge" ? { gatewayToken: token, ...config } : { remoteDatacenters }),
  });
  t.after(() => cluster.stop());
  for (const name of ["dc1", "edge"]) await cluster.start(name, 1);
  const [near, edge] = cluster.servers as [Node, Node];
  cluster.gateways.set(address, edge);
  await cluster.untilLeaders();
  // The first probe came before the gateway existed.
  await cluster.advance(3000);
  const send = (method: string, path: string, body?: string | object) =>
    cluster.run(edge.fetch(method, `/v1/${path}`, body, { "X-Consul-Token": "root" }));
  const follow = async (more = "") => {
    const stream = await open(near, [...keyNames(100), "kv/p/?recurse"], `&dc=edge${more}`);
    const after = (ms: number) => cluster.advance(ms).then(() => stream.drain());
    await cluster.advance(3000);
    const first = JSON.stringify(stream.messages[0]);
    assert.equal(count(stream.drain(), "state"), 101, first);
    return { stream, after };
  };
  return { cluster, edge, send, follow };
}

test("the keys of a stream share one query through a gateway, and miss no change", async (t) => {
  const { cluster, send, follow } = await throughGateway(t);
  const before = waiting(cluster);
  const { stream, after } = await follow();
  const written = new Map<string, string | undefined>();
  for (let round = 0; round < 120; round++) {
    const key = `${round % 4 === 0 ? "p/" : "k"}${cluster.random.next() & 63}`;
    const isDelete = round % 5 === 0;
    await send(isDelete ? "DELETE" : "PUT", `kv/${key}`, `${round}`);
    written.set(key, isDelete ? undefined : btoa(`${round}`));
    await cluster.advance(cluster.random.next() & 7);
  }
  await cluster.advance(100);
  const changes = stream.messages.flatMap(({ Changes = [] }) => Changes);
  for (const [key, value] of written)
    assert.equal(changes.findLast(({ Key }) => Key === key)?.Value?.Value, value, key);
  await after(2000);
  assert.equal(waiting(cluster), before + 1);
});

test("keys that share a query start over after a restore, and end in an outage", async (t) => {
  const { edge, send, follow } = await throughGateway(t);
  const { after } = await follow();
  const { bytes } = await send("GET", "snapshot");
  await send("PUT", "kv/k1", "lost");
  assert.deepEqual(await after(100), ["change kv/k1 lost"]);
  await send("PUT", "snapshot", bytes);
  assert.equal(count(await after(2000), "state"), 101);
  await send("PUT", "kv/k1", "new");
  assert.deepEqual(await after(100), ["change kv/k1 new"]);
  await edge.crash();
  assert.equal(count(await after(120_000), "end"), 1);
});

test("of keys that share a query, only the one whose right is taken away fails", async (t) => {
  const settings = { acl: { enabled: true, default_policy: "deny", tokens: { initial_management: "root" } } };
  const { acl } = testConfig({ settings });
  const { cluster, send, follow } = await throughGateway(t, { acl, primaryDatacenter: "edge" });
  const Rules = 'key_prefix "" { policy = "read" }';
  const { ID } = (await send("PUT", "acl/policy", { Name: "p", Rules })).json();
  const { SecretID } = (await send("PUT", "acl/token", { Policies: [{ ID }] })).json();
  const { after } = await follow(`&token=${SecretID}`);
  const before = waiting(cluster);
  await send("PUT", `acl/policy/${ID}`, { Name: "p", Rules: `${Rules}\nkey "k1" { policy = "deny" }` });
  assert.deepEqual(
    (await after(2000)).filter((each) => /^failed|^end/.test(each)),
    ["failed kv/k1 403"],
  );
  for (const key of ["k1", "k2"]) await send("PUT", `kv/${key}`, "x");
  assert.deepEqual(await after(100), ["change kv/k2 x"]);
  assert.equal(waiting(cluster), before);
});

test("keys wait alone if the gateway blocks some keys", async (t) => {
  const { httpConfig } = testConfig({ settings: { http_config: { block_endpoints: ["/v1/kv/secret"] } } });
  const { cluster, send, follow } = await throughGateway(t, { httpConfig });
  const { after } = await follow();
  assert.ok(waiting(cluster) >= 101);
  await send("PUT", "kv/k1", "x");
  assert.deepEqual(await after(100), ["change kv/k1 x"]);
});

test("the first stale watch of a datacenter does not wait for a leader, and goes on when there is one", async (t) => {
  const cluster = await Cluster.start(3);
  t.after(() => cluster.stop());
  const leader = await cluster.untilLeader();
  await cluster.advance(5000);
  const alone = cluster.servers.find((node) => node !== leader)!;
  cluster.cut([alone]);
  await cluster.advance(5000);
  const stream = await open(alone, ["kv/flag"], "&stale");
  await cluster.advance(1500);
  assert.equal(count(stream.drain(), "state"), 1);
  cluster.heal();
  await cluster.run(leader.fetch("PUT", "/v1/kv/flag", "on"));
  await cluster.advance(15_000);
  assert.match(stream.drain().join(), /kv\/flag on/);
  await stream.close();
});
