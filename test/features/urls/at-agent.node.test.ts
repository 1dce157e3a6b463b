// How URLs of the datacenter meet an agent's own services, routes and checks.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createClient } from "../../../src/client/index.ts";
import type { Node } from "../../server/cluster.ts";
import { datacenter, URL } from "./datacenter.ts";

type Datacenter = Awaited<ReturnType<typeof datacenter>>;

const PROCESS = { ID: "api-1", Name: "api", Address: "192.0.2.9", Port: 80 };
const requestsFor = (id: string): string[] => [
  `GET agent/service/${id}`,
  `GET agent/health/service/id/${id}`,
  `PUT agent/service/maintenance/${id}?enable=true`,
  `PUT agent/service/deregister/${id}`,
];

async function assertUnknownAtOnce({ cluster, send }: Datacenter, at: Node, id: string): Promise<void> {
  for (const request of requestsFor(id)) {
    const startMs = cluster.nowMs;
    assert.equal((await send(at, request)).status, 404, request);
    assert.ok(cluster.nowMs - startMs < 250, `${request} took ${cluster.nowMs - startMs} ms`);
  }
}

async function assertFails({ send }: Datacenter, at: Node, id: string): Promise<void> {
  for (const request of requestsFor(id)) assert.equal((await send(at, request)).status, 500, request);
}

test("without servers, an ID is unknown at once, unless the agent has seen it as a URL", async (t) => {
  const dc = await datacenter(t, 1);
  const client = await dc.client();
  await dc.add(client, { ID: "registered" });
  await dc.add(dc.first, { ID: "read" });
  await dc.ok(client, "GET agent/service/read");
  await dc.add(client, { ID: "removed" });
  await dc.ok(client, "PUT agent/service/deregister/removed");
  await dc.first.crash();
  for (const id of ["other", "removed"]) await assertUnknownAtOnce(dc, client, id);
  for (const id of ["registered", "read"]) await assertFails(dc, client, id);
});

test("without a leader, the server that is left tells a URL from an unknown ID", async (t) => {
  const dc = await datacenter(t, 3);
  const client = await dc.client();
  const [left, ...others] = dc.cluster.servers;
  await dc.add(others[0]!);
  await dc.cluster.advance(1000);
  for (const each of others) await each.crash();
  await dc.cluster.advance(20_000);
  for (const at of [left!, client]) {
    await assertUnknownAtOnce(dc, at, "other");
    await assertFails(dc, at, "api-1");
  }
});

test("the client that registered a URL is not told that it is unknown by an agent that has restarted", async (t) => {
  const dc = await datacenter(t, 1);
  const at = await dc.client();
  const consul = createClient({
    address: "http://agent.invalid",
    async fetch(input, init) {
      const { pathname, search } = new globalThis.URL(String(input));
      const reply = await dc.send(at, `${init!.method} ${pathname.slice(4)}${search}`, init!.body as string);
      return new Response(reply.text, { status: reply.status });
    },
  });
  t.after(() => consul.close());
  const id = await consul.registerUrl("api", URL);
  await dc.first.crash();
  await at.crash();
  await at.restart();
  await assert.rejects(consul.agent.serviceMaintenance(id, true), { status: 500 });
  await assert.rejects(consul.agent.deregisterService(id), { status: 500 });
  await assert.rejects(consul.agent.deregisterService("other"), { status: 404 });
});

test("a registration replaces the URL that came through its agent, and keeps its maintenance", async (t) => {
  const dc = await datacenter(t, 1, { hasAcls: true });
  const { SecretID } = await dc.token('service "api" { policy = "write" }');
  for (const at of [dc.first, await dc.client()]) {
    await dc.add(at);
    await dc.ok(at, "PUT agent/service/maintenance/api-1?enable=true");
    await dc.ok(at, "PUT agent/service/register", PROCESS, SecretID);
    await dc.cluster.advance(1000);
    assert.deepEqual(await dc.instances(), [`${at.name} critical`]);
    await dc.ok(at, "PUT agent/service/deregister/api-1");
    await dc.cluster.advance(1000);
    assert.deepEqual(await dc.instances(), []);
  }
});

test("the same URL stays at its agent, though the agent has restarted and the servers were away", async (t) => {
  const dc = await datacenter(t, 1);
  const client = await dc.client();
  await dc.add(client);
  await dc.first.crash();
  await client.crash();
  await client.restart();
  const startMs = dc.cluster.nowMs;
  await dc.add(client, { query: "" });
  assert.ok(dc.cluster.nowMs - startMs < 100);
  await dc.cluster.advance(20_000);
  await dc.first.restart();
  await dc.cluster.advance(200_000);
  assert.deepEqual(await dc.instances(), [`${client.name} passing`]);
});

test("a registration replaces no URL of another agent, of another token's service, or of a later call", async (t) => {
  const dc = await datacenter(t, 1, { hasAcls: true });
  const client = await dc.client();
  const remains = async (): Promise<void> => {
    await dc.cluster.advance(130_000);
    assert.ok((await dc.instances()).includes("proconsul-urls passing"));
  };
  await dc.add(dc.first);
  await dc.ok(client, "PUT agent/service/register", PROCESS);
  await remains();
  const { SecretID } = await dc.token('service "web" { policy = "write" }\nservice "api" { policy = "read" }');
  await dc.ok(dc.first, "PUT agent/service/register", { ...PROCESS, Name: "web" }, SecretID);
  await remains();
  await dc.ok(dc.first, "PUT agent/service/deregister/api-1");
  await dc.ok(client, "PUT agent/service/register", PROCESS);
  await dc.add(client);
  await remains();
});

test("an alias follows a URL, unless the agent has a service with that ID", async (t) => {
  const dc = await datacenter(t, 1);
  const client = await dc.client();
  const becomes = async (status: string): Promise<void> => {
    await dc.cluster.advance(11_000);
    assert.equal((await dc.ok(client, "GET agent/checks")).json()["service:dep"].Status, status);
  };
  await dc.ok(client, "PUT agent/service/register", { Name: "dep", Check: { AliasService: "api-1" } });
  await becomes("critical");
  await dc.add(dc.first);
  await becomes("passing");
  dc.web.status = 500;
  await becomes("critical");
  await dc.ok(client, "PUT agent/service/register", PROCESS);
  await becomes("passing");
  await dc.ok(client, "PUT agent/service/deregister/api-1");
  await becomes("critical");
  dc.web.status = 200;
  await becomes("passing");
  await dc.first.crash();
  await becomes("passing");
  await dc.first.restart();
  await dc.cluster.advance(60_000);
  await dc.ok(client, "PUT agent/service/deregister/api-1");
  await becomes("critical");
});
