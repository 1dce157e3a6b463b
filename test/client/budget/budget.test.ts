// A process has one budget of connections for each agent, and calls beyond it wait their turn.
import assert from "node:assert/strict";
import { test } from "node:test";
import { RequestLane } from "../../../src/client/budget/lane.ts";
import { createClient, text } from "../../../src/client/index.ts";
import { isOutage } from "../../../src/client/outage.ts";
import { FakeClock, settle, whilst } from "../fake-clock.ts";
import { names, world } from "../watch/world.ts";

const FULL = "Your IP is issuing too many concurrent connections, please rate limit your calls\n";

/** An agent that takes this long for each request. */
function slow(delayMs: number | ((url: string) => number), more = {}) {
  const clock = new FakeClock();
  const sent: string[] = [];
  const fetch = async (url: string, { method, signal }: RequestInit) => {
    sent.push(new URL(url).pathname.slice("/v1/kv/".length));
    await clock.sleep(typeof delayMs === "number" ? delayMs : delayMs(url), signal!);
    signal!.throwIfAborted();
    return Response.json(method === "GET" || url.includes("renew") ? [] : true);
  };
  const options = { clock, fetch, ...more };
  const client = createClient(options);
  const burst = (count: number, given?) => names(count, "").map((key) => client.kv.put(key, "", given));
  return { clock, sent, options, client, burst };
}

test("the calls of all clients share 16 connections, and start in order", async (t) => {
  const w = await world(t);
  const writes = names(300).map((key) => createClient(w.options).kv.put(key, "on"));
  assert.ok((await w.whilst(Promise.all(writes))).every(Boolean));
  assert.deepEqual([w.peak, w.requests.map(({ pathname }) => pathname)], [16, names(300, "/v1/kv/flags/")]);
});

test("a write that waits its turn sends the bytes that it was called with", async (t) => {
  const w = await world(t);
  const client = createClient(w.options);
  const bytes = new Uint8Array(1);
  for (const reused of [bytes, Buffer.from(bytes.buffer), bytes.buffer, new DataView(bytes.buffer)]) {
    const keys = names(40);
    const writes = keys.map((key, at) => {
      bytes[0] = at;
      return client.kv.put(key, reused as Uint8Array);
    });
    await w.whilst(Promise.all(writes));
    const stored = await w.whilst(Promise.all(keys.map((key) => client.kv.get(key))));
    assert.deepEqual(
      stored.map(({ value }) => value!.Value![0]),
      [...keys.keys()],
    );
  }
});

test("concurrency sets the number, and a bad one is refused", async () => {
  for (const [concurrency, expected] of [
    [2, 2],
    [Infinity, 50],
  ]) {
    const it = slow(1, { concurrency });
    it.burst(50);
    assert.equal(it.sent.length, expected);
  }
  for (const concurrency of [0, -1, NaN]) await assert.rejects(slow(1, { concurrency }).burst(1)[0]!, /at least 1/);
});

test("a call waits beyond its limit on silence while those before it are answered", async () => {
  const it = slow(8_000);
  assert.ok((await whilst(it.clock, 8_000, Promise.all(it.burst(64)))).every(Boolean));
  assert.deepEqual([it.clock.now(), it.clock.sleeps.size], [32_000, 0]);
});

test("calls behind a silent agent fail on time, and say whether they were sent", async () => {
  const it = slow(Infinity);
  const errors = await whilst(it.clock, 5_000, Promise.all(it.burst(60).map((each) => each.catch((error) => error))));
  assert.ok(errors.every(isOutage) && it.sent.length < 60 && it.clock.now() <= 40_000);
  for (const [at, { message }] of errors.entries())
    assert.match(message, it.sent.includes(`${at}`) ? /may have happened$/ : /so it was not sent$/);
});

test("a call that is aborted in the queue is never sent, and one that is running frees its connection", async () => {
  const it = slow(1_000);
  const stop = new AbortController();
  const aborted = it.burst(40, { signal: stop.signal });
  const last = it.client.kv.put("last", "");
  stop.abort(new Error("gone"));
  await Promise.all(aborted.map((each) => assert.rejects(each, /^Error: gone$/)));
  await whilst(it.clock, 1_050, last);
  assert.deepEqual([it.sent.slice(16), it.clock.now(), it.clock.sleeps.size], [["last"], 1_050, 0]);
});

