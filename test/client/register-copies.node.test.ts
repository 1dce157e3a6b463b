// Several copies of one service register at one agent.
import assert from "node:assert/strict";
import { test } from "node:test";
import { ClientError } from "../../src/client/index.ts";
import { type Copies, copies, quiet } from "./copies.ts";

const web = (host: number) => ({ Name: "web", Address: `10.0.0.${host}`, Port: 80 });

/** The passing instances in the catalog, as "ID address". */
async function passing({ agent }: Copies): Promise<string[]> {
  const entries = (await agent.fetch("GET", "/v1/health/service/web?passing")).json();
  return entries.map(({ Service }) => `${Service.ID} ${Service.Address}`.trim()).sort();
}
const addresses = async (site: Copies): Promise<string[]> =>
  (await passing(site)).map((each) => each.split(" ")[1]).sort();

for (const asConsul of [false, true]) {
  const at = asConsul ? "an agent that ignores if-notes" : "Proconsul";

  test(`at ${at}, a second copy gets its own ID, and a crash fails only the dead one`, async (t) => {
    const site = await copies(t, { asConsul });
    const a = site.copy();
    const b = site.copy();
    assert.equal((await a.client.register(web(1), quiet)).id, "web");
    assert.equal((await b.client.register(web(2), quiet)).id, "web-10.0.0.2-80");
    await site.advance(20_000);
    assert.deepEqual(await passing(site), ["web 10.0.0.1", "web-10.0.0.2-80 10.0.0.2"]);
    a.link("silent");
    await site.advance(16_000);
    assert.deepEqual(await passing(site), ["web-10.0.0.2-80 10.0.0.2"]);
  });

  test(`at ${at}, a rolling deployment never empties the service, even on one address`, async (t) => {
    for (const hostOf of [(round: number) => round + 1, () => 1]) {
      const site = await copies(t, { asConsul });
      let old = await site.copy().client.register(web(hostOf(0)), quiet);
      for (let round = 1; round <= 4; round++) {
        const next = await site.copy().client.register(web(hostOf(round)), quiet);
        // In every other round, the old copy has time for a heartbeat.
        await site.advance(round % 2 ? 0 : 6_000);
        await old.close();
        await site.advance(500);
        assert.deepEqual(await addresses(site), [`10.0.0.${hostOf(round)}`]);
        old = next;
      }
    }
  });

  test(`at ${at}, fifty copies that start at once become fifty instances`, async (t) => {
    const site = await copies(t, { asConsul });
    const all = await Promise.all(
      Array.from({ length: 50 }, (_, host) => site.copy().client.register(web(host + 1), quiet)),
    );
    // Without the guard, those that were overwritten notice at their first heartbeat.
    await site.advance(asConsul ? 5_500 : 500);
    assert.equal(new Set(await addresses(site)).size, 50);
    assert.equal(new Set(all.map(({ id }) => id)).size, 50);
    assert.ok(all.some(({ id }) => id === "web"));
  });

  test(`at ${at}, a copy that returns to find its ID taken moves, and renews nothing of the other`, async (t) => {
    const site = await copies(t, { asConsul });
    const a = site.copy();
    const b = site.copy();
    const first = await a.client.register(web(1), quiet);
    a.link("refuse");
    await site.advance(16_000);
    assert.equal((await b.client.register(web(2), quiet)).id, "web");
    b.link("silent");
    await site.advance(16_000);
    a.link("up");
    await site.advance(1_500);
    assert.deepEqual(await addresses(site), ["10.0.0.1"]);
    assert.equal(first.error, null);
  });

  test(`at ${at}, copies without an address or port settle on different IDs`, async (t) => {
    const site = await copies(t, { asConsul });
    const all = [];
    for (let count = 0; count < 3; count++) all.push(await site.copy().client.register({ Name: "web" }, quiet));
    await site.advance(5_500);
    const ids = await passing(site);
    assert.deepEqual(ids, all.map(({ id }) => id).sort());
    assert.equal(new Set(ids).size, 3);
    await site.advance(20_000);
    assert.deepEqual(await passing(site), ids);
  });
}

test("a lone copy keeps the service's name as its ID after a crash, at the same address or after the TTL", async (t) => {
  const site = await copies(t);
  for (const [host, downMs] of [
    [1, 0],
    [1, 1_000],
    [2, 16_000],
  ]) {
    await site.advance(downMs);
    const copy = site.copy();
    await copy.client.register(web(host), quiet);
    copy.link("silent");
    await site.advance(500);
    assert.deepEqual(await passing(site), [`web 10.0.0.${host}`]);
  }
});

test("a second copy that restarts replaces its own instance, although the service's name is free", async (t) => {
  const site = await copies(t);
  const a = site.copy();
  const b = site.copy();
  const first = await a.client.register(web(1), quiet);
  await b.client.register(web(2), quiet);
  b.link("silent");
  await first.close();
  await site.copy().client.register(web(2), quiet);
  assert.deepEqual(Object.keys((await site.agent.fetch("GET", "/v1/agent/services")).json()), ["web-10.0.0.2-80"]);
});

test("a copy does not replace a live one that reports itself as critical, or an instance of another service", async (t) => {
  const site = await copies(t);
  await site.copy().client.register(web(1), { ...quiet, check: () => "critical" });
  assert.equal((await site.copy().client.register(web(2), quiet)).id, "web-10.0.0.2-80");
  await site.agent.fetch("PUT", "/v1/agent/service/register", { Name: "other", ID: "api" });
  assert.equal((await site.copy().client.register({ ...web(3), Name: "api" }, quiet)).id, "api-10.0.0.3-80");
});

