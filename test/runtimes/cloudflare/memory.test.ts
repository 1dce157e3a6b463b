// An object refuses to grow beyond its memory, and one that is beyond it can get well. memory.slow.ts has a real heap.
import assert from "node:assert/strict";
import { test } from "node:test";
import { memoryOf } from "../../../runtimes/cloudflare/memory.ts";
import { SqlTables } from "../../../runtimes/cloudflare/storage/tables.ts";
import { registrations } from "../../../src/doctor/agent-checks.ts";
import { heldMemory } from "../../../src/doctor/memory-checks.ts";
import type { Finding } from "../../../src/doctor/finding.ts";
import { decode, encode } from "../../../src/codec/value.ts";
import type { Command } from "../../../src/state/command.ts";
import { stringifyJson } from "../../../src/util/json.ts";
import { Sleeper } from "./sleeper.ts";

const MIB = 1024 * 1024;
const REGISTER = "/v1/agent/service/register";
const ROOT = "00000000-0000-4000-8000-000000000001";
const FULL = /memory is full, so nothing was written: it holds .* of 1\.0 MiB \(services .*Delete/;

const large = (name: string): string => name.padEnd(20_000, "x");
const atAgent = (id: string): object => ({ Name: id, Tags: [large(id)], Check: { TTL: "1h" } });
const inCatalog = (id: string, Node = "far"): object => ({
  Node,
  Address: "10.0.0.1",
  Service: { Service: id, Tags: [large(id)] },
  Check: { Name: `of-${id}`, ServiceID: id, Status: "passing" },
});
const held = async (object: Sleeper): Promise<number> => (await object.get("/v1/agent/doctor")).Held.Used;
const findings = async (object: Sleeper): Promise<string[]> =>
  (heldMemory(await object.get("/v1/agent/doctor")) as Finding[]).map(({ Severity }) => Severity);

function withAcls(): Sleeper {
  const object = new Sleeper();
  const tokens = { initial_management: ROOT, agent: ROOT };
  object.settings = { acl: { enabled: true, default_policy: "deny", tokens } };
  object.headers = { "x-consul-token": ROOT };
  return object;
}

test("Worker: a full object warns first, refuses every kind of growth, and takes what is harmless", async () => {
  const object = withAcls();
  object.heldBytes = MIB;
  await object.put(REGISTER, atAgent("own"));
  assert.deepEqual(await findings(object), []);
  const seen = new Set<string>();
  for (let at = 0; (await object.fetch("PUT", "/v1/catalog/register", inCatalog(`s${at}`))).status === 200; at++)
    for (const severity of await findings(object)) seen.add(severity);
  assert.ok(seen.has("warning"));
  const { platform } = await object.wake();
  assert.equal(platform.logs.filter(({ message }) => message.includes("memory is filling up")).length, 1);
  await object.sleep();

  const text = large("more").repeat(3);
  const growing: [string, object][] = [
    [REGISTER, atAgent("more")],
    ["/v1/agent/check/register", { Name: "more", TTL: "1h", Notes: text }],
    ["/v1/catalog/register", { Node: "more", Address: "10.0.0.2", TaggedAddresses: { lan: text } }],
    ["/v1/catalog/register", { Node: "far", Address: "10.0.0.1", Service: { Service: "s0", Tags: [text, text] } }],
    ["/v1/txn", [{ Service: { Verb: "set", Node: "far", Service: { ID: "more", Service: "more", Tags: [text] } } }]],
    ["/v1/session/create", { Name: text.repeat(3) }],
    ["/v1/config", { Kind: "proxy-defaults", Name: "global", Config: { text } }],
    ["/v1/query", { Name: "more", Service: { Service: "s0", Tags: [text] } }],
    ["/v1/acl/policy", { Name: "more", Rules: `key "${text}" { policy = "read" }` }],
  ];
  for (const [path, body] of growing) {
    const reply = await object.fetch(path === "/v1/query" ? "POST" : "PUT", path, body);
    assert.equal(reply.status, 507, `${path}: ${reply.text.slice(0, 200)}`);
    assert.match(reply.text, FULL);
  }
  const entry = { Kind: "proxy-defaults", Name: "global", Config: { text } };
  const copied = { type: "replicate", epoch: 1, primary: null, commands: [{ type: "config.set", entry, cas: null }] };
  const { server } = (await object.wake()).agent;
  assert.throws(() => server.memory!.admit(copied as Command), FULL);
  assert.equal(Object.keys(await object.get("/v1/agent/services")).length, 1);

  // Even the reserve is nearly gone.
  object.evict();
  object.heldBytes = (await held(object)) / 1.05;
  object.evict();
  assert.deepEqual(await findings(object), ["critical"]);
  await object.put(REGISTER, atAgent("own"));
  await object.put("/v1/catalog/register", inCatalog("s0"));
  const failed = { Name: "of-s0", ServiceID: "s0", Status: "critical", Output: text };
  await object.put("/v1/agent/check/pass/service:own?note=well");
  await object.put("/v1/agent/service/maintenance/own?enable=true");
  await object.put("/v1/session/create", { TTL: "1m" });
  await object.put("/v1/catalog/register", { Node: "far", Address: "10.0.0.1", Check: failed });
  await object.put("/v1/kv/key", text);
  await object.put("/v1/txn", [{ KV: { Verb: "set", Key: "other", Value: btoa(text) } }]);
  await object.put("/v1/acl/token", {});
  await object.put("/v1/catalog/deregister", { Node: "far" });
  assert.deepEqual(await findings(object), []);
  await object.put(REGISTER, atAgent("more"));
});

test("Worker: the account returns to where it was, and is the same when it is counted again", async () => {
  const object = new Sleeper();
  await object.sleep();
  const empty = await held(object);
  for (const id of ["a", "b"]) await object.put("/v1/catalog/register", inCatalog(id));
  await object.put(REGISTER, atAgent("own"));
  const rolledBack = [
    { Node: { Verb: "delete", Node: { Node: "far" } } },
    { KV: { Verb: "check-index", Key: "none", Index: 1 } },
  ];
  assert.equal((await object.fetch("PUT", "/v1/txn", rolledBack)).status, 409);
  await object.sleep();
  const filled = await held(object);
  assert.ok(filled > empty + 7 * 20_000);
  await object.sleep();

  // An earlier version writes the mark without the counts, and has no summary.
  const tables = new SqlTables(object.storage);
  const mark = decode(tables.table("mark").get("mark")!) as { state: { held?: unknown } };
  delete mark.state.held;
  tables.table("mark").set("mark", encode(mark), 0);
  tables.table("local-summary").clear();
  assert.equal(await held(object), filled);
  await object.sleep();
  assert.ok((decode(tables.table("mark").get("mark")!) as typeof mark).state.held, "it is counted only once");

  await object.put("/v1/catalog/deregister", { Node: "far" });
  await object.put("/v1/agent/service/deregister/own");
  await object.sleep();
  assert.equal(await held(object), empty);
});

test("Worker: a snapshot that would not fit is refused, and changes nothing", async () => {
  const source = new Sleeper();
  const object = new Sleeper();
  for (let at = 0; at < 40; at++) await source.put("/v1/catalog/register", inCatalog(`s${at}`));
  object.heldBytes = MIB;
  const reply = await object.fetch("PUT", "/v1/snapshot", (await source.fetch("GET", "/v1/snapshot")).bytes);
  assert.match(`${reply.status} ${reply.text}`, /^413 .*nothing has changed.* 1 MiB of memory/);
  assert.deepEqual(Object.keys(await object.get("/v1/catalog/services")), ["consul"]);
});

test("Worker: an overfull catalog gives the same answers from storage, and can be emptied", async () => {
  const object = new Sleeper();
  for (let at = 0; at < 60; at++) await object.put("/v1/catalog/register", inCatalog(`s${at}`, `node-${at % 2}`));
  await object.put(REGISTER, { Name: "own", Check: { HTTP: "http://own.example/", Interval: "10s" } });
  await object.sleep(20_000);
  const paths = ["catalog/services", "health/service/s7", "health/state/any", "catalog/node/node-1"];
  const answers = (): Promise<unknown[]> => Promise.all(paths.map((path) => object.get(`/v1/${path}`)));
  const before = await answers();
  await object.sleep();
  object.heldBytes = MIB;
  assert.deepEqual(await answers(), before);
  const probes = object.probed.length;
  await object.sleep(20_000);
  assert.ok(object.probed.length > probes, "the agent's few checks still run");

  // A snapshot keeps the rows that are deleted while it is read.
  const { state } = (await object.wake()).agent.server;
  const snapshot = state.snapshot();
  const records = encode([...snapshot.records()]);
  await object.put("/v1/catalog/deregister", { Node: "node-0", ServiceID: "s0" });
  assert.deepEqual(encode([...snapshot.records()]), records);
  const other = new Sleeper();
  await other.put("/v1/snapshot", (await object.fetch("GET", "/v1/snapshot")).bytes);
  assert.deepEqual(await other.get("/v1/health/service/s7"), before[1]);

  for (const Node of ["node-0", "node-1"]) await object.put("/v1/catalog/deregister", { Node });
  assert.deepEqual(Object.keys(await object.get("/v1/catalog/services")), ["consul", "own"]);
  await object.put("/v1/catalog/register", inCatalog("new"));
  await other.put("/v1/snapshot", (await object.fetch("GET", "/v1/snapshot")).bytes);
});

test("Worker: an agent with more than it can load serves keys, sets no alarm, and removes services until it is well", async () => {
  const object = withAcls();
  for (let at = 0; at < 60; at++) await object.put(REGISTER, atAgent(`s${at}`));
  await object.put(REGISTER, { Name: "probed", Check: { HTTP: "http://own.example/", Interval: "10s" } });
  await object.sleep();
  object.heldBytes = MIB;
  await object.sleep(60_000);
  assert.equal(object.alarm, null);
  await object.put("/v1/kv/key", "value");
  assert.equal((await object.fetch("GET", "/v1/snapshot")).status, 200);
  const listed = await object.fetch("GET", "/v1/agent/services");
  assert.match(`${listed.status} ${listed.text}`, /^507 .*cannot load its services and checks/);
  assert.deepEqual(await findings(object), ["critical"]);
  const [unloaded] = registrations(await object.get("/v1/agent/doctor")) as Finding[];
  assert.match(unloaded!.Problem, /services are not loaded.* checks do not run/);
  assert.match(unloaded!.Commands.join(), /catalog\/node-services\/.*services deregister/);

  assert.equal((await object.fetch("PUT", "/v1/agent/service/deregister/s0", undefined, {})).status, 403);
  assert.equal((await object.fetch("PUT", "/v1/agent/check/deregister/service:s0", undefined, {})).status, 403);
  assert.equal((await object.fetch("PUT", "/v1/agent/service/deregister/none")).status, 404);
  await object.put("/v1/agent/check/deregister/service:s59");
  assert.deepEqual(await object.get("/v1/health/checks/s59"), []);
  const probes = object.probed.length;
  for (let at = 0; at < 50; at += 5) {
    await Promise.all([0, 1, 2, 3, 4].map((more) => object.put(`/v1/agent/service/deregister/s${at + more}`)));
    if (at === 0) await object.sleep();
  }
  await object.sleep(20_000);
  assert.ok(object.probed.length > probes, "checks run again by themselves");
  assert.equal(Object.keys(await object.get("/v1/agent/services")).length, 11);
  assert.equal(Object.keys(await object.get("/v1/catalog/services")).length, 12);
  assert.equal(Object.keys(await object.get("/v1/agent/checks")).length, 10);
});

test("Worker: outputs of checks count towards what the agent cannot load", async () => {
  const object = new Sleeper();
  for (let at = 0; at < 20; at++) {
    await object.put("/v1/agent/check/register", { Name: `c${at}`, TTL: "1h" });
    await object.put(`/v1/agent/check/update/c${at}`, { Status: "passing", Output: "x".repeat(4000) });
  }
  await object.sleep();
  object.heldBytes = 100_000;
  assert.equal((await object.fetch("GET", "/v1/agent/checks")).status, 507);
  for (let at = 0; at < 15; at++) await object.put(`/v1/agent/check/deregister/c${at}`);
  assert.equal(Object.keys(await object.get("/v1/agent/checks")).length, 5);
});

test("Worker: outputs that fill the memory are warned of, and stop neither a new status nor a lock", async () => {
  const object = new Sleeper();
  object.heldBytes = MIB;
  const set = async (at: number, Status: string, chars: number): Promise<number> => {
    const Check = { Node: "far", CheckID: `c${at}`, Name: "c", Status, Output: "x".repeat(chars) };
    return (await object.fetch("PUT", "/v1/txn", [{ Check: { Verb: "set", Check } }])).status;
  };
  await object.put("/v1/catalog/register", { Node: "far", Address: "10.0.0.1" });
  for (let at = 0; at < 20; at++) assert.equal(await set(at, "passing", 0), 200);
  for (let at = 1; at < 20; at++) assert.equal(await set(at, "critical", 100_000), 200);
  const { platform } = await object.wake();
  assert.equal(platform.logs.filter(({ message }) => message.includes("memory is filling up")).length, 1);
  assert.equal(await set(0, "passing", 4000), 200);
  assert.equal(await set(0, "passing", 100_000), 507);

  let sessions = 0;
  while ((await object.fetch("PUT", "/v1/session/create", { Name: large("lock") })).status === 200) sessions++;
  assert.equal(sessions, 4, "a tenth of the limit");
});

test("Worker: large answers are sent in parts, with the same text", async () => {
  const object = new Sleeper();
  for (let at = 0; at < 20; at++) {
    await object.put(REGISTER, atAgent(`s<${at}`));
    await object.put("/v1/catalog/register", inCatalog(`s${at}`));
  }
  await object.sleep();
  const paths = ["catalog/services", "catalog/node/far", "catalog/node-services/far", "agent/services", "agent/checks"];
  for (const path of [...paths, "internal/ui/nodes", "internal/ui/node/far"]) {
    const plain = await object.fetch("GET", `/v1/${path}`);
    assert.ok(plain.text.length > 400_000, path);
    assert.ok(plain.text === stringifyJson(plain.json(), true), path);
    assert.ok((await object.fetch("GET", `/v1/${path}?pretty`)).text === `${plain.text}\n`, path);
  }
});

test("Worker: an answer that can neither be cut nor fit is refused", async () => {
  const object = new Sleeper();
  for (let at = 0; at < 120; at++) {
    await object.put("/v1/catalog/register", inCatalog(`s${at}`));
    const Check = { Name: `more-${at}`, ServiceID: "s0" };
    await object.put("/v1/catalog/register", { Node: "far", Address: "10.0.0.1", Check });
  }
  const refusal = async (path: string): Promise<string> => {
    const { status, text } = await object.fetch("GET", `/v1/${path}`);
    return `${status} ${text.slice(0, 200)}`;
  };
  assert.match(await refusal("health/service/s0"), /^507 The answer is too large/);
  assert.match(await refusal("watch/internal/ui/nodes"), /^507 The answer is too large/);
  object.evict();
  object.heldBytes = MIB;
  for (const path of ["catalog/services", "catalog/services?filter=ServicePort==0", "internal/ui/services"])
    assert.match(await refusal(path), /^507 .*List the services of one node/, path);
  assert.equal((await object.get("/v1/catalog/node-services/far")).Services.length, 120);
});

test("Worker: doctor's commands fit the largest kind", async () => {
  const kinds: [path: string, body: object, commands: RegExp][] = [
    [REGISTER, atAgent("own"), /node-services.*services deregister -id/],
    ["/v1/catalog/register", inCatalog("s0"), /node-services.*catalog\/deregister.*ServiceID/],
    ["/v1/session/create", { Name: large("lock") }, /session\/list.*session\/destroy/],
    ["/v1/config", { Kind: "proxy-defaults", Name: "global", Config: { a: large("a") } }, /config delete/],
  ];
  for (const [path, body, commands] of kinds) {
    const object = new Sleeper();
    await object.put(path, body);
    const facts = await object.get("/v1/agent/doctor");
    const [finding] = heldMemory({ ...facts, Held: { ...facts.Held, Limit: facts.Held.Used } }) as Finding[];
    assert.match(finding!.Commands.join(), commands);
  }
});

test("Worker: MEMORY_MB scales the budget, and must be a number", () => {
  assert.deepEqual(memoryOf({}), { cacheBytes: 12 * MIB, heldBytes: 80 * MIB });
  assert.deepEqual(memoryOf({ MEMORY_MB: "64" }), { cacheBytes: 6 * MIB, heldBytes: 40 * MIB });
  assert.throws(() => memoryOf({ MEMORY_MB: "64MB" }), /MEMORY_MB must be a number/);
});

test("Worker: when all checks of a full object fail with long outputs, those are cut and the checks go on", async () => {
  const object = new Sleeper();
  object.heldBytes = MIB;
  const update = (at: number, Status: string, Output = "") =>
    object.put(`/v1/agent/check/update/service:s${at}`, { Status, Output });
  let count = 0;
  while (
    (await object.fetch("PUT", REGISTER, { Name: `s${count}`, Check: { TTL: "1h", Status: "passing" } })).status === 200
  )
    count++;
  for (let at = 0; at < count; at++) await update(at, "critical", `reason ${at}`.padEnd(4096, "x"));
  await object.sleep();
  const failing = await object.get("/v1/health/state/critical");
  assert.ok(count > 100 && failing.length === count, `${failing.length} of ${count}`);
  assert.match(failing[0].Output, /^reason 0x{50,200}[^x]/);
  await update(0, "passing");
  await object.sleep();
  assert.equal((await object.get("/v1/health/checks/s0"))[0].Status, "passing");
  await object.sleep(2 * 3_600_000);
  assert.match((await object.get("/v1/health/checks/s0"))[0].Output, /TTL expired/);
});
