// A restore takes a snapshot's URLs over.
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { urlsIn } from "../../../src/cli/snapshot-file.ts";
import { createAgent } from "../../../src/index.ts";
import { makeConfiguration } from "../../../src/raft/configuration.ts";
import { Sleeper } from "../../runtimes/cloudflare/sleeper.ts";
import { releasedMaker } from "../../system/upgrades/released.ts";
import { type } from "../doctor/doctor-support.ts";
import { datacenter, SECRET, URL, WITH_SECRET } from "./datacenter.ts";

const PASSING = ["proconsul-urls passing"];
const CRITICAL = ["proconsul-urls critical"];

/** A snapshot of another cluster, with one passing URL. */
async function snapshot(t: TestContext, more?: (dc: Awaited<ReturnType<typeof datacenter>>) => Promise<unknown>) {
  const dc = await datacenter(t, 1);
  await dc.first.crash();
  dc.first.wipe();
  dc.first.renew();
  await dc.first.start(makeConfiguration([{ id: dc.first.id, address: dc.first.address, voter: true }], "lost"));
  await dc.cluster.untilLeader();
  await dc.cluster.advance(3000);
  await dc.add(dc.first, WITH_SECRET);
  await more?.(dc);
  await dc.cluster.advance(100);
  return (await dc.ok(dc.first, "GET snapshot")).bytes;
}

test("new servers call a restored URL, which never turns critical, and so do later leaders", async (t) => {
  const bytes = await snapshot(t);
  const released = await releasedMaker();
  const dc = await datacenter(t, 3, { makerOf: ({ name }) => (name === "s1" ? createAgent : released) });
  const { cluster, first, web } = dc;
  await dc.lead(first);
  await dc.ok(first, "PUT snapshot", bytes);
  for (let tick = 0; tick < 60; tick++) {
    assert.deepEqual(await dc.instances(), PASSING);
    await cluster.advance(100);
  }
  assert.deepEqual(web.calls, [{ by: "s1", url: `${URL}/`, authorization: `Bearer ${SECRET}` }]);
  await first.crash();
  await cluster.advance(30_000);
  assert.deepEqual(await dc.instances(), PASSING);
  assert.notEqual(web.calls.at(-1)!.by, "s1");
});

test("`status` vouches for no restored node until the leader has judged it", async (t) => {
  const bytes = await snapshot(t, (dc) => dc.client());
  const { cluster, first, ok } = await datacenter(t, 1);
  await cluster.advance(30_000);
  await ok(first, "PUT snapshot", bytes);
  const status = async () => (await type(first, "status")).out;
  for (let seconds = 0; seconds < 55; seconds += 5) {
    assert.match(await status(), /^No known problems\n[^]*A snapshot was just restored/, `after ${seconds} s`);
    await cluster.advance(5000);
  }
  await cluster.advance(15_000);
  assert.match(await status(), /^1 problem\n/);
  assert.doesNotMatch(await status(), /just restored/);
});

test("a later leader takes the URLs over if the one that restored did not", async (t) => {
  const bytes = await snapshot(t);
  const released = await releasedMaker();
  const dc = await datacenter(t, 3, { makerOf: ({ name }) => (name === "s1" ? released : createAgent) });
  await dc.lead(dc.first);
  await dc.ok(dc.first, "PUT snapshot", bytes);
  await dc.cluster.advance(15_000);
  assert.deepEqual(await dc.instances(), CRITICAL);
  await dc.first.crash();
  await dc.cluster.advance(30_000);
  assert.deepEqual(await dc.instances(), PASSING);
});

test("a Worker's agent takes restored URLs over, with their maintenance, and checks them after it has slept", async (t) => {
  const bytes = await snapshot(t, async (dc) => {
    await dc.add(dc.first, { ID: "api-2", url: "http://192.0.2.8" });
    await dc.ok(dc.first, "PUT agent/service/maintenance/api-2?enable=true&reason=why");
  });
  const object = new Sleeper();
  await object.put("/v1/snapshot", bytes);
  await object.sleep();
  object.probed.length = 0;
  await object.sleep(30_000);
  assert.deepEqual(new Set(object.probed), new Set([`${URL}/`, "http://192.0.2.8/"]));
  const ids = async (query: string) =>
    (await object.get(`/v1/health/service/api${query}`)).map((row) => row.Service.ID);
  assert.deepEqual([await ids(""), await ids("?passing")], [["api-1", "api-2"], ["api-1"]]);
  assert.equal(await object.get("/v1/catalog/node/proconsul-urls"), null);
  const { local } = (await object.wake()).agent;
  await local.load();
  assert.match(JSON.stringify(local.state.checks.get("service:api-1")!.spec), new RegExp(SECRET));
  await object.put("/v1/agent/service/deregister/api-1");
});

test("a restored URL that a Worker cannot take turns critical, and says why", async (t) => {
  const object = new Sleeper();
  await object.put("/v1/agent/check/register", { ID: "service:api-1", Name: "other", TTL: "1h" });
  await object.put("/v1/snapshot", await snapshot(t));
  await object.sleep(30_000);
  const [{ Status, Output }] = await object.get("/v1/health/checks/api");
  assert.deepEqual([Status, object.probed], ["critical", []]);
  assert.match(Output, /another check has the ID/);
});

test("the commands count a snapshot's URLs, and not their checks", async (t) => {
  const Checks = ["a", "b"].map((path) => ({ HTTP: `${URL}/${path}`, Interval: "10s" }));
  const body = { Name: "two", Address: "192.0.2.7", Checks };
  assert.equal(await urlsIn(await snapshot(t, (dc) => dc.ok(dc.first, "PUT catalog/register-url", body))), 2);
});
