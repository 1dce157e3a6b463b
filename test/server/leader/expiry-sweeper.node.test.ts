// Expiring keys and counters in a group of servers, on a virtual clock.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Cluster, type Node } from "../cluster.ts";

const txn = (node: Node, ...operations: object[]) =>
  node.fetch(
    "PUT",
    "/v1/txn",
    operations.map((KV) => ({ KV })),
  );
const count = (node: Node) => txn(node, { Verb: "increment", Key: "attempts", By: 1, TTL: "10m" });
const take = (node: Node) => txn(node, { Verb: "get", Key: "code" }, { Verb: "delete", Key: "code" });

async function group(seed: number) {
  const cluster = await Cluster.start(3, { seed });
  const leader = await cluster.untilLeader();
  const followers = cluster.nodes.filter((node) => node !== leader) as [Node, Node];
  const put = (node: Node, target: string) => cluster.run(node.fetch("PUT", `/v1/kv/${target}`, "x"));
  return { cluster, leader, followers, put };
}

test("an election does not move a deadline", async () => {
  const { cluster, leader, followers, put } = await group(1);
  const reply = await put(followers[0], "a?ttl=20s");
  const deadline = reply.header("x-proconsul-expires-at");
  assert.equal(reply.text, "true");
  await leader.crash();
  const next = await cluster.untilLeader(followers);
  assert.equal((await cluster.run(next.fetch("GET", "/v1/kv/a"))).json()[0].ExpiresAt, deadline);
  await cluster.until(() => next.server.state.kvCount() === 0, "the sweep");
  const lateMs = next.server.state.wall() - Date.parse(deadline!);
  assert.ok(lateMs >= 0 && lateMs < 1100, `swept ${lateMs} ms after the deadline`);
  await cluster.stop();
});

test("without a leader, a stale read still leaves an overdue key out", async () => {
  const { cluster, leader, followers, put } = await group(2);
  await put(leader, "a?ttl=20s");
  await cluster.untilEqual();
  await leader.crash();
  await followers[0].crash();
  const read = async () => (await cluster.run(followers[1].fetch("GET", "/v1/kv/a?stale"))).status;
  assert.equal(await read(), 200);
  await cluster.advance(20_000);
  assert.deepEqual([await read(), followers[1].server.state.kvCount()], [404, 1]);
  await cluster.stop();
});

test("the first TTL and the first increment work while a server is down", async () => {
  const { cluster, followers, put } = await group(3);
  const [up, down] = followers;
  await down.crash();
  assert.equal((await put(up, "a?ttl=30s")).text, "true");
  assert.equal((await cluster.run(count(up))).status, 200);
  await cluster.stop();
});

for (const seed of [1, 2, 3, 4, 5])
  test(`of 50 callers 5 pass a limit of 5, and one takes a code, while the lead moves, seed ${seed}`, async () => {
    const { cluster, leader, followers, put } = await group(seed);
    await put(leader, "code?ttl=10m");
    const callers = Array.from({ length: 50 }, (_, at) => cluster.nodes[at % 3]!);
    const moved = leader.fetch("POST", "/v1/operator/raft/transfer-leader");
    const replies = callers.map(
      (node, at) =>
        new Promise<[Awaited<ReturnType<typeof count>>, Awaited<ReturnType<typeof take>>]>((resolve) =>
          cluster.at(cluster.nowMs + at * seed, () => resolve(Promise.all([count(node), take(node)]))),
        ),
    );
    const all = await cluster.run(Promise.all(replies));
    assert.equal((await cluster.run(moved)).status, 200);
    assert.ok(followers.includes(await cluster.untilLeader()));
    const counts = all.map(([reply]) => Number(atob(reply.json().Results[0].KV.Value))).sort((a, b) => a - b);
    assert.deepEqual(
      counts,
      callers.map((_, at) => at + 1),
    );
    assert.deepEqual(all.map(([, { status }]) => status).sort(), [200, ...Array(49).fill(409)]);
    await cluster.stop();
  });

