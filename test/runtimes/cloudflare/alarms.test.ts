// Alarm edge cases: an object that cannot start, and a round of checks that exceeds Cloudflare's request limit per
// alarm.
import assert from "node:assert/strict";
import { test } from "node:test";
import { CheckerObject } from "../../../runtimes/cloudflare/checker/checker-object.ts";
import { DatacenterObject } from "../../../runtimes/cloudflare/datacenter/datacenter-object.ts";
import type { ObjectNamespace, ObjectState } from "../../../runtimes/cloudflare/object-state.ts";
import type { Environment } from "../../../runtimes/cloudflare/worker-variables.ts";
import type { CheckerReport } from "../../../src/check/checker-orders.ts";
import { boundedSpec } from "../../../src/check/defaults-and-limits.ts";
import { check } from "../../agent/local/local-fixture.ts";
import { FakeStorage } from "./fake-storage.ts";

const stateOf = (storage: FakeStorage): ObjectState =>
  ({ storage, id: {}, getWebSockets: () => [], abort: () => {} }) as unknown as ObjectState;
const ask = (headers: Record<string, string> = {}): Request => new Request("https://dc1/v1/status/leader", { headers });

test("a Durable Object that fails to start reports the cause, and reschedules its alarm", async () => {
  const storage = new FakeStorage();
  const environment = { DATACENTERS: "dc1", CONFIG: "nonsense = 1" } as unknown as Environment;
  const object = new DatacenterObject(stateOf(storage), environment, []);
  const answer = await object.fetch(ask({ "x-proconsul-datacenter": "dc1" }));
  assert.equal(answer.status, 500);
  assert.match(await answer.text(), /^CONFIG: .*nonsense/);
  storage.alarm = null;
  const before = Date.now();
  await object.alarm();
  assert.ok(storage.alarm !== null && storage.alarm >= before + 60_000);
});

test("a checker Durable Object that fails to start reschedules its alarm", async () => {
  const storage = new FakeStorage();
  const object = new CheckerObject(stateOf(storage), { DATACENTERS: "dc1" } as unknown as Environment);
  await object.alarm();
  assert.equal(storage.alarm, null, "one that nobody has asked yet has nothing to do");
  storage.sql.exec("INSERT INTO meta (k, v) VALUES ('place', 'no JSON')");
  await new CheckerObject(stateOf(storage), { DATACENTERS: "dc1" } as unknown as Environment).alarm();
  assert.ok(storage.alarm !== null);
});

test("Worker: checks beyond an alarm's subrequest limit wait for the next alarm, without turning critical", async (t) => {
  const SUBREQUESTS = 50;
  const CHECKS = 120;
  const reports: CheckerReport[] = [];
  const datacenter = {
    idFromName: () => "",
    get: () => ({
      async fetch(request: Request): Promise<Response> {
        reports.push(...((await request.json()) as { reports: CheckerReport[] }).reports);
        return Response.json({ gone: [] });
      },
    }),
  } satisfies ObjectNamespace;
  const { fetch: before } = globalThis;
  t.after(() => (globalThis.fetch = before));
  let left = 0;
  const cached = new Set<string>();
  globalThis.fetch = async (request) => {
    cached.add((request as Request).cache);
    if (left === 0) throw new Error("Too many subrequests.");
    left -= 1;
    return new Response("well");
  };
  const storage = new FakeStorage();
  const environment = { DATACENTERS: "dc1", DATACENTER: datacenter } as unknown as Environment;
  const object = new CheckerObject(stateOf(storage), environment);
  const spec = { kind: "http", url: "http://web.example/", method: "", headers: {}, body: "", intervalMs: 3_600_000 };
  const more = { timeoutMs: 10_000, outputBytesMax: 4096, successBeforePassing: 0, failuresBeforeWarning: 0 };
  const set = Array.from({ length: CHECKS }, (_, at) => ({
    id: `c${at}`,
    revision: 1,
    spec: { ...spec, ...more, failuresBeforeCritical: 0, tlsSkipVerify: false, tlsServerName: "" },
  }));
  const order = { set, remove: [], place: { datacenter: "dc1", region: "weur", shard: 0 } };
  await object.fetch(new Request("https://checker/", { method: "POST", body: JSON.stringify(order) }));
  let alarms = 0;
  for (; reports.length < CHECKS && alarms < 10; alarms++) {
    left = SUBREQUESTS;
    assert.ok(storage.alarm !== null && storage.alarm <= Date.now() + 100, "the next alarm follows at once");
    storage.alarm = null;
    await object.alarm();
  }
  assert.equal(alarms, Math.ceil(CHECKS / SUBREQUESTS));
  assert.deepEqual(new Set(reports.map(({ status }) => status)), new Set(["passing"]));
  assert.equal(new Set(reports.map(({ id }) => id)).size, CHECKS);
  assert.ok(storage.alarm !== null && storage.alarm > Date.now() + 100, "then the next round");
  // An alarm that comes twice, to a new instance, runs nothing and writes nothing.
  const written = storage.written;
  left = SUBREQUESTS;
  await new CheckerObject(stateOf(storage), environment).alarm();
  assert.deepEqual([left, storage.written], [SUBREQUESTS, written]);
  // Not every runtime's Request has it.
  if ("cache" in Request.prototype)
    assert.deepEqual([...cached], ["no-store"], "Cloudflare's cache says nothing of a service");
});

test("Worker: a checker's round writes nothing but its alarm, and an early alarm waits for the round", async (t) => {
  const { fetch: before } = globalThis;
  t.after(() => (globalThis.fetch = before));
  let asked = 0;
  globalThis.fetch = async () => new Response(String(++asked));
  const storage = new FakeStorage();
  const datacenter = { idFromName: () => "", get: () => ({ fetch: async () => Response.json({ gone: [] }) }) };
  const environment = { DATACENTERS: "dc1", DATACENTER: datacenter } as unknown as Environment;
  const woken = (): CheckerObject => new CheckerObject(stateOf(storage), environment);
  const { spec } = boundedSpec(check({ Name: "web", HTTP: "http://web.example/", Interval: "1s" }).spec, 0);
  const set = Array.from({ length: 20 }, (_, at) => ({ id: `c${at}`, revision: 1, spec }));
  const order = { set, remove: [], place: { datacenter: "dc1", region: "weur", shard: 0 } };
  await woken().fetch(new Request("https://checker/", { method: "POST", body: JSON.stringify(order) }));
  const ring = (): Promise<void> => {
    const scheduledTime = storage.alarm!;
    storage.alarm = null;
    return woken().alarm({ scheduledTime });
  };
  await ring();
  // New checks run at once, and skip the next round if it follows closely.
  await ring();
  const written = storage.written;
  const first = asked;
  await ring();
  assert.ok(asked - first >= 20, `${asked - first} runs`);
  assert.equal(storage.written, written);
});
