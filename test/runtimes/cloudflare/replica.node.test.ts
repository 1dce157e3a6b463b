// Stale reads through a replica in workerd. They match and track the datacenter, and keep working while it is asleep or
// down.
// Runner: 0.5 cores
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { eventually, pace } from "../../support/eventually.ts";
import { bundle, HARNESS, LocalWorker } from "./local-worker.ts";

let worker: LocalWorker;
before(async () => {
  const code = await bundle(HARNESS);
  worker = await LocalWorker.start({ code, bindings: { DATACENTERS: "dc1,dc2", REPLICA_REGIONS: "enam" } });
});
after(async () => {
  await worker?.stop();
});

interface Answer {
  body: string;
  status: number;
  index: number;
  region: string | null;
  headers: Headers;
}

async function ask(path: string): Promise<Answer> {
  const response = await worker.fetch(path);
  const { headers, status } = response;
  const index = Number(headers.get("x-consul-index"));
  return { body: await response.text(), status, index, region: headers.get("x-proconsul-replica"), headers };
}

/** Retries until the replica has caught up. */
async function until(path: string, body: string): Promise<Answer> {
  return eventually(`${path} gives ${body}`, async () => {
    const answer = await ask(path);
    return answer.body === body && answer;
  });
}

test("a Worker's replica gives the same stale read as the datacenter, and follows later changes", async () => {
  await worker.put("/v1/kv/a", "one");
  const stale = await ask("/v1/kv/a?stale&raw");
  assert.deepEqual([stale.body, stale.region], ["one", "enam"]);
  const direct = await ask("/v1/kv/a?raw");
  assert.equal(direct.region, null);
  assert.equal(stale.headers.get("x-consul-knownleader"), "true");
  assert.ok(Number(stale.headers.get("x-consul-lastcontact")) < 10_000);
  const own = new Set(["x-proconsul-replica", "x-consul-lastcontact", "x-consul-knownleader"]);
  const others = ({ headers }: Answer): string[][] => [...headers].filter(([name]) => !own.has(name));
  assert.deepEqual(others(stale), others(direct));
  const waiting = ask(`/v1/kv/a?stale&raw&index=${stale.index}&wait=60s`);
  await worker.put("/v1/kv/a", "two");
  const news = await waiting;
  assert.deepEqual([news.body, news.region], ["two", "enam"]);
  assert.ok(news.index > stale.index);
  // A client that is ahead of the replica must not get an older answer.
  await worker.put("/v1/kv/a", "three");
  const { index } = await ask("/v1/kv/a?raw");
  const later = ask(`/v1/kv/a?stale&raw&index=${index}&wait=60s`);
  await worker.put("/v1/kv/a", "four");
  assert.equal((await later).body, "four");
  // Missing keys are tracked too.
  assert.equal((await ask("/v1/kv/none?stale&raw")).status, 404);
  await worker.put("/v1/kv/none", "some");
  await until("/v1/kv/none?stale&raw", "some");
});

test("a replica's blocking query on an empty prefix or a missing key ignores other keys, even across an eviction", async () => {
  const path = "/v1/kv/empty/?recurse&stale";
  const waiting = ask(`${path}&index=${(await ask(path)).index}&wait=60s`);
  const key = "/v1/kv/empty/first?raw&stale";
  const waitingForKey = ask(`${key}&index=${(await ask(key)).index}&wait=60s`);
  await worker.put("/v1/kv/elsewhere", "1");
  await until("/v1/kv/elsewhere?stale&raw", "1");
  await worker.evict();
  await worker.put("/v1/kv/elsewhere", "2");
  await until("/v1/kv/elsewhere?stale&raw", "2");
  await worker.put("/v1/kv/empty/first", "1");
  assert.equal((await waiting).status, 200);
  const { body, headers } = await waitingForKey;
  assert.deepEqual([body, headers.get("x-proconsul-wait-index")], ["1", null]);
  await worker.fetch("/v1/kv/empty/first", { method: "DELETE" });
  await until(path, "");
});

