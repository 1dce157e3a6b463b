// What a datacenter object reads and writes, as workerd counts it, and what it does when a daily quota is used up.
import assert from "node:assert/strict";
import { createServer } from "node:http";
import { after, before, test } from "node:test";
import type { QuotaReport } from "../../../src/types/usage.ts";
import { eventually } from "../../support/eventually.ts";
import { FREE_PLAN, type Usage } from "../../system/cloudflare-limits/account.ts";
import { bundle, HARNESS, LocalWorker } from "./local-worker.ts";

const KEYS = Number(process.env.KEYS ?? 3200);
const SECRET = "4f0c2b7e-9d1a-4c55-8e63-a7b2d90f1c48";
const headers = { "x-consul-token": SECRET };
const REFUSED = /quota of rows written\. Nothing was written\..*00:00 UTC.*Workers Paid/;

let worker: LocalWorker;
let probes = 0;
const target = createServer((_, response) => response.end(String(void probes++)));

const get = (path: string): Promise<Response> => worker.fetch(path, { headers });
const text = async (path: string): Promise<string> => (await get(path)).text();
const send = (path: string, body: unknown = "", method = "PUT"): Promise<Response> =>
  worker.fetch(path, { method, headers, body: typeof body === "string" ? body : JSON.stringify(body) });
async function put(path: string, body?: unknown, method?: string): Promise<string> {
  const reply = await send(path, body, method);
  const said = await reply.text();
  assert.equal(reply.status, 200, `${path}: ${said}`);
  return said;
}
const indexOf = async (path: string): Promise<number> => Number((await get(path)).headers.get("x-consul-index"));
const evict = (): Promise<string> => put("/test/evict", "", "POST").catch(String);
const midnight = (): Promise<unknown> => worker.setLimits({ ...FREE_PLAN, rowsWritten: 1e7 });

/** What `work` costs at a fresh instance. */
async function cost(work: () => Promise<unknown>): Promise<Pick<Usage, "rowsRead" | "rowsWritten">> {
  await evict();
  const saved = (): Promise<string> => text(`/test/select?what=v FROM meta WHERE k = 'usage'`);
  const savedBefore = await saved();
  const from = await worker.usage();
  await work();
  const to = await worker.usage();
  // Now and then the object saves its counts.
  const counting = Number((await saved()) !== savedBefore);
  return { rowsRead: to.rowsRead - from.rowsRead, rowsWritten: to.rowsWritten - from.rowsWritten - counting };
}

async function assertRefused(reply: Response, pattern: RegExp = REFUSED, status = 429): Promise<void> {
  assert.match(await reply.text(), pattern);
  assert.equal(reply.status, status);
  const untilMidnightS = 86_400 - ((Date.now() / 1000) % 86_400);
  assert.ok(Math.abs(Number(reply.headers.get("retry-after")) - untilMidnightS) < 60);
}

before(async () => {
  const bindings = {
    PROCONSUL_TOKEN: SECRET,
    CONFIG: 'acl { enabled = true, default_policy = "deny" }\nsession_ttl_min = "1s"',
  };
  worker = await LocalWorker.start({ code: await bundle(HARNESS), bindings, limits: { rowsWritten: 1e7 } });
  await new Promise<void>((resolve) => target.listen(0, "127.0.0.1", resolve));
  const set = (Key: string): object => ({ KV: { Verb: "set", Key, Value: "eA==" } });
  for (let at = 0; at < KEYS; at += 64)
    await put(
      "/v1/txn",
      Array.from({ length: 64 }, (_, n) => set(`folder${(at + n) % 10}/key${at + n}`)),
    );
  await put("/v1/kv/small/a", "1");
  await put("/v1/kv/folder9/?recurse", "", "DELETE");
});
after(async () => {
  await worker.stop();
  target.close();
});

test("Worker: a wake-up that reads writes nothing, and reads no rows that grow with the keys", async (t) => {
  const index = await indexOf("/v1/kv/?keys&separator=/");
  for (const path of [
    "/v1/kv/small/a",
    "/v1/kv/missing",
    "/v1/kv/small/?recurse",
    "/v1/kv/folder9/?recurse",
    "/v1/kv/?keys&separator=/",
    `/v1/kv/?keys&separator=/&index=${index}&wait=10ms`,
    "/v1/agent/metrics",
    "/v1/agent/doctor",
    "/v1/operator/quotas",
    "/v1/internal/ui/self",
    "/v1/internal/ui/key-counts",
    "/v1/internal/ui/locks",
  ]) {
    const { rowsRead, rowsWritten } = await cost(async () => assert.ok([200, 404].includes((await get(path)).status)));
    t.diagnostic(`${path}: ${rowsRead} rows read`);
    assert.equal(rowsWritten, 0, path);
    assert.ok(rowsRead < 150, `${path} read ${rowsRead} rows`);
  }
  assert.equal(await indexOf("/v1/kv/?keys&separator=/"), index);
  const { Gauges } = JSON.parse(await text("/v1/agent/metrics")) as { Gauges: { Name: string; Value: number }[] };
  const keys = JSON.parse(await text("/v1/kv/?keys")) as string[];
  assert.equal(Gauges.find(({ Name }) => Name.endsWith("state.kv_entries"))?.Value, keys.length);
  await put("/v1/kv/small/b", "1");
  assert.equal(await indexOf("/v1/kv/small/b"), index + 1, "no wake-up took an index");
});

