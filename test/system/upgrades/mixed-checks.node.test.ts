// URLs, TTLs and maintenance beside servers of 0.8.0. Where an agent of 0.8.0 gets the same request, it shows the fault.
// Runner: repeats
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { createAgent } from "../../../src/index.ts";
import { datacenter } from "../../features/urls/datacenter.ts";
import type { ClusterOptions, Node } from "../../server/cluster.ts";
import { forReleased, prepareReleased } from "../../sim/releases.ts";
import { releasedMaker } from "./released.ts";

const makeReleased = await releasedMaker();
await prepareReleased();
/** An error of the network must have the release's own class, or it stops the agent. */
const released: typeof createAgent = (options) => {
  Object.assign(options.platform, { peers: forReleased(options.platform.peers) });
  return makeReleased(options);
};
const API = 'service "api" { policy = "write" }';

/** Two servers of 0.8.0 and one of this version. Client agents run this version. */
async function mixed(t: TestContext, options: ClusterOptions = {}) {
  const makerOf = ({ name }: Node) => (name === "s1" || name === "s2" ? released : createAgent);
  const dc = await datacenter(t, 3, { hasAcls: true, makerOf, ...options });
  const [older, otherOlder, current] = dc.cluster.servers as [Node, Node, Node];
  return { ...dc, older, otherOlder, current };
}

test("an app's URL outlives the server that took it, when only servers of 0.8.0 are left", async (t) => {
  const { cluster, web, older, current, ...dc } = await mixed(t);
  await dc.lead(current);
  const token = (await dc.token(API)).SecretID;
  assert.equal(await dc.add(current, { token }), "");
  await dc.add(older, { ID: "api-2", url: "http://192.0.2.8", token });
  await cluster.advance(11_000);
  assert.deepEqual(await dc.instances(), ["proconsul-urls passing", "s1 passing"]);
  await current.crash();
  for (const [status, health] of [
    [500, "critical"],
    [200, "passing"],
  ] as const) {
    web.status = status;
    await cluster.advance(30_000);
    assert.equal((await dc.instances())[0], `proconsul-urls ${health}`);
  }
});

test("hanging URLs that a leader of 0.8.0 called all at once stay within their share under the next", async (t) => {
  const open = new Map<string, number>();
  const most = new Map<string, number>();
  const platformOf = ({ name }: Node) => ({
    // A sixteenth of this holds 32 runs.
    memoryBytes: 64 * 1024 * 1024,
    fetch({ signal }: Request): Promise<Response> {
      open.set(name, (open.get(name) ?? 0) + 1);
      most.set(name, Math.max(most.get(name) ?? 0, open.get(name)!));
      signal.addEventListener("abort", () => open.set(name, open.get(name)! - 1));
      return new Promise(() => {});
    },
  });
  const { cluster, older, current, ...dc } = await mixed(t, { platformOf });
  const Check = { HTTP: "http://192.0.2.7/", Interval: "10s", Timeout: "10s", Status: "passing" };
  const add = async (from: number): Promise<void> => {
    for (let at = from; at < from + 50; at++)
      await dc.ok(older, "PUT catalog/register-url", { Name: `hung-${at}`, Address: "192.0.2.7", Check });
  };
  const critical = async () => (await dc.ok(older, "GET health/state/critical")).json().length;
  await dc.lead(older);
  await add(0);
  await cluster.advance(20_000);
  assert.ok(most.get(older.name)! > 40, String(most.get(older.name)));
  await dc.lead(current);
  await add(50);
  await cluster.advance(60_000);
  assert.deepEqual([most.get(current.name), open.get(older.name), await critical()], [32, 0, 100]);
  await cluster.untilEqual();
});

test("registering again renews a TTL under a leader of either version", async (t) => {
  const { cluster, older, current, ...dc } = await mixed(t);
  const client = await dc.client();
  const service = { Name: "api", Check: { TTL: "9s", Status: "passing" } };
  for (const leader of [older, current]) {
    await dc.lead(leader);
    const seen = new Set<string>();
    for (let round = 0; round < 10; round++) {
      for (const agent of [older, current, client]) await dc.ok(agent, "PUT agent/service/register", service);
      await cluster.advance(2000);
      for (const instance of await dc.instances()) seen.add(instance);
    }
    const failed = [...seen].filter((each) => each.endsWith("critical"));
    assert.deepEqual(failed, [`${older.name} critical`]);
    await cluster.advance(9000);
    assert.deepEqual(new Set((await dc.instances()).map((each) => each.split(" ")[1])), new Set(["critical"]));
    for (const agent of [older, current, client]) await dc.ok(agent, "PUT agent/service/deregister/api");
  }
});

test("a member redeems a ticket under a leader of 0.8.0, and stores no token that such a server sends", async (t) => {
  const { cluster, older, otherOlder, current, ...dc } = await mixed(t);
  await dc.lead(older);
  const member = await dc.client();
  const admin = (await dc.token('node_prefix "" { policy = "write" }')).SecretID;
  const set = (at: Node, enable: boolean) =>
    dc.send(at, `PUT agent/maintenance?enable=${enable}&node=${member.name}`, "", admin);
  const isOn = async (): Promise<boolean> => {
    await cluster.advance(1000);
    for (const name of await member.blobs.list(""))
      assert.ok(!Buffer.from((await member.blobs.read(name))!).includes(admin), name);
    return (await dc.ok(older, `GET health/node/${member.name}`)).text.includes("_node_maintenance");
  };
  for (const enable of [true, false])
    assert.deepEqual([(await set(current, enable)).status, await isOn()], [200, enable]);
  const { status, text } = await set(otherOlder, true);
  assert.deepEqual([status, await isOn()], [501, false], text);
});
