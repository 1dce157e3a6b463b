// Upgrading a Worker must preserve all data that any release wrote to its objects, and give the same answers. The
// Worker and its objects run in this process on the recorded tables, with the clock set to the recording time.
// Runner: repeats
import assert from "node:assert/strict";
import { CheckerObject } from "../../../runtimes/cloudflare/checker/checker-object.ts";
import { DatacenterObject } from "../../../runtimes/cloudflare/datacenter/datacenter-object.ts";
import type { ObjectNamespace, ObjectState } from "../../../runtimes/cloudflare/object-state.ts";
import type { Environment } from "../../../runtimes/cloudflare/worker-variables.ts";
import { WitnessObject } from "../../../runtimes/cloudflare/witness/witness-object.ts";
import { answer } from "../../../runtimes/cloudflare/worker/worker.ts";
import type { FakeStorage } from "../../runtimes/cloudflare/fake-storage.ts";
import { testWith } from "../../support/each-test.ts";
import { assertDelayKept, assertInUse, assertResultKept, clusterIdAt, recordedData } from "./recorded-data.ts";
import { recordedObjects, storageOf } from "./recorded-objects.ts";
import { withToken } from "./sample-data.ts";
import { type Asked, assertAnswers, VARIABLES } from "./worker-data.ts";

const recording = recordedObjects();
const { now } = Date;
const { fetch: network } = globalThis;

function setClock(atMs: number): void {
  const ago = now() - atMs;
  Date.now = () => now() - ago;
}

const test = testWith({
  before() {
    setClock(recording.atMs);
    // All HTTP checks pass, and no real request is sent.
    globalThis.fetch = () => Promise.resolve(new Response("well"));
  },
  after() {
    Date.now = now;
    globalThis.fetch = network;
  },
});

type Storages = ReadonlyMap<string, FakeStorage>;
const recorded = (): Storages =>
  new Map(Object.entries(recording.objects).map(([name, object]) => [name, storageOf(object)]));

interface Started {
  fetch(request: Request): Promise<Response>;
}

/** A Worker on these storages, started as after a deployment. */
function deployed(storages: Storages, variables = VARIABLES): Asked {
  const started = new Map<string, Started>();
  const objects = (make: (state: ObjectState) => Started): ObjectNamespace => ({
    idFromName: (name) => name,
    get(id) {
      const name = id as string;
      const storage = storages.get(name);
      assert.ok(storage !== undefined, `nobody asks for ${name}`);
      const state = { storage, id: { name }, getWebSockets: () => [], abort: assert.fail } as unknown as ObjectState;
      if (!started.has(name)) started.set(name, make(state));
      return started.get(name) as Started;
    },
  });
  const environment: Environment = {
    ...variables,
    DATACENTER: objects((state) => new DatacenterObject(state, environment, [])),
    CHECKER: objects((state) => new CheckerObject(state, environment)),
  };
  return { fetch: (path, init) => answer(new Request(`http://localhost${path}`, init), environment) };
}

for (const { version, format, worker } of recordedData())
  test(`the Durable Objects of ${version} in format ${format} open whole, also after a write`, async () => {
    setClock(worker.atMs);
    const storages = new Map(Object.entries(worker.objects).map(([name, object]) => [name, storageOf(object)]));
    for (const [name, statements] of Object.entries(worker.statements))
      for (const statement of statements) storages.get(name)!.sql.exec(statement);
    const CONFIG = worker.variables.CONFIG!.replace(worker.receiver, "https://receiver.invalid/");
    for (const isFirst of [true, false]) {
      const agent = withToken(deployed(storages, { ...worker.variables, CONFIG }), worker.token);
      if (format >= 5) await assertResultKept(agent);
      if (format >= 6) await assertDelayKept(agent);
      await assertAnswers(agent, [...worker.answers, ...worker.ownAnswers]);
      assert.equal(await clusterIdAt(agent), worker.clusterId);
      if (isFirst) await assertInUse(agent, format);
    }
  });

test("Durable Object tables from 0.1.0 open intact, before and after this version writes to them", async () => {
  const storages = recorded();
  const worker = deployed(storages);
  await assertAnswers(worker, recording.answers);

  const text = async (path: string, init?: RequestInit): Promise<string> => (await worker.fetch(path, init)).text();
  const put = (path: string, body = ""): Promise<string> => text(path, { method: "PUT", body });
  assert.equal(await put("/v1/kv/new", "value"), "true");
  const { ID: other } = JSON.parse(await put("/v1/session/create")) as { ID: string };
  assert.equal(await put(`/v1/kv/locks/held?acquire=${other}`), "false", "the lock is still held");
  await put(`/v1/session/destroy/${other}`);
  assert.equal(await text("/v1/kv/new?raw"), "value");
  assert.equal(await text("/v1/kv/new", { method: "DELETE" }), "true");
  await assertAnswers(deployed(storages), recording.answers);
});

test("regional health checks on Cloudflare keep running after an upgrade from version 0.1.0", async () => {
  const name = "dc1:c:weur:0";
  const storage = recorded().get(name) as FakeStorage;
  const state = { storage, id: { name } } as unknown as ObjectState;
  const checker = new CheckerObject(state, { ...VARIABLES } as unknown as Environment);
  const order = { set: [], remove: [], place: { datacenter: "dc1", region: "weur", shard: 0 } };
  const answered = await checker.fetch(
    new Request("https://checker/", { method: "POST", body: JSON.stringify(order) }),
  );
  const { tasks } = (await answered.json()) as { tasks: { id: string }[] };
  assert.deepEqual(
    tasks.map(({ id }) => id),
    recording.objects[name]?.["task"]?.rows.map(([id]) => id),
  );
});

test("Durable Object tables from a newer version are left untouched, and requests get an upgrade error", async () => {
  const storages = recorded();
  for (const storage of storages.values()) storage.sql.exec("INSERT INTO meta (k, v) VALUES ('format', 2)");
  const contents = (): unknown[] =>
    [...storages.values()].map(({ sql }) =>
      sql
        .exec("SELECT name FROM sqlite_master WHERE type = 'table'")
        .toArray()
        .map(({ name }) => [name, sql.exec(`SELECT * FROM ${String(name)}`).toArray()]),
    );
  const before = contents();
  const worker = deployed(storages);
  for (const path of ["/v1/kv/app/flags", "/v1/kv/app/last?dc=dc2", "/dns-query?name=db.service.consul"]) {
    const refused = await worker.fetch(path);
    assert.equal(refused.status, 500);
    assert.match(await refused.text(), /written by a newer version; upgrade this Worker/);
  }
  const witness = new WitnessObject({ storage: storages.get("dc1") as FakeStorage } as unknown as ObjectState);
  const call = new Request("https://witness/witness/dc1/rpc/1/ping", { method: "POST", body: "x" });
  assert.match(await (await witness.fetch(call)).text(), /upgrade this Worker/);
  const name = "dc1:c:weur:0";
  const state = { storage: storages.get(name), id: { name } } as unknown as ObjectState;
  await new CheckerObject(state, VARIABLES as unknown as Environment).alarm();
  assert.deepEqual(contents(), before);
});
