// URLs that an app registers with the right to its own service alone.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createClient } from "../../../src/client/app-client.ts";
import { createAgent } from "../../../src/index.ts";
import { type AnyRequest, askedBy, newRequest } from "../../../src/rpc/request.ts";
import { URL_COMMANDS } from "../../state/url-fixtures.ts";
import { startTestAgent } from "../../support/agent.ts";
import { releasedMaker } from "../../system/upgrades/released.ts";
import { datacenter, ROOT, URL } from "./datacenter.ts";

const rightTo = (name: string): string => `service "${name}" { policy = "write" }`;

test("an app's URL outlives the server that took it, whether that leads or follows", async (t) => {
  const dc = await datacenter(t, 3, { hasAcls: true });
  const { cluster, first, web } = dc;
  await dc.lead(first);
  const token = (await dc.token(rightTo("api"))).SecretID;
  assert.equal(await dc.add(first, { token }), "");
  assert.equal(await dc.add(cluster.servers[1]!, { ID: "api-2", token }), "");
  await first.crash();
  web.status = 500;
  await cluster.advance(20_000);
  assert.deepEqual(await dc.instances(), ["proconsul-urls critical", "proconsul-urls critical"]);
  web.status = 200;
  await cluster.advance(11_000);
  assert.deepEqual(await dc.instances(), ["proconsul-urls passing", "proconsul-urls passing"]);
});

test("no server takes an app's URL from a client agent, and the leader takes none on loopback", async (t) => {
  const dc = await datacenter(t, 2, { hasAcls: true });
  const { cluster, first, web } = dc;
  await dc.lead(first);
  const client = await dc.client();
  const token = (await dc.token(rightTo("api"))).SecretID;
  const { service, checks } = URL_COMMANDS["url.register"];
  const send = async (at: typeof first, name: string, url: string, secret = token) => {
    const { route, endpoints } = at.running!.agent;
    const own = checks.map(({ check, spec }) => ({ check, spec: { ...spec, url } }));
    const args = { service: { ...service, ID: "pay", Service: "api" }, checks: own, via: "", takesOver: true };
    const request = newRequest(endpoints.get(name)!, args, askedBy(secret)) as AnyRequest;
    return name === "url.register" ? route.command(request as never) : route.act(request as never);
  };
  // The client agent's server leads in one round, and relays in the other.
  for (const leader of cluster.servers) {
    await dc.lead(leader);
    await assert.rejects(cluster.run(send(client, "url.register-app", URL)), /Only a server of this datacenter/);
  }
  assert.equal(await cluster.run(send(first, "url.register-app", "http://127.0.0.1:81")), "local");
  assert.equal(await cluster.run(send(client, "url.register", "http://localhost:81", ROOT)), "local");
  await cluster.advance(11_000);
  assert.deepEqual(web.calls, []);
  assert.equal(await cluster.run(send(first, "url.register-app", URL)), true);
});

test("an app changes no other app's URL, and takes only its share of the limits", async (t) => {
  const dc = await datacenter(t, 1, { hasAcls: true });
  const { cluster, first, send } = dc;
  await dc.add(first, { token: (await dc.token(rightTo("api"))).SecretID });
  const before = first.server.state.urlChecks();
  const token = (await dc.token(rightTo("other"))).SecretID;
  const Check = { HTTP: "http://192.0.2.66", Interval: "1h" };
  const other = { Name: "other", Address: "192.0.2.66", Check };
  const put = (body: object) => send(first, "PUT catalog/register-url?take-over", { ...other, ...body }, token);
  for (const body of [{ ID: "api-1" }, { ID: "API-1" }, { Check: { ...Check, CheckID: "service:api-1" } }])
    assert.equal((await put(body)).status, 409);
  for (const path of ["deregister/api-1", "maintenance/api-1?enable=true"])
    assert.equal((await send(first, `PUT agent/service/${path}`, "", token)).status, 403);
  assert.deepEqual(first.server.state.urlChecks(), before);

  const burst = Array.from({ length: 110 }, (_, at) =>
    first.fetch("PUT", "/v1/catalog/register-url", { ...other, ID: `other-${at}` }, { "X-Consul-Token": token }),
  );
  const refused = (await cluster.run(Promise.all(burst))).filter(({ status }) => status !== 200);
  assert.equal(refused.length, 10);
  assert.match(refused[0]!.text, /its share/);
  assert.equal((await put({ ID: "other-0" })).status, 200);

  // Ten runs a second are one service's share, and 180 that of all apps.
  const often = { Check: { Interval: "1s" }, token: (await dc.token(rightTo("api"))).SecretID };
  for (let at = 1; at <= 10; at++) assert.equal(await dc.add(first, { ...often, ID: `api-${at}` }), "");
  assert.match(await dc.add(first, { ...often, ID: "api-11" }), /its share/);
  for (let at = 12; at < 182; at++) assert.equal(await dc.add(first, { ...often, ID: `api-${at}`, token: ROOT }), "");
  const late = (await dc.token(rightTo("late"))).SecretID;
  assert.match((await send(first, "PUT catalog/register-url", { ...other, Name: "late" }, late)).text, /its share/);
  assert.equal(await dc.add(first, { ...often, ID: "api-1" }), "");
});

test("under a leader of 0.8.0 an app's URL stays with its server, and that leader checks one that has moved", async (t) => {
  const released = await releasedMaker();
  const makerOf = ({ name }: { name: string }) => (name === "s1" ? released : createAgent);
  const dc = await datacenter(t, 2, { hasAcls: true, makerOf });
  const upgraded = dc.cluster.servers[1]!;
  await dc.lead(dc.first);
  const token = (await dc.token(rightTo("api"))).SecretID;
  assert.match(await dc.add(upgraded, { token }), /This agent does/);
  await dc.lead(upgraded);
  assert.equal(await dc.add(upgraded, { token }), "");
  await dc.lead(dc.first);
  await dc.cluster.advance(11_000);
  assert.deepEqual([await dc.instances(), dc.web.calls.at(-1)!.by], [["proconsul-urls passing"], "s1"]);
});

test("the client says when a URL stays with one agent", async (t) => {
  const agent = await startTestAgent({ platform: { fetch: async () => new Response() } });
  t.after(() => agent.stop());
  const warn = t.mock.method(console, "warn", () => {});
  const fetch = (input: string, init?: RequestInit) => agent.running.fetch(new Request(input, init));
  await using consul = createClient({ address: "http://agent.invalid", fetch: fetch as typeof globalThis.fetch });
  await consul.registerUrl("api", URL);
  assert.equal(warn.mock.callCount(), 0);
  await consul.registerUrl("api", URL, { ID: "large", Check: { Body: "x".repeat(20_000) } });
  assert.match(warn.mock.calls[0]!.arguments[0], /^proconsul: large: The servers do not check.*This agent does/);
});
