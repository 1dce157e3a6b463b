// Alerts in a group of servers: a new leader, a lost quorum, and servers that differ.
import assert from "node:assert/strict";
import { test } from "node:test";
import { type Api, manage } from "../../agent/acl/fixture.ts";
import { Cluster, type ClusterOptions, type Node } from "../../server/cluster.ts";
import { testConfig } from "../../support/agent.ts";
import { canary, forget, resolve, split, write } from "../mesh/routed.ts";
import { alertsBlock, HOOK, Receivers, setInstance, statusAt } from "./support.ts";

const api = (node: Node): Api => ({ fetch: (...request) => node.cluster.run(node.fetch(...request)) });
const alerts = alertsBlock([HOOK], { after: "5s", clear_after: "5s" });

async function started(size: number, options: ClusterOptions = {}) {
  const got = new Receivers();
  const cluster = await Cluster.start(size, {
    config: { alerts },
    platformOf: () => ({ fetch: got.fetch }),
    ...options,
  });
  const leader = await cluster.untilLeader();
  const about = (name: string): string[] => got.events().filter((event) => event.split(" ")[1] === name);
  return { cluster, leader, got, about, followers: cluster.nodes.filter((node) => node !== leader) };
}

test("a new leader repeats a message whose delivery was not recorded, and closes the alert", async () => {
  const { cluster, leader, got, about, followers } = await started(3);
  got.replies.set("hook", () => new Promise(() => {}));
  await setInstance(api(leader), "web-1", "critical");
  await cluster.until(() => got.all.length === 1, "the first attempt");
  await leader.crash();
  got.replies.clear();
  await cluster.until(() => about("failure-tolerance").length === 1, "the lost server is reported");
  assert.equal(got.all[0]!.headers.get("webhook-id"), got.all[1]!.headers.get("webhook-id"));
  await leader.restart();
  await setInstance(api(followers[0]!), "web-1", "passing");
  await cluster.until(() => about("failure-tolerance").length === 2, "the server is back", 60_000);
  await cluster.advance(10_000);
  assert.deepEqual(about("web"), ["opened web outage", "opened web outage", "closed web recovered"]);
  assert.deepEqual(about("failure-tolerance"), [
    "opened failure-tolerance critical",
    "closed failure-tolerance recovered",
  ]);
  assert.deepEqual((await statusAt(api(followers[1]!))).Alerts, []);
  await cluster.untilEqual();
  await cluster.stop();
});

test("the alert of a dead route stays open through a new leader and a restart of all servers", async () => {
  const connect = testConfig({}).connect;
  const { cluster, leader, about, followers } = await started(3, { config: { alerts, connect } });
  await canary(api(leader));
  await forget(api(leader), "api-2");
  await cluster.until(() => about("api").length === 1, "the alert");
  await cluster.advance(1000);
  await leader.crash();
  await cluster.advance(20_000);
  for (const node of followers) await node.crash();
  for (const node of cluster.nodes) await node.restart();
  const next = await cluster.untilLeader();
  await cluster.advance(20_000);
  assert.deepEqual(about("api"), ["opened api critical"]);
  await split(api(next), 0);
  await cluster.until(() => about("api").length === 2, "the end");
  assert.equal(about("api")[1], "closed api recovered");
  await cluster.stop();
});

