// Agents on machines as clients of a Worker's datacenter, without a server agent anywhere.
// Runner: 0.5 cores
import assert from "node:assert/strict";
import { Resolver } from "node:dns/promises";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { before, test, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { AgentMember, HealthCheck } from "../../../src/client/types.ts";
import { eventuallyWorks } from "../../support/eventually.ts";
import { freePorts } from "../../support/ports.ts";
import { Spoke, type SpokeOptions } from "./spoke-process.ts";
import { bundle, HARNESS, LocalWorker, type WorkerCode } from "./local-worker.ts";

const TOKEN = "a-token-of-the-worker";
const HEADERS = { "X-Consul-Token": TOKEN };
const ALIVE = 1;
const FAILED = 4;

let code: WorkerCode;
before(async () => {
  code = await bundle(HARNESS);
});

interface At {
  dir?: string;
  port?: number;
  datacenters?: string;
}

async function startWorker(t: TestContext, { datacenters = "first,edge", ...at }: At = {}): Promise<LocalWorker> {
  const bindings = { DATACENTERS: datacenters, PROCONSUL_TOKEN: TOKEN };
  const worker = await LocalWorker.start({ code, bindings, ...at });
  t.after(() => worker.stop());
  return worker;
}

async function makeSpoke(t: TestContext, options: Partial<SpokeOptions> & { hub: string }): Promise<Spoke> {
  const spoke = await Spoke.make({ token: TOKEN, node: "m1", dc: "edge", ...options });
  t.after(() => spoke.dispose());
  return spoke;
}

const ask = <T>(worker: LocalWorker, path: string): Promise<T> =>
  worker.json<T>(`${path}${path.includes("?") ? "&" : "?"}dc=edge`, { headers: HEADERS });

/** Aborts the object. The next request creates a new instance. */
async function evict(worker: LocalWorker): Promise<void> {
  await worker.text("/test/evict?dc=edge", { method: "POST", headers: HEADERS }).catch(() => "");
}

async function statusOf(worker: LocalWorker, node: string): Promise<string | undefined> {
  const checks = await ask<HealthCheck[]>(worker, `/v1/health/node/${node}`);
  return checks.find(({ CheckID }) => CheckID === "serfHealth")?.Status;
}

async function memberOf(at: Pick<Spoke, "json">, node: string): Promise<number | undefined> {
  return (await at.json<AgentMember[]>("/v1/agent/members")).find(({ Name }) => Name === node)?.Status;
}

for (const runtime of ["node", "bun", "deno"] as const)
  test(`an agent on ${runtime} works as a client agent of a Worker datacenter`, async (t) => {
    const worker = await startWorker(t);
    const service = { name: "web", port: 8080, address: "10.1.2.3", check: { ttl: "1h", status: "passing" } };
    const spoke = await makeSpoke(t, { hub: worker.base, runtime, config: { services: [service] } });
    await spoke.start();

    await eventuallyWorks("its service is in the catalog", async () => {
      const [entry] = await ask<{ Node: { Node: string }; Service: { Port: number } }[]>(
        worker,
        "/v1/health/service/web?passing",
      );
      return entry?.Node.Node === "m1" && entry.Service.Port === 8080;
    });
    assert.equal(await statusOf(worker, "m1"), "passing");
    const members = await ask<AgentMember[]>(worker, "/v1/agent/members");
    assert.deepEqual(
      members.map(({ Name, Status, Addr, Tags }) => [Name, Status, Addr, Tags["role"]]),
      [
        ["edge-object", ALIVE, "127.0.0.1", "consul"],
        ["m1", ALIVE, "127.0.0.1", "node"],
      ],
    );
    const own = await spoke.json<AgentMember[]>("/v1/agent/members");
    assert.deepEqual(own.map(({ Name }) => Name).sort(), ["edge-object", "m1"]);

    assert.equal(await (await spoke.put("/v1/kv/color", "blue")).text(), "true");
    assert.equal(await spoke.text("/v1/kv/color?raw"), "blue");
    assert.equal(await worker.text("/v1/kv/color?raw&dc=edge", { headers: HEADERS }), "blue");
    const resolver = new Resolver();
    resolver.setServers([`127.0.0.1:${spoke.dnsPort}`]);
    assert.deepEqual(await resolver.resolve4("web.service.edge.consul"), ["10.1.2.3"]);
    assert.deepEqual(await resolver.resolve4("m1.node.consul"), ["127.0.0.1"]);

    await spoke.put("/v1/event/fire/deploy", "now");
    await eventuallyWorks(
      "its event came back",
      async () => (await spoke.json<unknown[]>("/v1/event/list")).length === 1,
    );
    await worker.fetch("/v1/event/fire/other?dc=edge", { method: "PUT", headers: HEADERS });
    await eventuallyWorks(
      "the other one came",
      async () => (await spoke.json<unknown[]>("/v1/event/list")).length === 2,
    );

    assert.equal((await spoke.put("/v1/agent/leave")).status, 200);
    assert.equal(await spoke.ended, 0);
    await eventuallyWorks("it is out of the catalog", async () => {
      return (await ask<unknown>(worker, "/v1/catalog/node/m1")) === null;
    });
  });

test("Worker: a client agent turns critical when killed, recovers on restart, and disappears when removed", async (t) => {
  const worker = await startWorker(t);
  const spoke = await makeSpoke(t, { hub: worker.base });
  const other = await makeSpoke(t, { hub: worker.base, node: "m2" });
  await spoke.start();
  await other.start();
  await eventuallyWorks("they know each other", async () => (await memberOf(spoke, "m2")) === ALIVE);
  await spoke.end();
  await eventuallyWorks("it has failed", async () => (await statusOf(worker, "m1")) === "critical");
  assert.equal(await memberOf(other, "m1"), FAILED);
  await spoke.start();
  await eventuallyWorks("it is back", async () => (await statusOf(worker, "m1")) === "passing");
  await eventuallyWorks("the other knows", async () => (await memberOf(other, "m1")) === ALIVE);

  await spoke.end();
  await eventuallyWorks("it has failed again", async () => (await memberOf(other, "m1")) === FAILED);
  // The object still knows its failed members after an eviction.
  await evict(worker);
  await eventuallyWorks("it is known as failed", async () => {
    const members = await ask<AgentMember[]>(worker, "/v1/agent/members");
    return members.some(({ Name, Status, Tags }) => Name === "m1" && Status === FAILED && Tags["build"] !== undefined);
  });
  await eventuallyWorks("the other is back", async () => (await memberOf(other, "m1")) === FAILED);
  await eventuallyWorks("it is sent away", async () => (await other.put("/v1/agent/force-leave/m1?prune=1")).ok);
  assert.equal(await ask<unknown>(worker, "/v1/catalog/node/m1"), null);
  assert.equal((await other.put("/v1/agent/force-leave/nobody")).ok, false);
});

test("client agents reconnect to a reset Durable Object before they are marked as failed", async (t) => {
  const worker = await startWorker(t);
  const spoke = await makeSpoke(t, { hub: worker.base });
  await spoke.start();
  await eventuallyWorks("it is in", async () => (await statusOf(worker, "m1")) === "passing");
  const { ModifyIndex } = (await ask<HealthCheck[]>(worker, "/v1/health/node/m1"))[0] as HealthCheck;
  for (let round = 0; round < 3; round += 1) {
    const count = spoke.log.split("lost the connection to the Worker").length;
    await evict(worker);
    await eventuallyWorks(
      "it is lost",
      async () => spoke.log.split("lost the connection to the Worker").length > count,
    );
    assert.equal(await (await spoke.put(`/v1/kv/round-${round}`, "x")).text(), "true");
    // Requests that need the connection work again.
    await eventuallyWorks("it is back", async () => (await spoke.put("/v1/event/fire/again")).ok);
    assert.equal(await statusOf(worker, "m1"), "passing");
  }
  const after = (await ask<HealthCheck[]>(worker, "/v1/health/node/m1"))[0] as HealthCheck;
  assert.equal(after.ModifyIndex, ModifyIndex, "its health was never anything else");
});

test("a Durable Object sleeps despite its agents' connections and pings, and still delivers later changes", async (t) => {
  // Use one datacenter, because federated objects keep each other awake.
  const worker = await startWorker(t, { datacenters: "edge" });
  const spoke = await makeSpoke(t, { hub: worker.base });
  await spoke.start();
  await eventuallyWorks("it is in", async () => (await statusOf(worker, "m1")) === "passing");
  const alarms = (): Promise<{ rung: number }> => ask(worker, "/test/alarm");
  // Let the spoke finish its start-up traffic.
  await sleep(5000);
  const { rung } = await alarms();
  // Long enough for the spoke to send pings.
  await worker.sleepThrough({ name: "edge", ms: 25_000, headers: HEADERS });
  assert.equal(await spoke.text("/v1/kv/x?raw"), "");
  assert.equal((await alarms()).rung, rung);
  await worker.fetch("/v1/event/fire/deploy?dc=edge", { method: "PUT", headers: HEADERS });
  await eventuallyWorks("the event came", async () => (await spoke.json<unknown[]>("/v1/event/list")).length === 1);
  assert.equal(spoke.log.includes("lost the connection"), false);
});

test("client agents and their services reappear after a Worker restarts", async (t) => {
  const dir = mkdtempSync(join(tmpdir(), "proconsul-edge-"));
  t.after(() => rmSync(dir, { recursive: true, force: true }));
  const [port] = (await freePorts(1)) as [number];
  const first = await startWorker(t, { dir, port });
  const spoke = await makeSpoke(t, { hub: first.base, config: { services: [{ name: "web", port: 80 }] } });
  await spoke.start();
  const isThere = async (worker: LocalWorker): Promise<boolean> =>
    (await ask<unknown[]>(worker, "/v1/health/service/web?passing")).length === 1;
  await eventuallyWorks("its service is there", () => isThere(first));
  await first.stop();
  await eventuallyWorks("it is lost", () => Promise.resolve(spoke.log.includes("lost the connection to the Worker")));
  const second = await startWorker(t, { dir, port });
  await eventuallyWorks(
    "what needs the connection works again",
    async () => (await spoke.put("/v1/event/fire/again")).ok,
  );
  assert.equal(await statusOf(second, "m1"), "passing");
  assert.equal(await isThere(second), true);
  assert.equal(await (await spoke.put("/v1/kv/a", "b")).text(), "true");
});

test("a failed join to a Worker reports the cause, such as a wrong token or duplicate name", async (t) => {
  const worker = await startWorker(t);
  const refused = async (options: Partial<SpokeOptions>, why: RegExp): Promise<void> => {
    const spoke = await makeSpoke(t, { hub: worker.base, node: "m9", ...options });
    spoke.launch();
    await eventuallyWorks(`${why} is said`, () => Promise.resolve(why.test(spoke.log))).catch((error: unknown) => {
      throw new Error(`${(error as Error).message}\n${spoke.log}`);
    });
    await spoke.end();
  };
  await refused(
    { token: "not-the-token-of-it" },
    /Failed to join http:[^ ]*: it answered 403: its gateway_token must match/,
  );
  await refused({ dc: "elsewhere" }, /datacenter 'elsewhere' not found .*-datacenter to the Worker's datacenter/);
  await refused({ hub: "http://127.0.0.1:1" }, /Failed to join http:\/\/127.0.0.1:1: .*(ECONNREFUSED|bad port)/);
  await refused({ hub: "http://192.0.2.1" }, /plain http is only allowed on loopback, use https/);
  const spoke = await makeSpoke(t, { hub: worker.base });
  await spoke.start();
  await eventuallyWorks("it is in", async () => (await statusOf(worker, "m1")) === "passing");
  await refused({ node: "m1" }, /another agent is already named 'm1'/);
  assert.equal(await statusOf(worker, "m1"), "passing");
});
