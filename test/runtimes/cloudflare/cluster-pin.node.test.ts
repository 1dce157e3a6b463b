// The cluster pin on every way through a Worker: the object, held queries, streams, shared reads, replicas and spokes.
// Runner: 0.5 cores
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { Spoke } from "./spoke-process.ts";
import { bundle, HARNESS, LocalWorker } from "./local-worker.ts";

const TOKEN = "a-token-of-the-worker";
let worker: LocalWorker;
let id: unknown;

async function ask(path: string, method = "GET") {
  const { status, headers, body } = await worker.fetch(path, { method, headers: { "X-Consul-Token": TOKEN } });
  if (headers.has("x-proconsul-cluster"))
    assert.match(headers.get("access-control-expose-headers")!, /X-Proconsul-Cluster/);
  await body?.cancel();
  return [status, headers.get("x-proconsul-cluster")];
}

before(async () => {
  const bindings = { DATACENTERS: "dc1,dc2", REPLICA_REGIONS: "enam", CORS_ORIGIN: "*", PROCONSUL_TOKEN: TOKEN };
  worker = await LocalWorker.start({ code: await bundle(HARNESS), bindings });
  [, id] = await ask("/v1/kv/a?proconsul-cluster", "PUT");
  assert.ok(id);
});
after(() => worker?.stop());

test("every kind of read from a Worker gives and checks its cluster ID, which survives an eviction", async () => {
  await ask("/test/evict", "POST").catch(() => {});
  const reads = ["kv/a?dc=dc1", "kv/a?stale", "kv/a?index=999&wait=50ms", "kv/a?stale&index=1", "batch?read=kv/a"];
  for (const path of [...reads, "batch?stale&read=kv/a", "watch/kv/a?stale", "watch?compact&gzip&of=kv/a"]) {
    assert.deepEqual(await ask(`/v1/${path}&proconsul-cluster=`), [200, id], path);
    assert.deepEqual(await ask(`/v1/${path}&proconsul-cluster=${id}`), [200, id], path);
    assert.deepEqual(await ask(`/v1/${path}&proconsul-cluster=other`), [421, id], path);
    assert.deepEqual(await ask(`/v1/${path}`), [200, null], path);
  }
});

test("a client that has pinned a Worker's cluster still reaches its other datacenters", async () => {
  assert.deepEqual(await ask(`/v1/kv/a?dc=dc2&proconsul-cluster=${id}`, "PUT"), [200, null]);
});

test("a spoke has the cluster ID of its hub", async (t) => {
  const spoke = await Spoke.make({ token: TOKEN, node: "m1", dc: "dc1", hub: worker.base });
  t.after(() => spoke.dispose());
  await spoke.start();
  assert.deepEqual(await spoke.json(`/v1/kv/a?keys&proconsul-cluster=${id}`), ["a"]);
});
