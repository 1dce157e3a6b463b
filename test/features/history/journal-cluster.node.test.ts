// The journal and maintenance mode across servers, client agents and datacenters.
import assert from "node:assert/strict";
import { test } from "node:test";
import { type Client, createClient, type JournalRow } from "../../../src/client/admin.ts";
import type { Journal } from "../../../src/features/history/journal/journal.ts";
import { aclOn, type Api, manage, newToken, ROOT } from "../../agent/acl/fixture.ts";
import { Cluster, type Node } from "../../server/cluster.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { examine, found } from "../doctor/doctor-support.ts";

const api = (node: Node): Api => ({ fetch: (...request) => node.cluster.run(node.fetch(...request)) });
const clientOf = ({ running }: Node, token = ROOT): Client =>
  createClient({ token, fetch: (url, init) => running!.fetch(new Request(url, init)) });
const rowsAt = (node: Node, datacenter = ""): Promise<JournalRow[]> =>
  node.cluster.run(clientOf(node).changes.recent({ kinds: ["kv"], consistency: "stale", datacenter }));

for (const enabled of [false, true])
  test(`a server that was down rebuilds the same journal rows as the leader, ${enabled ? "with" : "without"} ACLs`, async () => {
    const cluster = await Cluster.start(3, { config: { acl: aclOn({ enabled }) } });
    const leader = await cluster.untilLeader();
    const follower = cluster.nodes.find((node) => node !== leader) as Node;
    await cluster.run(Promise.all(["a", "b"].map((key) => manage(follower, "PUT", `kv/${key}`, "1"))));
    await follower.crash();
    await manage(api(leader), "PUT", "kv/c", "1");
    await follower.restart();
    await cluster.untilEqual();
    await manage(api(follower), "PUT", "kv/d", "1");
    await cluster.untilEqual();
    const rows = await rowsAt(follower);
    // The first two writes ran at once, so the log decided their order.
    const indexOf = (key: string): number => leader.server.state.kvGet(key).value!.ModifyIndex;
    assert.equal(rows.map(({ Key }) => Key).join(""), indexOf("a") < indexOf("b") ? "abcd" : "bacd");
    assert.deepEqual(rows, await rowsAt(leader));
    assert.deepEqual(
      rows.map(({ By }) => By?.Agent),
      [follower, follower, leader, follower].map(({ name }) => name),
    );
    await cluster.stop();
  });

test("a server that gets a snapshot keeps the history that only it has, and passes it on", async () => {
  const cluster = await Cluster.start(3, { raft: { snapshotThreshold: 8, snapshotIntervalMs: 500, trailingLogs: 2 } });
  const leader = await cluster.untilLeader();
  const [away, third] = cluster.nodes.filter((node) => node !== leader) as [Node, Node];
  const journalOf = (node: Node): Journal => node.server.store.recorder as Journal;
  const write = async (count: number): Promise<void> => {
    for (let i = 0; i < count; i += 1) await manage(api(leader), "PUT", `kv/${leader.server.state.lastIndex}`, "1");
  };
  // The others' first files end within the rows that `away` has only in memory.
  await write(2);
  await cluster.untilEqual();
  for (const node of [leader, third]) journalOf(node).cut();
  await write(1);
  await cluster.untilEqual();
  const left = away.server.appliedIndex;
  cluster.cut([away]);
  await write(20);
  await cluster.until(() => leader.server.raft.baseIndex > left, "the log is cut");
  const rows = await rowsAt(leader);
  for (const node of [leader, third]) {
    const { files, mark } = journalOf(node);
    const first = files.chain(mark.from).at(-1)!;
    await cluster.run(node.blobs.delete(first.source as string));
    await assert.rejects(cluster.run(files.read(first)));
  }
  cluster.heal();
  await cluster.untilEqual();
  await cluster.until(() => cluster.nodes.every((node) => !journalOf(node).isSearching), "all have searched", 120_000);
  for (const node of cluster.nodes) assert.deepEqual(await rowsAt(node), rows, node.name);
  await cluster.stop();
});