test("Worker: the log stays short although the object sleeps between writes", async () => {
  for (let at = 0; at < 40; at++) {
    if (at % 10 === 0) await evict();
    await put("/v1/kv/small/b", String(at));
  }
  assert.ok(Number(await text("/test/select?what=count(*) FROM raft_log")) <= 33);
});

test("Worker: a watch on many keys reads only those that changed", async () => {
  const index = await indexOf("/v1/kv/?keys&separator=/");
  await put("/v1/kv/folder1/new", "1");
  const { rowsRead } = await cost(async () => {
    const reply = await get(`/v1/watch/kv/?recurse&index=${index}`);
    let seen = "";
    for await (const chunk of reply.body as ReadableStream<Uint8Array>)
      if ((seen += Buffer.from(chunk).toString()).includes("folder1/new")) break;
    assert.doesNotMatch(seen, /folder1\/key/);
  });
  assert.ok(rowsRead < 150, `${rowsRead} rows`);
});

test("Worker: a wake-up does not read the list on which a blocking query waits", async () => {
  const path = "/v1/kv/folder4/?recurse";
  const index = await indexOf(path);
  await evict();
  const from = await worker.usage();
  const waiting = text(`${path}&index=${index}&wait=60s`);
  await eventually("the query is held", async () => (await worker.usage()).rowsRead > from.rowsRead + KEYS / 10);
  await worker.letSleep();
  const { rowsRead } = await worker.usage();
  await put("/v1/kv/small/b", "other");
  assert.ok((await worker.usage()).rowsRead - rowsRead < 150);
  await put("/v1/kv/folder4/new", "1");
  assert.match(await waiting, /folder4\/new/);
});

test("Worker: a prefix that needed a long scan does not need another", async () => {
  const list = (): Promise<number> => indexOf("/v1/kv/fold?keys&separator=/");
  assert.ok((await cost(list)).rowsRead > KEYS / 2);
  assert.ok((await cost(list)).rowsRead < 150);
  await put("/v1/kv/folder2/new", "1");
  assert.equal(await list(), await indexOf("/v1/kv/folder2/new"));
});

test("Worker: the object's own counts agree with workerd's", async (t) => {
  const today = async (): Promise<QuotaReport["Days"][number]> =>
    (JSON.parse(await text("/v1/operator/quotas")) as QuotaReport).Days.at(-1)!;
  const own = await today();
  const real = await worker.usage();
  for (let round = 0; round < 10; round++) {
    await evict();
    await (round % 2 === 0 ? put(`/v1/kv/counted/${round}`, "1") : text("/v1/kv/folder3/?recurse"));
  }
  const ownAfter = await today();
  const realAfter = await worker.usage();
  const counted = (["Requests", "RowsWritten", "RowsRead"] as const).map((quota) => ownAfter[quota] - own[quota]);
  const billed = (["requests", "rowsWritten", "rowsRead"] as const).map((quota) => realAfter[quota] - real[quota]);
  t.diagnostic(`counted ${counted.join()}, billed ${billed.join()}`);
  // The requests that evict never reach the product.
  assert.deepEqual(counted, [billed[0]! - 10, billed[1], billed[2]]);
  assert.ok(ownAfter.AwakeMs > own.AwakeMs && ownAfter.StoredBytes > 100_000);
  assert.equal((await worker.fetch("/v1/operator/quotas")).status, 403);
});

test("Worker: a write is whole or absent, wherever in it the rows run out", async () => {
  for (let left = 0; left < 7; left++) {
    await worker.setLimits({ rowsWritten: (await worker.usage()).rowsWritten + left });
    const reply = await send(`/v1/kv/edge/${left}`, "1");
    if (!reply.ok) await assertRefused(reply);
    assert.equal((await get(`/v1/kv/edge/${left}`)).status, reply.ok ? 200 : 404);
    await midnight();
    await evict();
    assert.equal((await get(`/v1/kv/edge/${left}`)).status, reply.ok ? 200 : 404);
    if (left === 0 || left === 6) assert.equal(reply.ok, left === 6);
  }
});