test("a full queue refuses a call, until one leaves", () => {
  const lane = new RequestLane(
    () => 1,
    Infinity,
    () => 0,
  );
  const [first] = Array.from({ length: 100_001 }, () => lane.join());
  assert.throws(() => lane.join(), /100000 calls wait for this agent already, so this one was not sent/);
  lane.leave(first!);
  assert.ok(lane.join().queued);
});

test("dead connections hold up other calls for ten seconds at most", async () => {
  const it = slow((url) => (url.endsWith("last") ? 0 : Infinity), { silenceMs: Infinity });
  it.burst(16);
  await whilst(it.clock, 5_000, it.client.kv.put("last", ""));
  assert.equal(it.clock.now(), 10_000);
});

test("a silent datacenter, slow uploads and blocking queries hold up no call", async () => {
  const it = slow(Infinity);
  it.burst(20, { datacenter: "far" });
  for (const key of names(20)) void it.client.kv.put(key, new ReadableStream());
  for (const key of names(100)) void it.client.kv.get(key, { index: 1 });
  void it.client.kv.put("last", "");
  assert.deepEqual([it.sent.length, it.sent.at(-1)], [16 + 16 + 32 + 1, "last"]);
});

test("locks, heartbeats and first reads pass a queue that does not move", async (t) => {
  const w = await world(t);
  const fetch = (url, init) => (url.includes("stuck") ? new Promise<never>(() => {}) : w.options.fetch(url, init));
  await using client = createClient({ ...w.options, fetch, silenceMs: Infinity });
  const stop = new AbortController();
  const stuck = () => ({ signal: AbortSignal.any([stop.signal]) });
  const calls: Promise<unknown>[] = names(70, "stuck").map((key) => client.kv.get(key, stuck()));
  const lock = await w.whilst(client.lock("lock", { sessionTtlMs: 10_000 }), 5_000);
  const registration = await w.whilst(client.register({ Name: "web" }, { ttlMs: 6_000 }));
  await w.whilst(client.kv.follow("flag", text, { background: false }).ready());
  await w.whilst(client.session.renew(lock.session));
  calls.push(...names(50, "stuck").map((id) => client.session.renew(id, stuck())));
  await w.pass(16_000);
  const { value } = await w.whilst(w.writer.health.service("web", { passing: true }));
  assert.deepEqual([lock.lost.aborted, registration.error, value.length], [false, null, 1]);
  await w.whilst(Promise.all([lock.release(), registration.close()]));
  stop.abort();
  await Promise.allSettled(calls);
});

test("a blocking query without a connection waits for a change, sees it, and ends on time", async (t) => {
  const w = await world(t);
  await w.put(names(40), "old");
  const { index } = await w.whilst(w.client.kv.get("flags/0"));
  const ended: string[] = [];
  const reads = names(40).map((key, at) =>
    w.client.kv.get(key, { index, wait: at === 38 ? "8s" : "1m" }).finally(() => ended.push(key)),
  );
  await w.pass(4_000);
  assert.deepEqual([ended, w.peak <= 32 + 6], [[], true]);
  await w.put("flags/39", "new");
  assert.equal(text.decode((await w.whilst(reads[39]!, 2_000)).value!.Value), "new");
  await w.pass(5_000);
  assert.deepEqual(ended, ["flags/39", "flags/38"]);
  await w.put(names(40), "new");
  await w.whilst(Promise.all(reads), 2_000);
});

test("many locks at once get their one attempt over a slow link", async (t) => {
  const w = await world(t);
  await w.whilst((await w.whilst(w.client.lock("first"), 5_000)).release());
  const fetch = (url, init) => w.clock.sleep(600).then(() => w.options.fetch(url, init));
  await using client = createClient({ ...w.options, fetch, concurrency: 2 });
  const use = async (key) => (await client.lock(key, { tryForMs: 0, sessionTtlMs: 60_000 }))!.release();
  await w.whilst(Promise.all(names(12).map(use)), 40_000);
});

