// An object in workerd with a capped heap, at half of Cloudflare's size. V8 ends the process if the cap is passed.
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import type { AgentFacts } from "../../../src/doctor/facts.ts";
import { bundle, HARNESS, LocalWorker } from "./local-worker.ts";

const HEAP_MB = 64;
const REGISTER = "/v1/agent/service/register";
const code = await bundle(HARNESS);
const tags = (at: number): string[] => [String(at).padEnd(400_000, "x")];

async function start(t: TestContext, megabytes: number, dir?: string): Promise<LocalWorker> {
  const options = { code, bindings: { MEMORY_MB: String(megabytes) }, limits: { heapMb: megabytes } };
  const worker = await LocalWorker.start(dir === undefined ? options : { ...options, dir });
  t.after(() => worker.stop());
  return worker;
}

async function put(worker: LocalWorker, path: string, body?: unknown): Promise<void> {
  const response = await worker.put(path, body);
  assert.equal(`${response.status} ${response.ok ? "" : await response.text()}`, "200 ", path);
  await response.arrayBuffer();
}

test("Worker: an object refuses registrations before its heap is full, and still loads them all", async (t) => {
  const worker = await start(t, HEAP_MB);
  let count = 0;
  let refusal = "";
  for (; refusal === ""; count++)
    refusal = await (await worker.put(REGISTER, { Name: `s${count}`, Tags: tags(count) })).text();
  assert.match(refusal, /memory is full/);
  assert.ok(count > 40, `${count} services`);
  await worker.evict();
  assert.equal((await worker.json<{ Tags: string[] }>("/v1/agent/service/s7")).Tags[0], tags(7)[0]);
  await put(worker, "/v1/agent/service/deregister/s7");
  await put(worker, REGISTER, { Name: "small" });
});

test("Worker: a full catalog can be listed in every way", async (t) => {
  const worker = await start(t, HEAP_MB);
  for (let at = 0, isTaken = true; isTaken; at++) {
    const Service = { Service: "web", ID: `s${at}`, Tags: tags(at) };
    isTaken =
      (await (await worker.put("/v1/catalog/register", { Node: "far", Address: "10.0.0.1", Service })).text()) ===
      "true";
  }
  for (const path of ["catalog/services", "catalog/node/far", "internal/ui/nodes", "internal/ui/services"])
    assert.ok(JSON.stringify(await worker.json(`/v1/${path}`)).length > 35_000_000, path);
});

test("Worker: an object with more than its heap can hold serves keys, saves a snapshot, and gets well", async (t) => {
  const dir = mkdtempSync(join(tmpdir(), "proconsul-overfull-"));
  const OWN = 130;
  const FAR = 170;
  const roomy = await start(t, 1024, dir);
  await put(roomy, "/v1/kv/key", "value");
  await put(roomy, REGISTER, { Name: "ttl", Check: { TTL: "1s", Status: "passing" } });
  for (let at = 0; at < OWN; at++) await put(roomy, REGISTER, { Name: `own-${at}`, Tags: tags(at) });
  for (let at = 0; at < FAR; at++) {
    const Service = { Service: `far-${at}`, Tags: tags(at) };
    await put(roomy, "/v1/catalog/register", { Node: "far", Address: "10.0.0.1", Service });
  }
  await roomy.stop();

  const worker = await start(t, HEAP_MB, dir);
  t.after(() => rmSync(dir, { recursive: true, force: true }));
  await worker.text("/test/ring");
  assert.equal(await worker.text("/v1/kv/key?raw"), "value");
  await put(worker, "/v1/kv/other", "value");
  assert.match(await worker.text("/v1/agent/services"), /cannot load its services and checks/);
  const snapshot = await worker.fetch("/v1/snapshot");
  assert.equal(snapshot.status, 200);
  assert.ok((await snapshot.arrayBuffer()).byteLength > 100_000);

  await put(worker, "/v1/catalog/deregister", { Node: "far", ServiceID: "far-0" });
  await put(worker, "/v1/catalog/deregister", { Node: "far" });
  for (let at = 10; at < OWN; at++) await put(worker, `/v1/agent/service/deregister/own-${at}`);
  await worker.evict();
  assert.equal(Object.keys(await worker.json("/v1/agent/services")).length, 11);
  const { Held } = await worker.json<AgentFacts>("/v1/agent/doctor");
  assert.ok(Held!.Used < Held!.Limit / 3, JSON.stringify(Held));
  await put(worker, REGISTER, { Name: "new" });
});
