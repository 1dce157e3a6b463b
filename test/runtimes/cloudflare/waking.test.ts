// A wake-up loads only what it needs, and nothing is lost by that. bench/worker-memory.ts measures it in workerd.
import assert from "node:assert/strict";
import { test } from "node:test";
import { OperationalError } from "../../../src/types/error.ts";
import { Sleeper } from "./sleeper.ts";

const REGISTER = "/v1/agent/service/register";
const ROOT = "00000000-0000-4000-8000-000000000001";
const MINUTE_MS = 60_000;

async function withServices(count: number, Check?: object): Promise<Sleeper> {
  const object = new Sleeper();
  await object.put("/v1/kv/key", "value");
  for (let at = 0; at < count; at++) await object.put(REGISTER, { ID: `web-${at}`, Name: "web", Check });
  await object.sleep();
  return object;
}

const isLoaded = async (object: Sleeper): Promise<boolean> => (await object.wake()).agent.local.loadedServices.size > 0;
const idsOf = async (object: Sleeper, name: string): Promise<string[]> =>
  (await object.get(`/v1/catalog/service/${name}`)).map(({ ServiceID }: { ServiceID: string }) => ServiceID);
const statusOf = async (object: Sleeper): Promise<string> => (await object.get("/v1/health/checks/web"))[0].Status;

test("Worker: waking for a key reads as many rows with many records of every kind as with few", async () => {
  const rowsWith = async (count: number): Promise<number> => {
    const object = new Sleeper();
    const acl = { enabled: true, default_policy: "deny", tokens: { initial_management: ROOT, agent: ROOT } };
    object.settings = { acl, alerts: { receivers: [{ name: "chat", url: "https://chat.example/" }] } };
    object.headers = { "x-consul-token": ROOT };
    let token = "";
    for (let at = 0; at < count; at++) {
      await object.put(REGISTER, { Name: `web-${at}`, Check: { TTL: "1h", Status: "passing" } });
      await object.put("/v1/catalog/register", { Node: `node-${at}`, Address: "10.0.0.1", Service: { Service: "db" } });
      await object.put("/v1/session/create", { TTL: "1h" });
      await object.put("/v1/config", { Kind: "service-defaults", Name: `web-${at}` });
      await object.put("/v1/query", { Name: `query-${at}`, Service: { Service: "db" } });
      await object.put("/v1/acl/policy", { Name: `policy-${at}`, Rules: 'key "key" { policy = "write" }' });
      await object.put("/v1/acl/role", { Name: `role-${at}`, Policies: [{ Name: `policy-${at}` }] });
      token = (await object.put("/v1/acl/token", { Roles: [{ Name: `role-${at}` }], ExpirationTTL: "10h" })).json()
        .SecretID;
      await object.put(`/v1/kv/gone/${at}`);
      await object.fetch("DELETE", `/v1/kv/gone/${at}`);
    }
    await object.sleep();
    assert.equal((await object.fetch("PUT", "/v1/kv/key", "value", { "x-consul-token": token })).text.trim(), "true");
    assert.equal((await object.get("/v1/agent/self")).Stats.agent.check_ttls, String(count));
    await object.stayAwake(2 * MINUTE_MS);
    return object.rowsRead;
  };
  const few = await rowsWith(20);
  const many = await rowsWith(120);
  // The log has up to 32 entries.
  assert.ok(many <= few + 32, `${many} rows, against ${few}`);
});

test("Worker: a load reads the registrations once, and does not compare them with the catalog", async () => {
  const object = await withServices(300);
  assert.equal(Object.keys(await object.get("/v1/agent/services")).length, 300);
  await object.stayAwake(10_000);
  assert.ok(object.rowsRead < 400, `${object.rowsRead} rows`);
});

test("Worker: checks run on time while reads of keys keep the object awake, and after it sleeps", async () => {
  const object = await withServices(1, { HTTP: "http://web.example/", Interval: "10s" });
  await object.sleep(25_000);
  await object.get("/v1/kv/key");
  assert.equal(await isLoaded(object), false);
  const before = object.probed.length;
  await object.stayAwake(30_000);
  assert.equal(object.probed.length, before + 3);
  await object.sleep(MINUTE_MS);
  assert.equal(object.probed.length, before + 9);
});

for (const ttlS of [20, 600]) {
  test(`Worker: a TTL of ${ttlS} s expires although a wake-up for a key came first`, async () => {
    const object = await withServices(1, { TTL: `${ttlS}s`, Status: "passing" });
    assert.equal(await statusOf(object), "passing");
    assert.equal(await isLoaded(object), false);
    await object.sleep(ttlS * 1000);
    assert.equal(await statusOf(object), "critical");
    await object.sleep();
    assert.deepEqual([await isLoaded(object), object.alarm], [false, null]);
  });

  test(`Worker: after a lost alarm, the first read sees that a TTL of ${ttlS} s has expired`, async () => {
    const object = await withServices(1, { TTL: `${ttlS}s`, Status: "passing" });
    object.alarm = null;
    object.wallMs += ttlS * 1000;
    assert.equal(await statusOf(object), "critical");
  });
}

