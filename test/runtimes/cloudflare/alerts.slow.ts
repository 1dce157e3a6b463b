// Alerts of a Durable Object, which may be evicted at any time and must sleep when it has nothing to do.
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import type { AlertStatus } from "../../../src/types/alerts.ts";
import { eventually } from "../../support/eventually.ts";
import { instanceWith, WebhookReceiver } from "../../support/webhook-receiver.ts";
import { AclWorker } from "./acl-worker.ts";
import { bundle, HARNESS, LocalWorker } from "./local-worker.ts";

const WAIT_MS = 4000;
const code = bundle(HARNESS);

async function start(t: TestContext, config: object): Promise<LocalWorker> {
  const worker = await LocalWorker.start({ code: await code, bindings: { CONFIG: JSON.stringify(config) } });
  t.after(() => worker.stop());
  return worker;
}

const alarmOf = (worker: LocalWorker) => worker.json<{ at: number | null; rung: number }>("/test/alarm");

test("an alert opens and closes by the alarm alone, if the object is evicted while it waits", async (t) => {
  const hook = await WebhookReceiver.start(t);
  const wait = `${WAIT_MS}ms`;
  const worker = await start(t, { alerts: { after: wait, clear_after: wait, receivers: [hook.settings()] } });
  await eventually("alerts", async () => (await worker.json<AlertStatus>("/v1/alerts")).State === "on");

  for (const [at, status] of ["critical", "passing"].entries()) {
    const changedMs = Date.now();
    await worker.put("/v1/catalog/register", instanceWith(status));
    // The alarm is this far away only once the clock has started.
    const isWaiting = async () => ((await alarmOf(worker)).at ?? 0) >= changedMs + WAIT_MS;
    if (at === 0) await eventually("the alarm for the wait", isWaiting);
    await worker.evict();
    assert.equal(hook.arrivals.length, at, "it was evicted too late");
    // No request wakes it from here on.
    const { type, data } = (await hook.messages(at + 1))[at];
    assert.deepEqual([type, data.name], [["alert.opened", "alert.closed"][at], "web"]);
    assert.ok(Date.now() - changedMs >= WAIT_MS);
    const isRecorded = async () => (await worker.json<AlertStatus>("/v1/alerts")).Receivers![0].Pending === 0;
    await eventually("the delivery to be recorded", isRecorded);
    await worker.letSleep();
  }
  assert.equal(hook.arrivals.length, 2);
});

test("an object without receivers sleeps while a service fails", async (t) => {
  const worker = await start(t, {});
  await worker.put("/v1/catalog/register", instanceWith("critical"));
  assert.equal((await worker.json<AlertStatus>("/v1/alerts")).State, "off");
  await eventually("no alarm to be near", async () => ((await alarmOf(worker)).at ?? Infinity) > Date.now() + 70_000);
  await worker.sleepThrough({ ms: 1000 });
});

test("a failure that a deleted token keeps out of the catalog is told, also if the object is evicted", async (t) => {
  const hook = await WebhookReceiver.start(t);
  const alerts = { after: `${WAIT_MS}ms`, clear_after: "0s", receivers: [hook.settings()] };
  const acl = await AclWorker.start({ CONFIG: JSON.stringify({ acl: { enabled: true }, alerts }) });
  t.after(() => acl.worker.stop());
  const token = await acl.token('service "web" { policy = "write" }');
  // A heartbeat for the instance itself would bring a valid token.
  await acl.manage("/v1/agent/service/register", {
    Name: "db",
    Check: { CheckID: "alive", TTL: "1h", Status: "passing" },
  });
  const body = JSON.stringify({ Name: "web", Check: { AliasService: "db", Status: "passing" } });
  assert.equal(await acl.status(token.secret, "/v1/agent/service/register", { method: "PUT", body }), 200);
  await eventually("the check", async () => (await acl.manage("/v1/health/checks/web", null, "GET"))[0]);
  await eventually("alerts", async () => (await acl.manage("/v1/alerts", null, "GET")).State === "on");
  await token.delete();
  await acl.manage("/v1/agent/check/fail/alive", null);
  await acl.worker.letSleep();

  await eventually("its start", () => hook.arrivals.some((each) => /alert.opened.*"registrations"/.test(each.body)));
  await acl.manage("/v1/agent/service/deregister/web", null);
  await eventually("its end", () => hook.arrivals.some((each) => /alert.closed.*"registrations"/.test(each.body)));
});
