// A datacenter that sleeps. Its alarm runs due work, even if it fires late or repeatedly. Nothing keeps it awake, and
// it survives a crash at any SQL statement.
// Runner: 0.5 cores
import assert from "node:assert/strict";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { before, test, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { eventually, eventuallyWorks, pace } from "../../support/eventually.ts";
import { bundle, HARNESS, LocalWorker, type WorkerCode } from "./local-worker.ts";

const CONFIG = JSON.stringify({ session_ttl_min: "1s" });
let code: WorkerCode;
before(async () => {
  code = await bundle(HARNESS);
});

/** One datacenter, in a Worker of its own. */
class Datacenter {
  readonly worker: LocalWorker;

  private constructor(worker: LocalWorker) {
    this.worker = worker;
  }

  static async start(t: TestContext): Promise<Datacenter> {
    const worker = await LocalWorker.start({ code, bindings: { CONFIG } });
    t.after(() => worker.stop());
    return new Datacenter(worker);
  }

  async json<T>(path: string, method = "GET", body?: unknown): Promise<T> {
    const response = await this.worker.fetch(path, {
      method,
      ...(body === undefined ? {} : { body: typeof body === "string" ? body : JSON.stringify(body) }),
    });
    const text = await response.text();
    assert.ok(response.ok, `${path}: ${response.status} ${text}`);
    return (text === "" ? null : JSON.parse(text)) as T;
  }

  async evict(): Promise<void> {
    await this.worker.evict();
  }

  alarm(): Promise<{ at: number | null; rung: number }> {
    return this.json("/test/alarm");
  }

  async untilRung(times: number): Promise<void> {
    await eventually("the alarm has rung", async () => (await this.alarm()).rung >= times);
  }
}

test("a Durable Object's alarm expires a session and releases its lock, even after an eviction", async (t) => {
  const dc = await Datacenter.start(t);
  const { ID } = await dc.json<{ ID: string }>("/v1/session/create", "PUT", { TTL: "3s", LockDelay: "0s" });
  assert.equal(await dc.json(`/v1/kv/lock?acquire=${ID}`, "PUT", "mine"), true);
  await dc.evict();
  const { at } = await dc.alarm();
  assert.ok(at !== null && at - Date.now() < 6500, "the alarm is set for the session's end");
  await dc.untilRung(1);
  assert.deepEqual(await dc.json(`/v1/session/info/${ID}`), []);
  const [entry] = await dc.json<[{ Session?: string; LockIndex: number }]>("/v1/kv/lock");
  assert.equal(entry.Session, undefined);
});

test("a renewed session survives evictions of the Durable Object", async (t) => {
  const dc = await Datacenter.start(t);
  const { ID } = await dc.json<{ ID: string }>("/v1/session/create", "PUT", { TTL: "3s" });
  // Without a renewal, the session lasts twice its TTL.
  for (let round = 0; round < 5; round++) {
    await pace(1400);
    await dc.json(`/v1/session/renew/${ID}`, "PUT");
    if (round % 2 === 0) await dc.evict();
  }
  assert.equal((await dc.json<unknown[]>(`/v1/session/info/${ID}`)).length, 1);
  // Evictions without a renewal do not prolong it.
  await eventuallyWorks("it has ended", async () => {
    await sleep(500);
    await dc.evict();
    return (await dc.json<unknown[]>(`/v1/session/info/${ID}`)).length === 0;
  });
});

test("a lock delay survives an eviction of the Durable Object", async (t) => {
  const dc = await Datacenter.start(t);
  const first = await dc.json<{ ID: string }>("/v1/session/create", "PUT", { TTL: "60s", LockDelay: "3s" });
  await dc.json(`/v1/kv/delayed?acquire=${first.ID}`, "PUT", "mine");
  const endedMs = Date.now();
  await dc.json(`/v1/session/destroy/${first.ID}`, "PUT");
  await dc.evict();
  const next = await dc.json<{ ID: string }>("/v1/session/create", "PUT", { TTL: "60s" });
  const taken = await dc.json(`/v1/kv/delayed?acquire=${next.ID}`, "PUT", "mine");
  if (Date.now() - endedMs < 3000) assert.equal(taken, false);
  await eventually(
    "the lock is free",
    async () => await dc.json<boolean>(`/v1/kv/delayed?acquire=${next.ID}`, "PUT", "mine"),
  );
  assert.ok(Date.now() - endedMs >= 3000);
});

test("a Durable Object's alarm turns a TTL check critical, and may fire early or twice", async (t) => {
  const dc = await Datacenter.start(t);
  await dc.json("/v1/agent/service/register", "PUT", { Name: "web", Check: { CheckID: "c", TTL: "6s" } });
  await dc.json("/v1/agent/check/pass/c", "PUT");
  await dc.json("/test/ring");
  await dc.json("/test/ring");
  const status = async (): Promise<string | undefined> =>
    (await dc.json<{ CheckID: string; Status: string }[]>("/v1/health/checks/web")).find(
      ({ CheckID }) => CheckID === "c",
    )?.Status;
  assert.equal(await status(), "passing");
  const { rung } = await dc.alarm();
  await dc.evict();
  await dc.untilRung(rung + 1);
  assert.equal(await status(), "critical");
});

test("a Durable Object's alarm runs an HTTP check, whose first result survives an eviction", async (t) => {
  let asked = 0;
  const server = createServer((_request, response) => {
    asked += 1;
    response.end("fine");
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  t.after(() => server.close());
  const dc = await Datacenter.start(t);
  const HTTP = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  await dc.json("/v1/agent/service/register", "PUT", { Name: "web", Check: { CheckID: "h", HTTP, Interval: "2s" } });
  await dc.evict();
  // Only the alarm triggers the check.
  await dc.untilRung(2);
  assert.ok(asked > 0);
  await dc.evict();
  const checks = await dc.json<{ CheckID: string; Status: string }[]>("/v1/health/checks/web");
  assert.deepEqual(
    checks.map(({ CheckID, Status }) => [CheckID, Status]),
    [["h", "passing"]],
  );
});

test("an alarm for other work repeats no round of checks, though the Durable Object slept", async (t) => {
  let asked = 0;
  const web = createServer((_request, response) => response.end(String(++asked)));
  await new Promise<void>((resolve) => web.listen(0, "127.0.0.1", resolve));
  t.after(() => web.close());
  const { worker } = await Datacenter.start(t);
  const HTTP = `http://127.0.0.1:${(web.address() as AddressInfo).port}/`;
  // The first check's rounds are years apart, so that none falls into the test.
  const Checks = [
    { HTTP, Interval: "100000h" },
    { TTL: "3s", Status: "passing" },
  ];
  await worker.put("/v1/agent/service/register", { Name: "web", Checks });
  await eventually("the check has run", async () => asked > 0);
  await worker.letSleep();
  const { alarms } = await worker.usage();
  // On a busy machine, the first TTL may have run out already.
  await worker.put("/v1/agent/check/pass/service:web:2");
  await worker.letSleep();
  await eventually("the TTL's alarm has rung", async () => (await worker.usage()).alarms > alarms);
  await eventually("it has expired", async () => (await worker.text("/v1/health/checks/web")).includes("TTL expired"));
  await worker.letSleep();
  assert.equal(asked, 1);
});

test("an idle Durable Object sleeps, and sets no alarm if nothing is due", async (t) => {
  const dc = await Datacenter.start(t);
  await dc.json("/v1/kv/a", "PUT", "kept");
  await dc.worker.sleepThrough();
  assert.equal((await dc.alarm()).at, null);
  const [{ Value }] = await dc.json<[{ Value: string }]>("/v1/kv/a");
  assert.equal(Buffer.from(Value, "base64").toString(), "kept");
});

test("a Durable Object's Raft log stays small enough to load after many large writes", async (t) => {
  const dc = await Datacenter.start(t);
  const value = "x".repeat(500_000);
  for (let key = 0; key < 100; key++) await dc.json(`/v1/kv/large/${key}`, "PUT", value);
  const bytes = await dc.json<number>("/test/select?what=sum(length(data)) FROM raft_log");
  // It is loaded in full, and an object has only 128 MB in total.
  assert.ok(bytes < 20_000_000, `${bytes} bytes`);
});

test("a crash at any SQL statement keeps a write atomic, and loses no acknowledged write", async (t) => {
  const dc = await Datacenter.start(t);
  let acknowledged = 0;
  let cut = 0;
  // Move the crash later until the write completes.
  for (let after = 0; acknowledged === 0; after++) {
    assert.ok(after < 100, "a write takes fewer statements");
    const operations = ["x", "y"].map((name) => ({
      KV: { Verb: "set", Key: `cut/${name}`, Value: Buffer.from(String(after)).toString("base64") },
    }));
    await dc.json(`/test/crash?after=${after}`);
    try {
      await dc.json("/v1/txn", "PUT", operations);
      acknowledged = after;
    } catch {
      cut += 1;
    }
    await dc.json("/test/crash?after=1000000000");
    const entries = await dc.json<{ Value: string }[]>("/v1/kv/cut/?recurse").catch(() => []);
    const values = entries.map(({ Value }) => Number(Buffer.from(Value, "base64")));
    assert.equal(new Set(values).size <= 1, true, `cut after ${after}: ${values}`);
    if (values.length > 0) assert.ok((values[0] as number) >= acknowledged, `cut after ${after}: ${values}`);
    else assert.equal(acknowledged, 0);
  }
  assert.ok(cut > 5, `${cut} writes were cut`);
});

test("no acknowledged write is lost when the Durable Object is evicted during writes", async (t) => {
  const dc = await Datacenter.start(t);
  const over = new AbortController();
  const acknowledged = new Map<string, number>();
  const writers = Array.from({ length: 4 }, async (_, writer) => {
    for (let count = 1; !over.signal.aborted; count++) {
      try {
        if (await dc.json<boolean>(`/v1/kv/load/${writer}`, "PUT", String(count)))
          acknowledged.set(String(writer), count);
      } catch {
        // The outcome is unknown. The next write has a different number, so the two can be told apart.
      }
    }
  });
  const rounds = Number(process.env["EVICTIONS"] ?? 25);
  for (let round = 0; round < rounds || (acknowledged.size < writers.length && round < 50 * rounds); round++) {
    await pace(20);
    await dc.evict();
  }
  over.abort();
  await Promise.all(writers);
  assert.equal(acknowledged.size, 4);
  for (const [writer, count] of acknowledged) {
    const [{ Value }] = await dc.json<[{ Value: string }]>(`/v1/kv/load/${writer}?consistent`);
    assert.ok(
      Number(Buffer.from(Value, "base64")) >= count,
      `writer ${writer}: ${Buffer.from(Value, "base64")} < ${count}`,
    );
  }
});