test("a fetch of the history that keeps failing is reported once, until it works", async (t) => {
  const cluster = await Cluster.start(3, { raft: { snapshotThreshold: 8, snapshotIntervalMs: 500, trailingLogs: 2 } });
  t.after(() => cluster.stop());
  const leader = await cluster.untilLeader();
  for (let i = 0; i < 20; i += 1) await manage(api(leader), "PUT", `kv/${i}`, "1");
  await cluster.until(() => leader.server.raft.baseIndex > 10, "the log is cut");
  const carry = cluster.carry.bind(cluster);
  cluster.carry = (sender, address, path, ...rest) =>
    path === "/raft/1/journal"
      ? Promise.reject(new OperationalError("timeout", `${address}: no answer in time`))
      : carry(sender, address, path, ...rest);
  const fresh = await cluster.join();
  const logged = (level: string) =>
    fresh.logs.filter((line) => line.level === level && line.message.includes("the journal from other servers")).length;
  await cluster.advance(20_000);
  assert.equal(logged("warn"), 0);
  await cluster.advance(200_000);
  assert.equal(logged("warn"), 1);
  const { Problem } = await found(leader, "history");
  assert.match(Problem, new RegExp(`^${fresh.name} keeps failing to fetch the history.*:\\d+: no answer in time`));

  cluster.carry = carry;
  await cluster.until(() => logged("info") === 1, "it works again", 60_000);
  assert.ok((await examine(leader)).Findings.every(({ Check }) => Check !== "history"));
});

test("a client agent reads another datacenter's journal, and sets maintenance mode on an agent there", async () => {
  const cluster = await Cluster.federate(["dc1", "dc2"], 1, { config: { primaryDatacenter: "dc1", acl: aclOn() } });
  const asked = await cluster.join("client", "dc2");
  const target = await cluster.join("client", "dc1");
  await manage(api(asked), "PUT", "kv/a?dc=dc1", "1");
  const [row] = await rowsAt(asked, "dc1");
  assert.deepEqual([row?.By?.Agent, row?.By?.Address], [asked.name, "127.0.0.1"]);

  await manage(api(target), "PUT", "agent/service/register", { ID: "w1", Name: "web" });
  const { state } = cluster.leaderOf("dc1")!.server;
  await cluster.until(() => state.healthService("web").value.length === 1, "web is registered");
  const { secret } = await newToken(api(target), 'service "web" { policy = "write" }');
  const set = (token: string, node: string, enable: boolean, serviceId?: string): Promise<void> =>
    cluster.run(clientOf(asked, token).agent.maintenanceAt(node, enable, { serviceId, datacenter: "dc1" }));
  const checks = async (node = target): Promise<string> =>
    Object.keys((await manage(api(node), "GET", "agent/checks")).json()).join();
  await assert.rejects(set("", target.name, true, "w1"), { status: 403 });
  await assert.rejects(set(secret, target.name, true), { status: 403 });
  await assert.rejects(set(ROOT, target.name, true, "w2"), { status: 404 });
  await assert.rejects(set(ROOT, "nobody", true), { status: 404 });
  await assert.rejects(set(ROOT, "", true), { status: 400 });
  await set(secret, target.name, true, "w1");
  assert.deepEqual([await checks(), await checks(asked)], ["_service_maintenance:w1", ""]);
  await set(secret, target.name, false, "w1");
  for (const node of [target, cluster.leaderOf("dc1")!]) {
    await set(ROOT, node.name, true);
    assert.equal(await checks(node), "_node_maintenance");
  }
  await target.crash();
  await assert.rejects(set(ROOT, target.name, false), { status: 502 });
  await cluster.until(
    () => state.check(target.name, "serfHealth").value?.Status === "critical",
    "the failure is recorded",
    120_000,
  );
  const { value } = await cluster.run(clientOf(asked).history.node(target.name, { datacenter: "dc1" }));
  assert.deepEqual(value.Rows[0]?.By, { Reason: "node failed" });
  await cluster.stop();
});

test("maintenanceAt fails with 501 at Consul, which cannot set maintenance on another node", async () => {
  const { agent } = createClient({
    fetch: async (url) =>
      url.includes("enable") ? new Response() : new Response("Missing value for enable", { status: 400 }),
  });
  await assert.rejects(agent.maintenanceAt("other", true), { status: 501 });
});