test("Worker: with the rows written used up, reads work, writes are refused, and all goes on afterwards", async () => {
  const HTTP = `http://localhost:${(target.address() as { port: number }).port}/`;
  await put("/v1/agent/service/register", { Name: "web", Address: "192.0.2.1", Check: { HTTP, Interval: "1s" } });
  await put("/v1/agent/check/register", { Name: "beat", TTL: "4s", Status: "passing" });
  const create = async (): Promise<string> =>
    (JSON.parse(await put("/v1/session/create", { TTL: "2s", NodeChecks: [] })) as { ID: string }).ID;
  await eventually("web passes", async () => (await text("/v1/health/service/web?passing")).includes("192.0.2.1"));
  const renewed = await create();
  const abandoned = await create();
  const renew = (): Promise<unknown> =>
    Promise.all([put(`/v1/session/renew/${renewed}`), put("/v1/agent/check/pass/beat")]);
  await renew();
  await worker.setLimits({ rowsWritten: 0 });
  await evict();
  const untilMs = Date.now() + 5000;
  for (const path of [
    "/v1/kv/small/a",
    "/v1/kv/small/a?stale",
    "/v1/kv/small/a?consistent",
    `/v1/kv/small/a?index=${await indexOf("/v1/kv/small/a")}&wait=10ms`,
    "/v1/kv/f?keys&separator=/",
    "/dns-query?name=web.service.consul&type=A",
    "/v1/agent/services",
    "/v1/internal/ui/self",
    "/v1/snapshot",
  ]) {
    const reply = await get(path);
    assert.equal(reply.status, 200, `${path}: ${await reply.text()}`);
    await renew();
  }
  const watch = await get("/v1/watch/kv/small/a");
  assert.equal(watch.status, 200);
  await watch.body?.cancel();
  await assertRefused(await send("/v1/kv/small/a", "2"));
  await assertRefused(await send("/v1/kv/small/a", "", "DELETE"));
  await assertRefused(await send("/v1/session/create"));
  await assertRefused(await send("/v1/agent/service/register", { Name: "refused" }));
  await assertRefused(await send("/v1/agent/service/deregister/web"));
  await assertRefused(await send("/v1/agent/check/fail/beat"));
  for (const path of ["maintenance", "service/maintenance/web"])
    await assertRefused(await send(`/v1/agent/${path}?enable=true`));
  assert.doesNotMatch(await text("/v1/agent/checks"), /maintenance/);
  assert.equal(await text("/v1/kv/small/a?raw"), "1");
  assert.deepEqual(Object.keys(JSON.parse(await text("/v1/agent/services")) as object), ["web"]);
  assert.equal((JSON.parse(await text("/v1/operator/quotas")) as QuotaReport).WritesRefused, true);
  await eventually("the stored deadlines have passed", async () => (await renew(), Date.now() > untilMs));

  await midnight();
  const { alarms } = await worker.usage();
  await renew();
  await eventually("alarms are back", async () => (await renew(), (await worker.usage()).alarms > alarms));
  await evict();
  assert.match(await text(`/v1/session/info/${renewed}`), /"TTL"/);
  assert.match(await text("/v1/health/state/passing"), /"beat"/);
  await eventually(
    "the abandoned session ends",
    async () => (await text(`/v1/session/info/${abandoned}`)).trim() === "[]",
  );
  assert.doesNotMatch(await text("/v1/catalog/services"), /refused/);
});

test("Worker: checks start again after midnight without a request", async () => {
  const { alarms, requests } = await worker.usage();
  await worker.setLimits({ rowsWritten: 0 });
  await eventually("the object calls itself", async () => {
    const now = await worker.usage();
    return now.requests - requests > now.alarms - alarms;
  });
  await midnight();
  const from = probes;
  await eventually("three more rounds have run", async () => probes > from + 3);
});

test("Worker: the reply names the quota of rows read or of requests, and the next day works", async () => {
  for (const [quota, name] of [
    ["rowsRead", "rows read"],
    ["requests", "requests"],
  ] as const) {
    await worker.setLimits({ [quota]: 0 });
    const named = new RegExp(`quota of ${name}\\..*00:00 UTC`);
    await assertRefused(await get("/v1/kv/never/read"), named, 503);
    await assertRefused(await get("/v1/kv/never/read?index=1"), named, 503);
    await assertRefused(await send("/v1/kv/small/a", "2"), named, 503);
    await midnight();
    assert.equal(await text("/v1/kv/small/a?raw"), "1");
  }
});

test("Worker: the reply says so if reads fail with the writes, or at the spending limit", async () => {
  await worker.setLimits({ rowsWritten: 0, readsFailWithWrites: true });
  for (const path of ["/v1/kv/never/read/either", "/v1/health/service/web"])
    await assertRefused(await get(path), /quota of rows written\..*Reads fail too/, 503);
  await midnight();
  await worker.setLimits({ readsFailWithWrites: false, isSpent: true });
  const spent = await get("/v1/kv/small/a");
  assert.match(`${spent.status} ${await spent.text()}`, /^503 .*spending limit/);
  await worker.setLimits({ isSpent: false });
  assert.equal(await text("/v1/kv/small/a?raw"), "1");
  const from = probes;
  await eventually("the checks run again", async () => probes > from + 1);
});
