// Expiring keys and counters in workerd, on the real clock. Held answers and the sweep's costs are tested on a virtual
// one, in test/system/cloudflare-limits.
// Runner: 0.5 cores
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { eventually, temporaryDir } from "../../support/eventually.ts";
import { releasedWorker } from "../../system/upgrades/released-worker.ts";
import { bundle, HARNESS, LocalWorker, type LocalWorkerOptions } from "./local-worker.ts";

let harness: ReturnType<typeof bundle> | undefined;

async function start(t: TestContext, options: Partial<LocalWorkerOptions> = {}): Promise<LocalWorker> {
  const code = options.code ?? (await (harness ??= bundle(HARNESS)));
  const worker = await LocalWorker.start({ ...options, code });
  t.after(() => worker.stop());
  return worker;
}

const INCREMENT = [{ KV: { Verb: "increment", Key: "count", By: 1, TTL: "1h" } }];
const TAKE = ["get", "delete"].map((Verb) => ({ KV: { Verb, Key: "code" } }));

test("an increment or a take whose reply is lost is carried out once, and reported as unknown", async (t) => {
  const worker = await start(t);
  await worker.put("/v1/kv/code?ttl=1h", "x");
  for (const operations of [INCREMENT, TAKE]) {
    await worker.text("/test/lose-reply?path=/v1/txn");
    const reply = await worker.put("/v1/txn", operations);
    // A repeated take would get 409, and tell its caller that somebody else has the value.
    assert.match(`${reply.status} ${await reply.text()}`, /^503 .*may or may not have been carried out/);
  }
  assert.equal((await worker.fetch("/v1/kv/code")).status, 404);
  // After the same failure, a read is repeated.
  await worker.text("/test/lose-reply?path=/v1/kv/count");
  assert.equal(await worker.text("/v1/kv/count?raw"), "1");
});

test("a new Worker honours an idempotency key, so an increment whose reply is lost can be repeated", async (t) => {
  const worker = await start(t);
  const request = { method: "PUT", body: JSON.stringify(INCREMENT), headers: { "Idempotency-Key": "k" } };
  await worker.text("/test/lose-reply?path=/v1/txn");
  assert.equal((await worker.fetch("/v1/txn", request)).status, 503);
  assert.equal((await worker.fetch("/v1/txn", request)).headers.get("Idempotent-Replayed"), "true");
  assert.equal(await worker.text("/v1/kv/count?raw"), "1");
});

test("nor does an object repeat them at another datacenter", async (t) => {
  const worker = await start(t, { bindings: { DATACENTERS: "dc1,dc2" } });
  // Unlike `?dc=`, this reaches dc2 through the object of dc1.
  assert.equal(await (await worker.put("/v1/kv/code?ttl=1h&datacenter=dc2", "x")).text(), "true");
  for (const operations of [INCREMENT, TAKE]) {
    await worker.text("/test/lose-reply?dc=dc2&path=/rpc/1/forward");
    const reply = await worker.put("/v1/txn?datacenter=dc2", operations);
    assert.ok(reply.status >= 500, `${reply.status} ${await reply.text()}`);
  }
  assert.equal(await worker.text("/v1/kv/count?raw&dc=dc2"), "1");
  assert.equal((await worker.fetch("/v1/kv/code?dc=dc2")).status, 404);
});

test("of 50 callers at once, 5 pass a limit of 5, and one takes a code", async (t) => {
  const worker = await start(t);
  await worker.put("/v1/kv/code?ttl=1h", "x");
  const all = (operations: object): Promise<Response[]> =>
    Promise.all(Array.from({ length: 50 }, () => worker.put("/v1/txn", operations)));
  const [counted, taken] = await Promise.all([all(INCREMENT), all(TAKE)]);
  const counts = await Promise.all(
    counted.map(async (reply) => atob(JSON.parse(await reply.text()).Results[0].KV.Value)),
  );
  assert.equal(counts.filter((count) => Number(count) <= 5).length, 5);
  assert.deepEqual(taken.map(({ status }) => status).sort(), [200, ...Array(49).fill(409)]);
});

test("an answer from another datacenter does not show an overdue key", async (t) => {
  const worker = await start(t, { bindings: { DATACENTERS: "dc1,dc2", REPLICA_REGIONS: "enam" } });
  const paths = ["code?raw", "code?", "?recurse"].flatMap((path) =>
    ["dc", "datacenter"].map((name) => `/v1/kv/${path}&stale&${name}=dc2`),
  );
  // On a busy machine, the key may expire before it is first read.
  const firsts = await eventually("the key is read in time", async () => {
    await worker.setLimits({ rowsWritten: 100_000 });
    await worker.put("/v1/kv/code?ttl=3s&dc=dc2", "x");
    // No sweep can come to the rescue.
    await worker.setLimits({ rowsWritten: 0 });
    const replies = await Promise.all(paths.map((path) => worker.fetch(path)));
    return replies.every(({ status }) => status === 200) && replies;
  });
  const held = paths.map((path, at) =>
    worker.fetch(`${path}&wait=3s&index=${firsts[at]!.headers.get("x-consul-index")}`),
  );
  for (const [at, path] of paths.entries())
    assert.deepEqual([(await held[at]!).status, (await worker.fetch(path)).status], [404, 404], path);
  assert.deepEqual(await worker.json("/v1/kv/?keys&dc=dc2"), ["code"]);
});

test("the first TTL works on the data of 0.8.0 in format 5, and real alarms sweep and wait ten years", async (t) => {
  const dir = temporaryDir();
  const old = await start(t, { dir: dir.path, code: releasedWorker(), bindings: { CONFIG: "max_format_version = 5" } });
  await old.put("/v1/kv/lasting", "old");
  await old.put("/v1/kv/code", "old");
  await old.stop();

  const worker = await start(t, { dir: dir.path });
  t.after(() => dir.remove());
  const alarm = (): Promise<{ at: number; rung: number }> => worker.json("/test/alarm");
  const far = await worker.put("/v1/kv/far?ttl=87600h", "x");
  const farMs = Date.parse(far.headers.get("x-proconsul-expires-at")!);
  await eventually("the alarm is set for that deadline", async () => Math.abs((await alarm()).at - farMs) <= 10_002);

  const { rung } = await alarm();
  assert.equal(await (await worker.put("/v1/kv/code?ttl=3s", "new")).text(), "true");
  await worker.evict();
  // This route does not start the agent.
  await eventually("the alarm rings", async () => (await alarm()).rung > rung);
  assert.equal(await worker.json("/test/select?what=count(*) FROM state WHERE t = 'kv'"), 2);
  assert.deepEqual(await worker.json("/v1/kv/?keys"), ["far", "lasting"]);
  assert.equal(await worker.text("/v1/kv/lasting?raw"), "old");
});

test("a new Worker starts at format 6, also with a lower max_format_version, and takes a TTL", async (t) => {
  for (const CONFIG of ["", "max_format_version = 5"]) {
    const worker = await start(t, { bindings: { CONFIG } });
    assert.equal(await (await worker.put("/v1/kv/code?ttl=1h", "x")).text(), "true");
    assert.equal((await (await worker.fetch("/v1/agent/self")).json()).Stats.consul.level, "6");
  }
});
