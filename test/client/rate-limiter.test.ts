// The rate limiter, against a real agent in memory.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Hono } from "hono";
import { consul, rateLimit } from "../../runtimes/hono/index.ts";
import { startTestAgent } from "../../runtimes/testing/index.ts";
import { createClient, createRateLimiter, type RateLimiter } from "../../src/client/index.ts";
import { eventually } from "../support/eventually.ts";
import { FakeClock } from "./fake-clock.ts";

const LIMITS = { prefix: "limits/", limit: 5, windowMs: 600_000, timeoutMs: 20_000 };
const hits = (limiter: RateLimiter, length: number, name = "ada") =>
  Promise.all(Array.from({ length }, () => limiter.hit(name)));
const allowedOf = (results: { allowed: boolean }[]) => results.filter(({ allowed }) => allowed).length;

/** A store of counters whose clock and outages the test decides. */
function fakeStore(skewMs = 0) {
  const clock = new FakeClock();
  const counters = new Map<string, { value: number; expiresAt: number }>();
  const state = { calls: 0, failure: undefined as (() => Promise<never>) | undefined, errors: [] as unknown[] };
  const increment = async (key: string, { ttlMs = 0 } = {}) => {
    state.calls++;
    await state.failure?.();
    const time = clock.wall() + skewMs;
    const { value, expiresAt } = counters.get(key) ?? { value: 0, expiresAt: 0 };
    counters.set(key, expiresAt > time ? { value: value + 1, expiresAt } : { value: 1, expiresAt: time + ttlMs });
    return counters.get(key)!;
  };
  const onError = (error: unknown) => void state.errors.push(error);
  const limiter = (limit = 5) =>
    createRateLimiter({ kv: { increment } }, { prefix: "p/", limit, windowMs: 60_000, clock, onError });
  return { clock, state, limiter };
}

test("processes share one limit, and a blocked name writes nothing more", async () => {
  await using agent = await startTestAgent();
  const limiters = [1, 2, 3].map(() => createRateLimiter(createClient({ fetch: agent.fetch }), LIMITS));
  const burst = async () => (await Promise.all(limiters.map((each) => hits(each, 400, "ada/../ü")))).flat();
  assert.equal(allowedOf(await burst()), 5);
  const before = await agent.client.kv.list("");
  assert.match(before.value[0]!.Key, /^limits\/[0-9a-f]{64}$/);
  assert.equal(before.value.length, 1);
  assert.ok(Number(new TextDecoder().decode(before.value[0]!.Value)) <= 3 * 5);

  assert.equal(allowedOf(await burst()), 0);
  assert.equal((await agent.client.kv.list("")).index, before.index);
  const { resetMs, ...other } = await limiters[0]!.hit("bob");
  assert.deepEqual(other, { allowed: true, remaining: 4, local: false });
  assert.ok(resetMs > 300_000 && resetMs <= 600_000);
});

test("a block ends with the shared window, whatever the clocks say", async () => {
  for (const skewMs of [0, 3_600_000, -3_600_000]) {
    const { clock, state, limiter } = fakeStore(skewMs);
    const first = limiter();
    const second = limiter();
    await hits(first, 5);
    await clock.advance(40_000);
    await second.hit("bob");
    assert.deepEqual(await second.hit("ada"), { allowed: false, remaining: 0, resetMs: 20_000, local: false });
    await clock.advance(19_999);
    assert.deepEqual([(await second.hit("ada")).allowed, state.calls], [false, 7]);
    await clock.advance(1);
    assert.equal(allowedOf(await hits(second, 9)), 5);
  }
});