test("a call that a full agent has refused is sent again, but no other 429 is", async () => {
  for (const [body, refusals, expected] of [
    [FULL, 5, /^true$/],
    [FULL, Infinity, /429 \(Your IP/],
    ["rate limit exceeded", 1, /429 \(rate/],
  ] as const) {
    const clock = new FakeClock();
    let left: number = refusals;
    const fetch = async () => (left-- > 0 ? new Response(body, { status: 429 }) : Response.json(true));
    const put = createClient({ clock, fetch }).kv.put("a", "");
    assert.match(await whilst(clock, 1_000, put.then(String, String)), expected);
    assert.ok(clock.now() <= 25_000);
  }
});

test("a token function may call the same agent during a burst", async () => {
  const it = slow(1);
  const { kv } = createClient({ ...it.options, token: () => it.client.kv.get("token").then(() => "secret") });
  await whilst(it.clock, 1, Promise.all(names(20).map((key) => kv.put(key, ""))));
  assert.ok(it.clock.now() < 10);
});

test("at the edge, a request's calls take turns, and another request does not wait for them", async () => {
  Object.assign(globalThis, { EdgeRuntime: "test" });
  try {
    const it = slow(Infinity);
    it.burst(40);
    await settle(1);
    void it.client.kv.put("other", "");
    assert.deepEqual(it.sent.slice(16), ["other"]);
  } finally {
    Reflect.deleteProperty(globalThis, "EdgeRuntime");
  }
});

test("a reply after 23 s reaches a caller who has set a longer limit", async () => {
  const it = slow(23_000);
  const { kv } = it.client;
  const { signal } = new AbortController();
  const replica = kv.follow("a", text, { background: false, timeoutMs: 60_000 });
  const calls = [kv.put("a", "", { signal }), kv.entry("a", text).update(() => "b", { signal }), replica.ready()];
  const without = assert.rejects(kv.get("a"), /no answer within 20000 ms/);
  await whilst(it.clock, 23_000, Promise.all([...calls, without]));
});

test("calls whose deadlines end one after the other open no further connections", async () => {
  const it = slow(Infinity);
  const stops = names(100).map(() => new AbortController());
  const calls = stops.map(({ signal }) => it.client.kv.put("a", "", { signal }).catch(String));
  for (const [at, stop] of stops.entries()) {
    stop.abort();
    await calls[at];
    await settle(1);
  }
  assert.equal(it.sent.length, 16);
});

test("under a lasting overload, calls with a deadline still succeed, and so does one without", async () => {
  const it = slow(100, { concurrency: 1 });
  let answered = 0;
  let hasPatientEnded = false;
  for (let step = 0; step < 80; step++) {
    const stop = new AbortController();
    void it.clock.sleep(400).then(() => stop.abort());
    it.client.kv.get("a", { signal: stop.signal }).then(() => step >= 40 && answered++, String);
    if (step === 30) void it.client.kv.get("a").then(() => (hasPatientEnded = true));
    await it.clock.advance(50);
  }
  assert.deepEqual([answered >= 12, hasPatientEnded], [true, true], `${answered} of at most 20`);
});

test("a distant agent gets more calls at a time, and a slow one on this machine does not", async () => {
  for (const [address, expected] of [
    ["far.example", 50],
    ["localhost:8500", 16],
  ] as const) {
    const it = slow(50, { address });
    await whilst(it.clock, 50, Promise.all(it.burst(32)));
    it.burst(200);
    assert.equal(it.sent.length - 32, expected);
  }
});

test("a program's fetch may call the same agent through another client during a burst", async () => {
  const it = slow(1);
  const fetch = (url, init) => it.client.kv.get("secret").then(() => it.options.fetch(url, init));
  const { kv } = createClient({ ...it.options, fetch });
  await whilst(it.clock, 1, Promise.all(names(20).map((key) => kv.put(key, ""))));
  assert.ok(it.clock.now() < 10);
});