test("Worker: a check with an earlier deadline than the others is not missed", async () => {
  const object = await withServices(1, { TTL: "1h", Status: "passing" });
  await object.put("/v1/agent/check/register", { Name: "soon", TTL: "2m", Status: "passing" });
  await object.sleep(3 * MINUTE_MS);
  assert.equal((await object.get("/v1/health/state/critical"))[0]?.CheckID, "soon");
});

test("Worker: a registration that was not synced before an eviction reaches the catalog", async () => {
  const object = await withServices(1);
  const { agent } = await object.wake();
  await agent.local.load();
  await agent.local.leave();
  await object.put(REGISTER, { Name: "late" });
  assert.deepEqual(await idsOf(object, "late"), []);
  object.evict();
  assert.deepEqual(await idsOf(object, "late"), ["late"]);
});

test("Worker: a load that storage breaks off is tried again, and loses nothing", async () => {
  const object = await withServices(2, { TTL: "1h", Status: "passing" });
  await object.wake();
  object.before = (_query, [table]) => {
    if (table === "check-state") throw new OperationalError("storage-failed", "no more rows today");
  };
  assert.equal((await object.fetch("GET", "/v1/agent/services")).text, "no more rows today");
  object.before = () => {};
  for (let round = 0; round < 2; round++) {
    assert.equal(Object.keys(await object.get("/v1/agent/checks")).length, 2);
    await object.sleep();
  }
});

test("Worker: a sync repairs a deregistration in the catalog, at the next wake-up or within a minute", async () => {
  const object = await withServices(1);
  for (const wait of [() => object.sleep(), () => object.stayAwake(MINUTE_MS)]) {
    await object.put("/v1/catalog/deregister", { Node: "n1", ServiceID: "web-0" });
    assert.deepEqual(await idsOf(object, "web"), []);
    await wait();
    assert.deepEqual(await idsOf(object, "web"), ["web-0"]);
    await object.sleep();
  }
});

test("Worker: a later registration does not hide a deregistration in the catalog", async () => {
  const object = await withServices(1);
  await object.get("/v1/agent/services");
  await object.put("/v1/catalog/deregister", { Node: "n1", ServiceID: "web-0" });
  await object.put(REGISTER, { Name: "db" });
  await object.sleep();
  assert.deepEqual(await idsOf(object, "web"), ["web-0"]);
});

test("Worker: a changed configuration and a restore are synced", async () => {
  const object = await withServices(1);
  const { bytes } = await object.fetch("GET", "/v1/snapshot");
  object.evict();
  object.settings = { services: [{ name: "configured" }] };
  assert.deepEqual(await idsOf(object, "configured"), ["configured"]);
  await object.sleep();
  assert.equal(await isLoaded(object), false);
  await object.put("/v1/snapshot", bytes);
  await object.stayAwake(0);
  assert.deepEqual(await idsOf(object, "configured"), ["configured"]);
});

test("Worker: an event finds a service that is not loaded", async () => {
  const object = await withServices(1);
  for (const service of ["web", "db"]) await object.put(`/v1/event/fire/for-${service}?service=${service}`);
  await object.stayAwake(1000);
  assert.deepEqual(
    (await object.get("/v1/event/list")).map(({ Name }: { Name: string }) => Name),
    ["for-web"],
  );
});

test("Worker: an alias of another node follows it after a wake-up", async () => {
  const object = new Sleeper();
  const set = (Status: string): Promise<unknown> =>
    object.put("/v1/catalog/register", { Node: "other", Address: "10.0.0.1", Check: { Name: "up", Status } });
  await set("passing");
  await object.put(REGISTER, { Name: "web", Check: { AliasNode: "other" } });
  await object.sleep();
  await set("critical");
  await object.stayAwake(1000);
  assert.equal(await statusOf(object), "critical");
});

test("Worker: sessions that stay on storage expire on time", async () => {
  const object = new Sleeper();
  const create = async (TTL: string): Promise<string> => (await object.put("/v1/session/create", { TTL })).json().ID;
  const ids = [];
  for (let at = 0; at < 20; at++) ids.push(await create("5m"));
  await object.sleep();
  await create("1m");
  await object.sleep(MINUTE_MS);
  await object.sleep(MINUTE_MS);
  assert.equal((await object.get("/v1/session/list")).length, 20);
  await object.sleep(6 * MINUTE_MS);
  await object.put(`/v1/session/renew/${ids[0]}`);
  await object.sleep(3 * MINUTE_MS);
  assert.deepEqual(
    (await object.get("/v1/session/list")).map(({ ID }: { ID: string }) => ID),
    [ids[0]],
  );
});

test("Worker: a failing service that is deregistered during sleep, before its alert is due, still gets one", async () => {
  const object = new Sleeper();
  object.settings = { alerts: { after: "3m", receivers: [{ name: "chat", url: "https://chat.example/" }] } };
  await object.put(REGISTER, {
    Name: "web",
    Check: { TTL: "10s", Status: "passing", DeregisterCriticalServiceAfter: "1m" },
  });
  await object.sleep(2 * MINUTE_MS);
  assert.deepEqual([await idsOf(object, "web"), object.probed], [[], []]);
  await object.sleep(5 * MINUTE_MS);
  assert.deepEqual(object.probed, ["https://chat.example/"]);
});