test("while the datacenter is silent, the process goes on from the last count, and one hit a second waits", async () => {
  const { clock, state, limiter } = fakeStore();
  const own = limiter();
  await hits(limiter(), 2);
  await own.hit("ada");
  state.failure = () => new Promise(() => {});
  const waiting = own.hit("ada");
  await eventually("the hit is sent", () => state.calls === 4);
  await clock.advance(1_000);
  assert.deepEqual(await waiting, { allowed: true, remaining: 1, resetMs: 59_000, local: true });
  assert.deepEqual([allowedOf(await hits(own, 9)), allowedOf(await hits(own, 9, "bob")), state.calls], [1, 5, 4]);

  await clock.advance(1_000);
  const probe = own.hit("eve");
  await eventually("the probe is sent", () => state.calls === 5);
  assert.deepEqual([(await own.hit("joe")).local, state.calls], [true, 5]);
  await clock.advance(1_000);
  await probe;
  assert.equal(state.errors.length, 2);

  state.failure = undefined;
  await clock.advance(1_000);
  assert.deepEqual([(await own.hit("joe")).local, (await own.hit("bob")).allowed], [false, false]);
});

test("a refusal is thrown each time, and counts for nothing", async () => {
  for (const status of [403, 409, 501]) {
    const { state, limiter } = fakeStore();
    const own = limiter(1);
    state.failure = () => Promise.reject(Object.assign(new Error("refused"), { status }));
    for (let at = 0; at < 3; at++) await assert.rejects(own.hit("ada"), { status });
    state.failure = undefined;
    assert.equal((await own.hit("ada")).allowed, true);
  }
});

test("a flood of names does not push out one that keeps trying", async () => {
  const { state, limiter } = fakeStore();
  const own = limiter(1);
  await Promise.all([own.hit("ada"), own.hit("bob")]);
  for (let round = 0; round < 2; round++) {
    await Promise.all(Array.from({ length: 6_000 }, (_, at) => own.hit(`${round} ${at}`)));
    await own.hit("ada");
  }
  assert.equal(state.calls, 12_002);
  assert.deepEqual([(await own.hit("bob")).allowed, state.calls], [false, 12_003]);
});

test("bad options and names are refused", async () => {
  const client = createClient();
  const bad = {
    prefix: ["", "/", "a//", 1],
    limit: [0, 1.5, "5"],
    windowMs: [999, "1m"],
    timeoutMs: [0, NaN, Infinity],
  };
  for (const [name, values] of Object.entries(bad))
    for (const value of values) {
      assert.throws(() => createRateLimiter(client, { ...LIMITS, [name]: value }), new RegExp(name));
      assert.throws(() => rateLimit({ ...LIMITS, key: () => "a", [name]: value }), new RegExp(name));
    }
  assert.throws(() => rateLimit(LIMITS as never), /key/);
  for (const name of ["", undefined, 7])
    await assert.rejects(createRateLimiter(client, LIMITS).hit(name as never), /a name/);
});

test("the middleware sends the standard headers with any reply, and fails without a name or a client", async () => {
  await using agent = await startTestAgent();
  const limited = (prefix: string, limit: number, more = {}) =>
    rateLimit({ ...LIMITS, prefix, limit, key: (c) => c.req.query("user"), ...more });
  const app = new Hono()
    .onError((error, c) => c.text(error.message, 500))
    .get("/early", limited("a/", 1))
    .use(consul(agent.client))
    .get("/own", limited("b/", 1, { refuse: () => new Response("no", { status: 403 }) }), (c) => c.text("ok"))
    .get("/", limited("c/", 9), limited("d/", 1), () => Response.redirect("https://example.com/"));

  const passed = await app.request("/?user=ada");
  assert.equal(passed.status, 302);
  assert.equal(passed.headers.get("RateLimit-Policy"), '"9-in-600s";q=9;w=600, "1-in-600s";q=1;w=600');
  assert.match(passed.headers.get("RateLimit")!, /^"9-in-600s";r=8;t=\d+, "1-in-600s";r=0;t=\d+$/);
  assert.equal(passed.headers.get("Retry-After"), null);
  await app.request("/own?user=ada");
  for (const [path, status] of Object.entries({ "/": 429, "/own": 403 })) {
    const refused = await app.request(`${path}?user=ada`);
    assert.equal(refused.status, status);
    assert.ok(Number(refused.headers.get("Retry-After")) > 300);
  }
  assert.match(await (await app.request("/")).text(), /gave no name/);
  assert.match(await (await app.request("/early?user=ada")).text(), /needs a client/);
});
