// An instance that registers in the catalog expires with its process.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createClient } from "../../src/client/index.ts";
import { type Copies, copies, quiet } from "./copies.ts";

const WEB = { Name: "web", Port: 80 };
const node = { Node: "edge", Address: "10.0.1.1" };

async function health({ agent }: Copies): Promise<string> {
  const checks = (await agent.fetch("GET", "/v1/health/checks/web")).json();
  const instances = (await agent.fetch("GET", "/v1/catalog/service/web")).json();
  assert.equal(instances.length, checks.length);
  return checks.map(({ Status, Output }) => `${Status} ${Output}`.trim()).join() || "gone";
}

test("a killed app turns critical after its TTL, is removed later, and returns with a heartbeat", async (t) => {
  const site = await copies(t);
  const app = site.copy();
  const registration = await app.client.register(WEB, { ...quiet, node, forgetMs: 20_000 });
  await site.advance(20_000);
  app.link("refuse");
  await site.advance(14_500);
  assert.equal(await health(site), "passing");
  await site.advance(1000);
  assert.equal(await health(site), "critical TTL expired");
  await site.advance(19_000);
  assert.equal(await health(site), "critical TTL expired");
  await site.advance(1500);
  assert.equal(await health(site), "gone");
  app.link("up");
  await site.until(() => registration.error === null, 2000);
  assert.equal(await health(site), "passing");
});

test("without background heartbeats, only an instance with its own TTL expires", async (t) => {
  for (const [service, options, expected] of [
    [WEB, {}, "passing"],
    [WEB, { ttlMs: 20_000 }, "critical TTL expired"],
    [{ ...WEB, Check: { TTL: "20s" } }, {}, "critical TTL expired"],
  ] as const) {
    const site = await copies(t);
    await site.copy().client.register(service, { node, background: false, ...options });
    await site.advance(19_000);
    assert.equal(await health(site), "passing");
    await site.advance(2000);
    assert.equal(await health(site), expected);
  }
});

test("an edge function, whose background work never runs, gets no TTL by default", async (t) => {
  const site = await copies(t);
  const app = site.copy();
  Object.assign(globalThis, { EdgeRuntime: "edge" });
  const registering = app.client.register(WEB, { ...quiet, node });
  Reflect.deleteProperty(globalThis, "EdgeRuntime");
  await registering;
  app.link("refuse");
  await site.advance(20_000);
  assert.equal(await health(site), "passing");
});

test("an instance stays while its reads hang, and while it says itself that it is critical", async (t) => {
  const site = await copies(t);
  const app = site.copy();
  await app.client.register(WEB, { node, forgetMs: 1000, check: () => "critical" });
  app.link("silent", /^GET/);
  for (let second = 0; second < 30; second++) {
    await site.advance(1000);
    assert.equal(await health(site), "critical");
  }
});

test("heartbeats write nothing to the log, even with idempotency keys, but a changed entry is restored", async (t) => {
  const site = await copies(t);
  const { running } = site.agent;
  const fetch = (url: string, init: RequestInit) => running.fetch(new Request(url, init), "127.0.0.1");
  const client = createClient({ addresses: ["127.0.0.1:8500"], fetch });
  const registration = await client.register({ ...WEB, Tags: ["a"] }, { node, background: false, ttlMs: 15_000 });
  const { mock } = t.mock.method(running.agent.server.writes, "proposeForClient");
  for (let beat = 0; beat < 4; beat++) {
    await site.advance(5000);
    await registration.beat();
  }
  const written = mock.calls.map((call) => call.arguments[0].type).filter((type) => type !== "coordinate.update");
  assert.deepEqual([await health(site), written], ["passing", []]);
  const entry = async () => (await client.catalog.service("web")).value.map((each) => [each.Address, each.ServiceTags]);
  for (const change of [{ Address: "10.9.9.9" }, { Service: { Service: "web", Port: 80 } }]) {
    await client.catalog.register({ ...node, NodeMeta: { "external-node": "true" }, ...change });
    await registration.beat();
    assert.deepEqual(await entry(), [[node.Address, ["a"]]]);
  }
});
