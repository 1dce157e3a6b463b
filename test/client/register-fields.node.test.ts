// `register` obeys Consul's fields, or refuses them.
import assert from "node:assert/strict";
import { networkInterfaces } from "node:os";
import { test } from "node:test";
import { createClient } from "../../src/client/index.ts";
import { type Copies, copies, quiet } from "./copies.ts";

const web = (host: number) => ({ Name: "web", Address: `10.0.0.${host}`, Port: 80 });
/** A check that fails without a network. */
const FAILING = { AliasService: "missing" };

const checks = async ({ agent }: Copies): Promise<string[]> =>
  (await agent.fetch("GET", "/v1/health/checks/web"))
    .json()
    .map(({ ServiceID, Type, Status }) => `${ServiceID} ${Type} ${Status}`);

for (const [what, fields] of Object.entries({
  Check: { Check: FAILING },
  Checks: { Check: {}, Checks: [FAILING] },
  "check in lower case": { check: FAILING },
  "a Check with the ID of the heartbeats' check": { Check: { ...FAILING, CheckID: "service:web" } },
}))
  test(`the agent runs ${what} beside the heartbeats`, async (t) => {
    const site = await copies(t);
    await site.copy().client.register({ ...web(1), ...fields });
    await site.advance(6000);
    assert.deepEqual(await checks(site), ["web ttl passing", "web alias critical"]);
  });

test("two instances with one CheckID each keep their check", async (t) => {
  const site = await copies(t);
  const Check = { ...FAILING, CheckID: "db" };
  for (const host of [1, 2]) await site.copy().client.register({ ...web(host), Check });
  await site.advance(2000);
  const failing = (await checks(site)).filter((each) => each.endsWith("critical"));
  assert.deepEqual(failing, ["web alias critical", "web-10.0.0.2-80 alias critical"]);
});

test("the heartbeats report to a Check with a TTL, and keep its time", async (t) => {
  const site = await copies(t);
  const app = site.copy();
  await app.client.register({ ...web(1), Check: { TTL: "3s" } }, quiet);
  await site.advance(10_000);
  assert.deepEqual(await checks(site), ["web ttl passing"]);
  app.link("refuse");
  await site.advance(4000);
  assert.deepEqual(await checks(site), ["web ttl critical"]);
});

test("with node, what only an agent could run is refused, and the node's other fields are kept", async (t) => {
  const app = (await copies(t)).copy();
  const node = { Node: "edge", Address: "10.0.1.1", TaggedAddresses: { wan: "192.0.2.1" } };
  for (const fields of [{ Check: FAILING }, { Checks: [FAILING] }, { Connect: { SidecarService: {} } }])
    await assert.rejects(app.client.register({ ...web(1), ...fields }, { node }), /has no agent to run/);
  assert.deepEqual(app.requests, []);
  await app.client.register(web(1), { node });
  assert.equal((await app.client.catalog.node("edge")).value?.Node.TaggedAddresses?.["wan"], "192.0.2.1");
});

test("a Port without an Address is refused at an agent on another machine", async (t) => {
  const site = await copies(t);
  const fetch = (url: string, init: RequestInit) => site.agent.running.fetch(new Request(url, init), "127.0.0.1");
  const at = (address: string) => createClient({ address, fetch, clock: site.clock });
  const remote = at("203.0.113.9:8500");
  for (const options of [{}, { startAnyway: true }])
    await assert.rejects(remote.register({ Name: "web", Port: 80 }, options), /needs the Address at which callers/);
  await site.advance(6000);
  assert.deepEqual(await checks(site), []);

  await remote.register({ Name: "web", Port: 80, Address: "" });
  await remote.register({ Name: "job" });
  await remote.register({ Name: "api", Port: 80 }, { node: { Node: "edge", Address: "10.0.1.1" } });
  const own = Object.values(networkInterfaces()).flatMap((each) => each ?? []);
  for (const host of ["localhost", ...own.map(({ address }) => (address.includes(":") ? `[${address}]` : address))])
    await at(`${host}:8500`).register({ Name: "local", ID: "local", Port: 80 });
});