test("an expiring key stays in its datacenter, and a two-way rule refuses a TTL and an increment", async () => {
  const cluster = await Cluster.federate(["dc1", "dc2"], 1, {
    configOf: ({ datacenter }) => ({
      kvReplication: [
        { From: datacenter === "dc1" ? "dc2" : "dc1", Prefix: "two/", ToPrefix: "two/", Mode: "two-way" },
        ...(datacenter === "dc2" ? [{ From: "dc1", Prefix: "one/", ToPrefix: "one/", Mode: "one-way" } as const] : []),
      ],
    }),
  });
  const [dc1, dc2] = ["dc1", "dc2"].map((name) => cluster.leaderOf(name)) as [Node, Node];
  const put = (node: Node, target: string) => cluster.run(node.fetch("PUT", `/v1/kv/${target}`, "x"));
  const copies = (expected: string) =>
    cluster.until(() => dc2.server.state.kvKeys("", "").value.join() === expected, `the copies ${expected}`);
  for (const target of ["one/a", "one/b?ttl=1h", "one/c"]) await put(dc1, target);
  await copies("one/a,one/c");
  for (const target of ["one/a?ttl=1h", "one/b"]) await put(dc1, target);
  await copies("one/b,one/c");
  assert.equal((await put(dc2, "one/d?ttl=1h")).status, 403);
  for (const reply of [
    await put(dc1, "two/a?ttl=1h"),
    await cluster.run(txn(dc1, { Verb: "increment", Key: "two/a", By: 1 })),
  ])
    assert.match(`${reply.status} ${reply.text}`, /^409 [^]*replicated in both directions/);
  assert.equal((await put(dc2, "code?ttl=1h&dc=dc1")).text, "true");
  assert.ok("ExpiresAt" in (await cluster.run(dc2.fetch("GET", "/v1/kv/code?dc=dc1"))).json()[0]);
  await cluster.stop();
});

test("a new two-way rule leaves the expiring keys under it alone", async () => {
  let hasRule = false;
  const cluster = await Cluster.federate(["dc1", "dc2"], 1, {
    configOf: ({ datacenter }) => ({
      kvReplication: hasRule
        ? [{ From: datacenter === "dc1" ? "dc2" : "dc1", Prefix: "two/", ToPrefix: "two/", Mode: "two-way" }]
        : [],
    }),
  });
  const nodes = ["dc1", "dc2"].map((name) => cluster.leaderOf(name)!);
  const keys = () => nodes.map(({ server }) => server.state.kvKeys("", "").value.join());
  for (const target of ["login?ttl=5m", "plain"]) await cluster.run(nodes[0].fetch("PUT", `/v1/kv/two/${target}`, "x"));
  hasRule = true;
  for (const node of nodes) await node.crash().then(() => node.restart());
  await cluster.advance(60_000);
  assert.deepEqual(keys(), ["two/login,two/plain", "two/plain"]);
  await cluster.advance(300_000);
  assert.deepEqual(keys(), ["two/plain", "two/plain"]);
  await cluster.stop();
});

test("a dead read replica does not keep a lone voter from its first TTL", async () => {
  let readReplica = false;
  const cluster = await Cluster.start(1, { configOf: () => ({ readReplica }) });
  const leader = await cluster.untilLeader();
  const settings = "/v1/operator/autopilot/configuration";
  const present = (await cluster.run(leader.fetch("GET", settings))).json();
  await cluster.run(leader.fetch("PUT", settings, { ...present, CleanupDeadServers: false }));
  readReplica = true;
  const replica = await cluster.join();
  await cluster.until(() => !leader.server.alone, "the read replica in the group");
  await replica.crash();
  await cluster.advance(60_000);
  assert.ok(!leader.server.alone);
  assert.equal((await cluster.run(leader.fetch("PUT", "/v1/kv/a?ttl=30s", "x"))).text, "true");
  await cluster.stop();
});
