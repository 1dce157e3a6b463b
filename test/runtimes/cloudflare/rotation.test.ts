// What was registered with the Worker's secret follows it to the next one, and nothing else does.
import assert from "node:assert/strict";
import { test } from "node:test";
import { ManagementToken } from "../../../runtimes/cloudflare/datacenter/management-token.ts";
import type { Environment } from "../../../runtimes/cloudflare/worker-variables.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { Sleeper } from "./sleeper.ts";

const REGISTER = "/v1/agent/service/register";
const Check = { TTL: "1h", Status: "passing" };

/** Starts an instance with this secret, as the datacenter's object does. */
async function deploy(object: Sleeper, secret: string): Promise<void> {
  object.evict();
  const tokens = { initial_management: secret, agent: secret };
  object.settings = { acl: { enabled: true, default_policy: "allow", tokens } };
  object.headers = { "x-consul-token": secret };
  const { agent } = await object.wake();
  let isDone = false;
  const updated = new ManagementToken(agent, { PROCONSUL_TOKEN: secret } as Environment).update();
  const end = (): boolean => (isDone = true);
  void Promise.resolve(updated).then(end, end);
  for (let turn = 0; turn < 100; turn++) if (!isDone) await object.stayAwake(10);
  await updated;
}

async function registered(): Promise<Sleeper> {
  const object = new Sleeper();
  await deploy(object, "old");
  await object.put(REGISTER, { Name: "web", Check });
  await object.put("/v1/agent/check/register", { Name: "alias", AliasService: "web" });
  await object.put(REGISTER, { Name: "db" });
  await object.put("/v1/agent/service/maintenance/db?enable=true");
  await object.sleep();
  return object;
}

async function tokensOf(object: Sleeper): Promise<string> {
  const { local } = (await object.wake()).agent;
  await local.load();
  const records = [...local.state.services.values(), ...local.state.checks.values()];
  return [...new Set(records.map(({ token }) => token))].toSorted().join();
}

async function assertFollowed(object: Sleeper, secret: string): Promise<void> {
  await object.put("/v1/agent/check/fail/service:web");
  await object.stayAwake(1000);
  const critical: { CheckID: string; Output: string }[] = await object.get("/v1/health/state/critical");
  assert.deepEqual(critical.map(({ CheckID }) => CheckID).toSorted(), [
    "_service_maintenance:db",
    "alias",
    "service:web",
  ]);
  assert.doesNotMatch(JSON.stringify(critical), /hidden/);
  await deploy(object, secret);
  assert.equal(await tokensOf(object), secret);
  assert.equal((await object.fetch("GET", "/v1/kv/a", undefined, { "x-consul-token": "old" })).status, 403);
}

for (const isReleased of [false, true])
  test(`Worker: registrations follow a new secret (data of a released version: ${isReleased})`, async () => {
    const object = await registered();
    if (isReleased) (await object.wake()).agent.platform.tables!.table("worker-secrets").clear();
    await deploy(object, "new");
    await assertFollowed(object, "new");
  });

test("Worker: a rotation that breaks off is finished, even with a third secret", async () => {
  const object = await registered();
  object.before = (query, [name]) => {
    if (query.startsWith("INSERT INTO blob") && /^checks\/[0-9a-f]+$/.test(String(name)))
      throw new OperationalError("storage-failed", "gone");
  };
  await assert.rejects(deploy(object, "second"), /gone/);
  object.before = () => {};
  await deploy(object, "third");
  await assertFollowed(object, "third");
});

test("Worker: registrations that do not fit in memory follow too", async () => {
  const object = await registered();
  for (let at = 0; at < 40; at++)
    await object.put("/v1/agent/check/register", { Name: `large-${at}`, Notes: "x".repeat(20_000), ...Check });
  await object.sleep();
  const { heldBytes } = object;
  object.heldBytes = 600_000;
  await deploy(object, "new");
  assert.notEqual((await object.wake()).agent.local.onDemand?.oversized, null);
  object.heldBytes = heldBytes;
  await deploy(object, "new");
  await assertFollowed(object, "new");
});

test("Worker: other tokens gain nothing, nor does the old secret after a restore", async () => {
  const object = await registered();
  const { SecretID } = (await object.put("/v1/acl/token", {})).json();
  await object.fetch("PUT", REGISTER, { Name: "other" }, { "x-consul-token": SecretID });
  const { bytes } = await object.fetch("GET", "/v1/snapshot");
  await deploy(object, "new");
  await object.fetch("PUT", REGISTER, { Name: "late", Token: "old" }, {});
  await object.put("/v1/snapshot", bytes);
  await deploy(object, "new");
  await deploy(object, "newer");
  assert.equal(await tokensOf(object), [SecretID, "newer", "old"].toSorted().join());
});
