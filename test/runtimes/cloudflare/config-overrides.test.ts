// Changes to the services and checks of CONFIG hold across sleep, until CONFIG has other services or checks.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Sleeper } from "./sleeper.ts";

const SERVICES = [
  { name: "a", port: 1, check: { ttl: "1h" } },
  { name: "b", port: 1, check: { ttl: "1h" } },
];
const CHECKS = [
  { name: "of-a", service_id: "a", ttl: "1h" },
  { name: "of-b", service_id: "b", ttl: "1h" },
  { name: "gone", ttl: "1h" },
  { name: "replaced", ttl: "1h", notes: "old" },
];
const CONFIGURED = "a:1 b:1 gone of-a of-b replaced(old) service:a service:b";

type Shown = { ID?: string; Port?: number; CheckID?: string; Notes?: string };
const listed = (records: Shown[]): string =>
  records
    .map(({ ID, Port, CheckID, Notes }) => (ID ? `${ID}:${Port}` : CheckID + (Notes ? `(${Notes})` : "")))
    .filter((name) => !/^consul:|^serfHealth/.test(name))
    .toSorted()
    .join(" ");

/** The agent and the catalog must both have this, before and after a sleep. */
async function assertHas(object: Sleeper, expected: string): Promise<void> {
  const values = async (path: string): Promise<Shown[]> => Object.values(await object.get(path));
  for (let round = 0; round < 3; round++) {
    assert.equal(listed([...(await values("/v1/agent/services")), ...(await values("/v1/agent/checks"))]), expected);
    await object.stayAwake(1000);
    const services = Object.values<Shown>((await object.get("/v1/catalog/node/n1")).Services);
    assert.equal(listed([...services, ...(await values("/v1/health/node/n1"))]), expected);
    await object.sleep();
  }
}

test("Worker: removals and replacements hold until the configured services or checks change", async () => {
  const object = new Sleeper();
  object.settings = { services: SERVICES, checks: CHECKS };
  await assertHas(object, CONFIGURED);
  await object.put("/v1/agent/service/deregister/a");
  await object.put("/v1/agent/service/register", { Name: "b", Port: 2 });
  await object.put("/v1/agent/check/deregister/gone");
  await object.put("/v1/agent/check/register", { Name: "replaced", TTL: "2h", Notes: "new" });
  await assertHas(object, "b:2 of-b replaced(new) service:b");
  object.settings = { ...object.settings, node_meta: { other: "setting" } };
  await object.put("/v1/agent/service/register", { Name: "a", Port: 3 });
  await object.put("/v1/agent/check/deregister/replaced");
  await assertHas(object, "a:3 b:2 of-b service:b");
  object.settings = { services: SERVICES, checks: [...CHECKS, { name: "z", ttl: "1h" }] };
  await assertHas(object, `${CONFIGURED} z`);
});

test("Worker: a configured service that was critical for too long stays away, until it is configured anew", async () => {
  const object = new Sleeper();
  const services = [{ name: "dead", port: 1, check: { ttl: "10s", deregister_critical_service_after: "1m" } }];
  object.settings = { services };
  await object.sleep(3 * 60_000);
  await assertHas(object, "");
  object.settings = {};
  await object.sleep();
  object.settings = { services };
  await assertHas(object, "dead:1 service:dead");
});