test("a replica separates datacenters, and forwards invalid queries and oversized answers to the datacenter", async () => {
  await worker.put("/v1/kv/where", "dc1");
  await worker.put("/v1/kv/where?dc=dc2", "dc2");
  for (const dc of ["dc1", "dc2"]) {
    const { body, region } = await ask(`/v1/kv/where?stale&raw&dc=${dc}`);
    assert.deepEqual([body, region], [dc, "enam"]);
  }
  const refused = await ask("/v1/health/service/web?stale&filter=nonsense");
  assert.deepEqual([refused.status, refused.region], [500, null]);
  assert.equal((await ask("/v1/kv/a?stale&wait=soon&index=1")).body, "Invalid wait time");
  for (const name of ["x", "y", "z"]) await worker.put(`/v1/kv/large/${name}`, "v".repeat(400_000));
  const large = await ask("/v1/kv/large/?recurse&stale");
  assert.deepEqual([(JSON.parse(large.body) as unknown[]).length, large.region], [3, null]);
});

test("a replica answers DNS over HTTPS, and forwards the questions that it cannot answer", async () => {
  const Service = { Service: "web", Port: 8080, Tags: ["v1"] };
  await worker.put("/v1/catalog/register", { Node: "n1", Address: "10.0.0.7", Service });
  const query = JSON.stringify({ Name: "nearest", Service: { Service: "web" } });
  assert.equal((await worker.fetch("/v1/query", { method: "POST", body: query })).status, 200);
  const names: [string, string, string][] = [
    ["web.service.consul", "A", "10.0.0.7"],
    ["v1.web.service.dc1.consul", "SRV", "1 1 8080 n1.node.dc1.consul."],
    ["N1.node.consul", "A", "10.0.0.7"],
    ["nearest.query.consul", "A", "10.0.0.7"],
    ["7.0.0.10.in-addr.arpa", "PTR", "n1.node.dc1.consul."],
  ];
  for (const [name, type, data] of names) {
    const { body, region } = await ask(`/dns-query?name=${name}&type=${type}`);
    const { Answer = [] } = JSON.parse(body) as { Answer?: { data: string }[] };
    assert.deepEqual([Answer.map((one) => one.data), region], [[data], "enam"], name);
  }
  for (const name of ["v2.web.service.consul", "n2.node.consul"])
    assert.equal((JSON.parse((await ask(`/dns-query?name=${name}`)).body) as { Status: number }).Status, 3, name);
});

test("Worker: identical concurrent queries are answered even if the first client disconnects", async () => {
  await worker.put("/v1/kv/crowd", "all");
  const over = new AbortController();
  const first = worker.fetch("/v1/kv/crowd?stale&raw", { signal: over.signal }).catch(() => null);
  const others = Array.from({ length: 30 }, () => ask("/v1/kv/crowd?stale&raw"));
  over.abort();
  await first;
  for (const { body } of await Promise.all(others)) assert.equal(body, "all");
});

test("a replica answers without waking an evicted datacenter, and sees the next write", async () => {
  await worker.put("/v1/kv/kept", "before");
  await until("/v1/kv/kept?stale&raw", "before");
  await worker.evict();
  assert.deepEqual((await ask("/v1/kv/kept?stale&raw")).body, "before");
  const over = new AbortController();
  const asking = (async () => {
    while (!over.signal.aborted) {
      const { body, headers } = await ask("/v1/kv/kept?stale&raw");
      assert.equal(body, "before");
      assert.ok(Number(headers.get("x-consul-lastcontact")) < 10_000);
      await pace(500);
    }
  })();
  await worker.sleepThrough();
  over.abort();
  await asking;
  await worker.put("/v1/kv/kept", "after");
  await until("/v1/kv/kept?stale&raw", "after");
});

test("a Worker's replica answers a batch of stale reads, and passes on those that it cannot hold", async () => {
  await worker.put("/v1/kv/batched", "one");
  const reads = ["kv/batched?stale", "kv/absent?stale", "kv/batched?consistent", "agent/self"];
  const path = `/v1/batch?${new URLSearchParams(reads.map((read) => ["read", read]))}`;
  const near = await ask(`${path}&stale`);
  const far = await ask(path);
  const shown = ({ body }: Answer) => JSON.parse(body, (name, value) => (name === "Headers" ? undefined : value));
  assert.deepEqual([near.region, far.region], ["enam", null]);
  assert.deepEqual(shown(near), shown(far));
  assert.equal((await ask("/v1/batch?stale")).status, 400);
});
