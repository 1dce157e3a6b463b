// Services that are URLs, missing rights and JSON, against a real agent in memory.
import assert from "node:assert/strict";
import { test } from "node:test";
import { startTestAgent } from "../../runtimes/testing/index.ts";
import { createClient, json, lockFlags, text } from "../../src/client/index.ts";
import { stringifyJson } from "../../src/client/json.ts";
import { eventually } from "../support/eventually.ts";

const echo = async (url: string): Promise<Response> => new Response(url);

test("a service registered by URL is health-checked and called under that URL's path", async () => {
  const checked = new Set<string>();
  let status = 200;
  await using agent = await startTestAgent({
    fetch: ({ url }) => (checked.add(url), new Response("", { status })),
  });
  const { client } = agent;
  const options = { checkPath: "health", Meta: { team: "a" }, Check: { Interval: "50ms" } };
  const id = await client.registerUrl("api", "https://api.example.com/v2/", options);
  const api = client.discover("api", { fetch: echo });
  await eventually("it passes", () => api.lookup().value.length === 1);
  assert.equal(await (await api.fetch("/orders?a=1")).text(), "https://api.example.com:443/v2/orders?a=1");
  assert.deepEqual([...checked], ["https://api.example.com/v2/health"]);

  assert.equal(await client.registerUrl("api", "https://api.example.com/v2/", options), id);
  const { value } = await client.health.service("api", { passing: true });
  assert.deepEqual(
    value.map(({ Service }) => [Service.ID, Service.Address, Service.Port, Service.Meta]),
    [[id, "api.example.com", 443, { team: "a", scheme: "https", base_path: "/v2/" }]],
  );
  status = 500;
  await eventually("it fails", () => api.lookup().value.length === 0);
  await client.agent.deregisterService(id);
  assert.deepEqual((await client.agent.services()).value, {});
  assert.deepEqual((await client.health.service("api")).value, []);
});

test("a service is called at its registered URL, for every URL form", async () => {
  await using agent = await startTestAgent({ fetch: () => new Response() });
  const { client } = agent;
  const rows: [given: string, called: string, address: string][] = [
    ["http://a.example", "http://a.example/x", "a.example"],
    ["http://a.example:443/", "http://a.example:443/x", "a.example"],
    ["https://a.example:8443/v2/b%20c", "https://a.example:8443/v2/b%20c/x", "a.example"],
    ["https://[fd00::1]:8443/v2", "https://[fd00::1]:8443/v2/x", "fd00::1"],
  ];
  for (const [at, [given, called, address]] of rows.entries()) {
    const id = await client.registerUrl(`url-${at}`, given, { Check: { Status: "passing" } });
    assert.equal((await client.agent.service(id)).value?.Address, address);
    await client.agent.registerService({ Name: `address-${at}`, Address: given });
    for (const name of [`url-${at}`, `address-${at}`]) {
      const service = client.discover(name, { fetch: echo });
      await eventually("it is there", () => service.lookup().value.length === 1);
      assert.equal(new URL(await (await service.fetch("x")).text()).href, new URL(called).href);
    }
  }
  for (const bad of ["", "a.example", "ftp://a.example", "https://", "https://u:p@a.example", "https://a.example/?x"])
    await assert.rejects(client.registerUrl("bad", bad), /needs http\(s\):\/\/host:port\/path/, bad);
});

test("a discovery error mentions missing permissions only if ACLs hide the instances", async () => {
  const tokens = { initial_management: "root", agent: "root" };
  await using agent = await startTestAgent({ config: { acl: { enabled: true, default_policy: "deny", tokens } } });
  await agent.client.catalog.register({ Node: "n", Address: "10.0.0.1", Service: { Service: "web", Port: 80 } });
  const policy = await agent.client.acl.policy.create({ Name: "p", Rules: 'service_prefix "" { policy = "read" }' });
  const { SecretID } = await agent.client.acl.token.create({ Policies: [{ ID: policy.ID }] });
  let requests = 0;
  await using client = createClient({
    token: SecretID,
    fetch: (url, init) => ((requests += 1), agent.fetch(url, init)),
  });
  for (const background of [true, false])
    for (let call = 0; call < 3; call += 1) {
      await assert.rejects(client.discover("web", { background }).fetch("/"), {
        name: "NoInstanceError",
        message: "no instance of web is known: the token needs service:read and node:read",
      });
      await assert.rejects(client.discover("wbe", { background }).fetch("/"), {
        message: "no instance of wbe is known: no such service is registered",
      });
    }
  // For each name: a stream, and one read without a watch. Both clients of the unknown one ask twice for the reason.
  assert.equal(requests, 8);
  await assert.rejects(client.kv.follow("flag", text, { background: false }).ready(), /key:read/);
});

test("JSON.stringify works on KV responses that contain a lock, and keeps the 64-bit flags exact", async () => {
  await using agent = await startTestAgent();
  const { client } = agent;
  await using lock = await client.lock("jobs/lock", { value: "me" });
  await client.kv.put("jobs/plain", "hi", { flags: 7 });
  const list = await client.kv.list("jobs/");
  assert.equal(list.value[0]?.Flags, lockFlags);
  const { value } = (await Response.json(list).json()) as { value: Record<string, unknown>[] };
  assert.deepEqual(
    value.map(({ Flags, Value, Session }) => [Flags, Value, Session]),
    [
      ["3304740253564472344", btoa("me"), lock.session],
      [7, btoa("hi"), undefined],
    ],
  );
  const answers = [
    await client.kv.get("jobs/lock"),
    await client.kv.entry("jobs/lock", text).get(),
    await client.txn([{ KV: { Verb: "get", Key: "jobs/lock" } }]),
    (await client.history.kv("jobs/lock")).value,
  ];
  for (const answer of answers) assert.match(JSON.stringify(answer), /"[Ff]lags":"3304740253564472344"/);
  await client.event.fire("deploy", "hi");
  assert.match(JSON.stringify([await client.event.list(), await client.changes.recent()]), /"Payload":"aGk="/);
  // The client's own writer, which the command line uses, still gives a number.
  assert.match(stringifyJson(list), /"Flags":3304740253564472344,/);
});

test("the client strips a byte order mark from JSON values but not from text values", async () => {
  await using agent = await startTestAgent();
  const { kv } = agent.client;
  await kv.put("flag", '\uFEFF{"on":true}');
  assert.deepEqual((await kv.follow("flag", json()).ready()).value, { on: true });
  assert.deepEqual((await kv.entry("flag", json(Object)).get()).value, { on: true });
  assert.equal((await kv.entry("flag", text).get()).value, '\uFEFF{"on":true}');
});