test("with a second datacenter, an outage stays open until its route is changed", async () => {
  const got = new Receivers();
  const config = { alerts, connect: testConfig({}).connect };
  const cluster = await Cluster.federate(["dc1", "dc2"], 1, { config, platformOf: () => ({ fetch: got.fetch }) });
  const node = cluster.serversOf("dc1")[0]!;
  const states = async () =>
    (await manage(api(node), "GET", "routes/health")).json().Problems.map(({ State }) => State);
  await canary(api(node));
  await write(api(node), "resolver", "db", { Redirect: { Datacenter: "dc2" } });
  await write(api(node), "resolver", "far", { DefaultSubset: "all", Subsets: { all: {} } });
  await forget(api(node), "api-2");
  await cluster.until(() => got.all.length === 1, "the alert");
  await forget(api(node), "api-1");
  // The store forgets the last instance.
  await cluster.advance(17 * 60_000);
  assert.equal(node.running!.agent.server.state.hasTopic("service:api"), false);
  assert.deepEqual(await states(), ["failing", "failing", "unchecked", "unchecked"]);

  await resolve(api(node), { Failover: { "*": { Datacenters: ["dc2"] } } });
  await cluster.serversOf("dc2")[0]!.crash();
  await node.crash();
  await node.restart();
  await cluster.advance(30_000);
  assert.deepEqual(node.running!.agent.datacenters(), ["dc1"]);
  assert.deepEqual(await states(), ["failover", "failover", "unchecked", "unchecked"]);
  assert.deepEqual(got.events(), ["opened api critical", "raised api outage"]);

  await resolve(api(node), { Redirect: { Datacenter: "dc2" } });
  await cluster.until(() => got.all.length === 3, "the end");
  assert.equal(got.events()[2], "closed api gone");
  assert.match(got.all[2]!.json.data.summary, /go to api.* in dc2\. That is not checked here\.$/);
  await cluster.stop();
});

test("the alert of a dead route says so when it ends because routes were turned off", async () => {
  const connect = { ...testConfig({}).connect };
  const { cluster, leader, got } = await started(1, { config: { alerts, connect } });
  await canary(api(leader));
  await forget(api(leader), "api-2");
  await cluster.until(() => got.all.length === 1, "the alert");
  await cluster.advance(1000);
  await leader.crash();
  connect.enabled = false;
  await leader.restart();
  await cluster.until(() => got.all.length === 2, "the end");
  assert.equal(got.events()[1], "closed api gone");
  assert.match(got.all[1]!.json.data.summary, /did not recover\. They were turned off .* connect\.enabled\.$/);
  await cluster.stop();
});

for (const size of [1, 2])
  test(`a group of ${size} never had a failure tolerance, and sends nothing about it`, async () => {
    const { cluster, leader, got } = await started(size);
    await cluster.advance(12_000);
    assert.deepEqual([got.all, (await statusAt(api(leader))).State], [[], "on"]);
    await cluster.stop();
  });

test("a server without a leader reports that by itself after a minute", async () => {
  const { cluster, leader, about, followers } = await started(3);
  await cluster.advance(5000);
  for (const node of [leader, followers[0]!]) await node.crash();
  await cluster.advance(55_000);
  assert.deepEqual(about("leader"), []);
  await cluster.until(() => about("leader").length === 1, "the report");
  await leader.restart();
  await cluster.until(() => about("leader").length === 2, "its end");
  assert.deepEqual(about("leader"), ["opened leader outage", "closed leader recovered"]);
  await cluster.stop();
});

test("the first receiver works while a server is down, and the leader says who differs", async () => {
  const { cluster, leader, about, followers } = await started(3, { config: {} });
  await followers[0]!.crash();
  leader.running!.reload({ ...leader.running!.agent.config, alerts });
  await setInstance(api(leader), "web-1", "critical");
  await cluster.until(() => about("web").length === 1, "the alert", 60_000);
  assert.ok(leader.logs.some(({ message }) => message.startsWith("a server has other receivers")));
  await cluster.stop();
});

test("a server says so if its leader has no receivers, and only then", async () => {
  const { cluster, leader, followers } = await started(2, { config: {} });
  const [{ running, logs }] = followers as [Node];
  const warnings = () => logs.filter(({ message }) => message === "no alerts are sent").length;
  running!.reload({ ...running!.agent.config, alerts });
  await cluster.until(() => warnings() === 1, "the warning", 200_000);
  leader.running!.reload({ ...leader.running!.agent.config, alerts });
  await cluster.advance(400_000);
  assert.equal(warnings(), 1);
  await cluster.stop();
});
