// test/system/package/app-entries.ts also runs this file on the built package, on each runtime and in workerd.
import assert from "node:assert/strict";
import { test } from "node:test";
import { startTestAgent } from "../../../runtimes/testing/index.ts";
import { createClient, longPolls, text } from "../../../src/client/index.ts";

test("the test agent supports locks, keys and services without setup", async () => {
  await using agent = await startTestAgent();
  const { client } = agent;
  await using lock = await client.lock("leader");
  assert.ok(lock.fence > 0);
  await client.kv.put("greeting", "hello");
  assert.equal(await (await agent.fetch("/v1/kv/greeting?raw")).text(), "hello");
  await client.agent.registerService({ Name: "web", Address: "web.example.com", Port: 443 });
  const { value } = await client.discover("web").ready();
  assert.deepEqual(
    value.map(({ address }) => address),
    ["web.example.com"],
  );
});

test("two test agents share no state", async () => {
  await using one = await startTestAgent();
  await using other = await startTestAgent({ config: { datacenter: "eu" } });
  await one.client.kv.put("a", "1");
  assert.equal((await other.client.kv.get("a")).value, null);
  assert.deepEqual(await (await other.fetch("/v1/catalog/datacenters")).json(), ["eu"]);
});

test("the test agent's fetch accepts the global fetch's arguments, and works with other Consul clients", async () => {
  await using agent = await startTestAgent();
  await agent.fetch(new Request("https://consul.example.com/v1/kv/a", { method: "PUT", body: "1" }));
  assert.equal(await (await agent.fetch(new URL("http://other/v1/kv/a?raw"))).text(), "1");
  for (const fetch of [agent, agent.fetch]) {
    await using client = createClient({ fetch });
    assert.equal((await client.kv.follow("a", text).ready()).value, "1");
  }
});

test("test agent: a blocking query and a watch see a write", async () => {
  await using agent = await startTestAgent();
  const { kv } = agent.client;
  await kv.put("a", "1");
  const blocked = kv.get("a", { index: (await kv.get("a")).index });
  const changes = kv.follow("a", text, { background: true }).changes();
  assert.equal((await changes.next()).value?.value, "1");
  await kv.put("a", "2");
  assert.equal(new TextDecoder().decode((await blocked).value?.Value), "2");
  assert.equal((await changes.next()).value?.value, "2");
});

test("the test agent ends blocking queries and streams on abort or close", async () => {
  const agent = await startTestAgent();
  const blocking = `/v1/kv/a?index=1000000`;
  const stop = new AbortController();
  const { signal } = stop;
  const aborted = [agent.fetch(blocking, { signal }), (await agent.fetch("/v1/agent/monitor", { signal })).text()];
  const closed = [agent.fetch(blocking), (await agent.fetch("/v1/agent/monitor")).text()];
  const ends = [
    ...aborted.map((each) => assert.rejects(each, /enough/)),
    ...closed.map((each) => assert.rejects(each, /the agent is closed/)),
  ];
  stop.abort(new Error("enough"));
  await agent.close();
  await Promise.all(ends);
  await agent.close();
  await assert.rejects(agent.fetch("/v1/status/leader"), /the agent is closed/);
});

test("with ACLs, the test agent's client uses the management token, and its fetch uses no token", async () => {
  const acl = { enabled: true, default_policy: "deny", tokens: { initial_management: "root" } };
  await using agent = await startTestAgent({ config: { acl } });
  assert.equal(await agent.client.kv.put("a", "1"), true);
  assert.equal((await agent.fetch("/v1/kv/a")).status, 403);
  await (await agent.client.lock("leader")).release();
});

test("test agent: HTTP checks use the given fetch", async () => {
  const fetch = ({ url }: Request) => new Response(url, { status: 429 });
  await using agent = await startTestAgent({ fetch });
  await agent.client.agent.registerService({ Name: "web", Check: { HTTP: "https://web.invalid/up", Interval: "1s" } });
  for (let index: number | bigint = 0; ;) {
    const checks = await agent.client.health.checks("web", { index });
    if (checks.value[0]?.Status === "warning") return assert.match(checks.value[0].Output, /web\.invalid\/up/);
    index = checks.index;
  }
});

test("after settled(), every client's replicas have a new flag and a new or removed URL", async () => {
  await using agent = await startTestAgent({ fetch: () => new Response("ok") });
  await using bound = createClient({ fetch: agent });
  await using polling = createClient({ fetch: agent.fetch, watchSource: longPolls });
  await using wrapped = createClient({ fetch: (url, init) => agent.fetch(url, { ...init }) });
  const apps = [agent.client, bound, polling, wrapped].flatMap((client) =>
    [true, false].map((background) => {
      const options = { background, waitUntil() {} };
      return [client.kv.followTree("flags/", text, options), client.discover("api", options)] as const;
    }),
  );
  await Promise.all(apps.flat().map((replica) => replica.ready()));
  const seen = () => apps.map(([flags, api]) => [flags.lookup().value.get("a"), api.lookup().value.length]);
  for (const round of ["1", "2", "3"]) {
    await agent.client.kv.put("flags/a", round);
    const id = await agent.client.registerUrl("api", "https://api.invalid", { Check: { Interval: "1h" } });
    await agent.settled();
    assert.deepEqual(
      seen(),
      apps.map(() => [round, 1]),
    );
    await agent.client.agent.deregisterService(id);
    await agent.client.kv.delete("flags/a");
    await agent.settled();
    assert.deepEqual(
      seen(),
      apps.map(() => [undefined, 0]),
    );
  }
});

test("settled() names a check that does not end, and rejects once the agent is closed", async () => {
  const agent = await startTestAgent({ fetch: () => new Promise(() => {}) });
  await agent.client.registerUrl("api", "https://api.invalid", { ID: "slow" });
  await assert.rejects(agent.settled({ timeoutMs: 200 }), /not settled: the first run of check "service:slow"/);
  await agent.close();
  await assert.rejects(agent.settled(), /the agent is closed/);
});

test("the test agent says why it cannot read a folder", async () => {
  const isWorker = globalThis.navigator?.userAgent === "Cloudflare-Workers";
  await assert.rejects(startTestAgent({ folder: "no-such-folder" }), isWorker ? /no file system/ : /no such folder/);
});

test("the test agent's error for an invalid setting names the setting", async () => {
  await assert.rejects(startTestAgent({ config: { datacentre: "eu" } }), /datacentre/);
  await assert.rejects(startTestAgent({ config: { server: false } }), /always a server/);
});