test("a heartbeat at Proconsul is one request", async (t) => {
  const site = await copies(t);
  const { client, requests } = site.copy();
  await client.register(web(1), quiet);
  requests.length = 0;
  await site.advance(10_000);
  assert.deepEqual(requests, Array(2).fill("PUT /v1/agent/check/update/service:web"));
});

test("isolates that send their own heartbeats for one address share one instance", async (t) => {
  const site = await copies(t);
  const all = [];
  for (let count = 0; count < 3; count++) all.push(await site.copy().client.register(web(1), { background: false }));
  for (const registration of all) await registration.beat();
  await site.advance(500);
  assert.deepEqual(await passing(site), ["web 10.0.0.1"]);
});

test("copies under one catalog node become separate instances, and each removes only its own", async (t) => {
  const site = await copies(t);
  const options = { ...quiet, node: { Node: "edge", Address: "10.0.1.1" } };
  const first = await site.copy().client.register(web(1), options);
  const second = await site.copy().client.register(web(2), options);
  await site.advance(5_500);
  assert.deepEqual(await passing(site), ["web 10.0.0.2", "web-10.0.0.1-80 10.0.0.1"]);
  await first.close();
  await site.copy().client.register(web(3), options);
  await second.close();
  assert.deepEqual(await passing(site), ["web 10.0.0.3"]);
});

for (const fault of ["refuse", "silent", "lose-reply", 503] as const)
  test(`startAnyway starts during an outage (${fault}), shows the error, and registers once`, async (t) => {
    const site = await copies(t);
    const copy = site.copy();
    const errors: unknown[] = [];
    copy.link(fault, fault === "lose-reply" ? /^PUT/ : /./);
    const starting = copy.client.register(web(1), { startAnyway: true, onError: (error) => errors.push(error) });
    const registration = await site.whilst(starting, 2_000);
    assert.ok(registration.error instanceof Error && errors.length > 0);
    await site.advance(30_000);
    copy.link("up");
    await site.until(() => registration.error === null, 6_500);
    await site.advance(500);
    assert.deepEqual(await passing(site), ["web 10.0.0.1"]);
  });

test("startAnyway still throws a refusal, and without it an outage is thrown", async (t) => {
  const site = await copies(t);
  const copy = site.copy();
  copy.link(403);
  await assert.rejects(copy.client.register(web(1), { startAnyway: true }), { status: 403 });
  copy.link(503);
  await assert.rejects(copy.client.register(web(1)), ClientError);
  assert.equal(site.clock.sleeps.size, 0);
});

test("one heartbeat that hangs does not fail the instance", async (t) => {
  const site = await copies(t);
  const copy = site.copy();
  await copy.client.register(web(1), quiet);
  copy.link("silent");
  await site.advance(5_500);
  copy.link("up");
  for (let second = 0; second < 20; second++) {
    await site.advance(1_000);
    assert.deepEqual(await passing(site), ["web 10.0.0.1"]);
  }
});

test("a check function that never ends does not hold up close", async (t) => {
  const site = await copies(t);
  let calls = 0;
  const check = () => (calls++ ? new Promise<never>(() => {}) : "passing");
  const registration = await site.copy().client.register(web(1), { check });
  await site.until(() => calls === 2, 5_000);
  await site.whilst(registration.close(), 0);
});

test("if-notes refuses a registration or a heartbeat for a check with other notes, and changes nothing", async (t) => {
  const { agent } = await copies(t);
  const register = (Port: number, Notes: string, query: string) =>
    agent.fetch("PUT", `/v1/agent/service/register?${query}`, { Name: "web", Port, Check: { TTL: "1m", Notes } });
  const update = (query: string) =>
    agent.fetch("PUT", `/v1/agent/check/update/service:web?${query}`, { Status: "passing" });
  assert.equal((await register(1, "a", "if-notes=a")).status, 200);
  assert.deepEqual([(await register(2, "b", "if-notes=b")).status, (await update("if-notes=")).status], [409, 409]);
  const { Service, AggregatedStatus } = (await agent.fetch("GET", "/v1/agent/health/service/id/web")).json();
  assert.deepEqual([Service.Port, AggregatedStatus], [1, "critical"]);
  assert.equal((await update("if-notes=a")).header("X-Proconsul-If-Notes"), "true");
  assert.equal((await update("")).header("X-Proconsul-If-Notes"), null);
  assert.equal((await register(2, "b", "if-notes=a")).status, 200);
});

test("a copy at another address does not inherit the maintenance of a dead one", async (t) => {
  const site = await copies(t);
  const old = site.copy();
  await old.client.register(web(1), quiet);
  await old.client.agent.serviceMaintenance("web", true);
  old.link("silent");
  await site.advance(18_000);
  await site.copy().client.register(web(2), quiet);
  await site.advance(500);
  assert.deepEqual(await addresses(site), ["10.0.0.2"]);
});

test("a client that closes at any moment of a registration leaves no instance and no heartbeat", async (t) => {
  const site = await copies(t);
  for (const requestsBefore of [0, 1, 2, 3]) {
    const { client, requests } = site.copy();
    const registering = client.register(web(1), quiet);
    while (requests.length < requestsBefore) await new Promise((resolve) => process.nextTick(resolve));
    await client.close();
    await registering;
    await site.advance(500);
    assert.deepEqual([await passing(site), site.clock.sleeps.size], [[], 0], `after ${requestsBefore} requests`);
  }
});
