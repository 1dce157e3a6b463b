// The rate limiter, against a real agent in memory.
import assert from "node:assert/strict";
import { test } from "node:test";
import { rateLimit } from "../../runtimes/hono/index.ts";
import { startTestAgent, type TestAgent } from "../../runtimes/testing/index.ts";
import { createClient, createRateLimiter, type RateLimiter, text } from "../../src/client/index.ts";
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
  const state = {
    calls: 0,
    failure: undefined as (() => Promise<never>) | undefined,
    /** Runs before each transaction. Failures affect only the other calls. */
    beforeTxn: () => {},
    errors: [] as unknown[],
  };
  const live = (key: string) =>
    (counters.get(key)?.expiresAt ?? 0) > clock.wall() + skewMs ? counters.get(key) : undefined;
  const add = (key: string, by: number, ttlMs: number) => {
    const { value, expiresAt } = live(key) ?? { value: 0, expiresAt: clock.wall() + skewMs + ttlMs };
    return counters.set(key, { value: value + by, expiresAt }).get(key)!;
  };
  const write = async <T>(change: () => T) => (state.calls++, await state.failure?.(), change());
  const kv = {
    increment: (key: string, { by = 1, ttlMs = 0 } = {}) => write(() => add(key, by, ttlMs)),
    delete: (key: string) => write(() => (counters.delete(key), true)),
  };
  const txn = async (operations) => {
    state.calls++;
    state.beforeTxn();
    const results: object[] = [];
    for (const { Verb, Key, By, TTL } of operations.map(({ KV }) => KV)) {
      if ((Verb === "get" || Verb === "expire") && !live(Key)) return { ok: false, results: [] };
      if (Verb === "increment") add(Key, By, 1e12);
      if (Verb === "expire") counters.set(Key, { ...live(Key)!, expiresAt: clock.wall() + skewMs + parseInt(TTL, 10) });
      const { value = "", expiresAt } = { ...live(Key) };
      const ExpiresAt = expiresAt && new Date(expiresAt).toISOString();
      results.push({ KV: { Value: new TextEncoder().encode(`${value}`), ExpiresAt } });
    }
    return { ok: true, results };
  };
  const onError = (error: unknown) => void state.errors.push(error);
  const limiter = (limit = 5, windowMs = 60_000) =>
    createRateLimiter({ kv, txn } as never, { prefix: "p/", limit, windowMs, clock, onError });
  return { clock, counters, state, limiter };
}

/** Limiters of a real agent that share a manual clock, and a count of their requests. */
function copiesAt(agent: TestAgent) {
  const clock = new FakeClock(Date.now());
  const sent = { count: 0 };
  const fetch: typeof agent.fetch = (...given) => (sent.count++, agent.fetch(...given));
  const limiter = (more = {}) => createRateLimiter(createClient({ fetch }), { ...LIMITS, clock, ...more });
  const stored = async () => (await agent.client.kv.list("limits/")).value.map(({ Value }) => text.decode(Value));
  return { clock, sent, limiter, stored };
}

test("processes share one limit, and a blocked name writes nothing more", async () => {
  await using agent = await startTestAgent();
  const limiters = [1, 2, 3].map(() => createRateLimiter(createClient({ fetch: agent.fetch }), LIMITS));
  const burst = async () => (await Promise.all(limiters.map((each) => hits(each, 400, "ada/../ü")))).flat();
  assert.equal(allowedOf(await burst()), 5);
  const before = await agent.client.kv.list("");
  assert.match(before.value[0]!.Key, /^limits\/[0-9a-f]{64}$/);
  assert.equal(before.value.length, 1);
  assert.equal(text.decode(before.value[0]!.Value), "5");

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
    const { calls } = state;
    await clock.advance(9_999);
    assert.deepEqual([(await second.hit("ada")).allowed, state.calls], [false, calls]);
    await clock.advance(10_000);
    assert.deepEqual([(await second.hit("ada")).allowed, state.calls], [false, calls + 1]);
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
  assert.deepEqual([(await own.hit("bob")).allowed, state.calls], [false, 12_004], "a hit and its refund");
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
  for (const method of ["hit", "peek"] as const)
    for (const given of [{ cost: -1 }, { cost: 0.5 }, { cost: "1" }, { cost: NaN }, { limit: 0 }, { limit: null }])
      await assert.rejects(createRateLimiter(client, LIMITS)[method]("a", given as never), /must be a whole number/);
  await assert.rejects(createRateLimiter(client, LIMITS).reset(""), /a name/);
});

test("a hit has its own cost and limit, and a refused one is not charged, even by a new copy", async () => {
  await using agent = await startTestAgent();
  const { limiter, stored } = copiesAt(agent);
  const own = limiter();
  const steps = [
    [own, { cost: 3 }, true, 2, "3"],
    [own, { cost: 3 }, false, 2, "3"],
    [limiter(), { cost: 3 }, false, 2, "3"],
    [limiter(), { cost: 6 }, false, 2, "3"],
    [limiter(), { cost: 0 }, true, 2, "3"],
    [limiter(), { limit: 3 }, false, 0, "3"],
    [own, { cost: 2 }, true, 0, "5"],
    [own, undefined, false, 0, "5"],
    [own, { cost: 4, limit: 10 }, true, 1, "9"],
    [own, { cost: 0 }, false, 0, "9"],
  ] as const;
  for (const [at, [copy, given, ...wanted]] of steps.entries()) {
    const { allowed, remaining } = await copy.hit("ada", given);
    assert.deepEqual([allowed, remaining, ...(await stored())], wanted, `step ${at}`);
  }
});

test("copies that race with mixed costs never pass the limit, and store what they allowed", async () => {
  await using agent = await startTestAgent();
  const { limiter, stored } = copiesAt(agent);
  const copies = [1, 2, 3, 4].map(() => limiter({ limit: 30 }));
  const charges = Array.from({ length: 60 }, async (_, at) => {
    const cost = 1 + (at % 7);
    return (await copies[at % 4]!.hit("ada", { cost })).allowed ? cost : 0;
  });
  const sum = (await Promise.all(charges)).reduce((all, each) => all + each);
  assert.ok(sum > 30 - 7 && sum <= 30, `${sum}`);
  assert.deepEqual(await stored(), [`${sum}`]);
});

test("a refund that comes after the counter's end leaves nothing behind", async () => {
  const { counters, state, limiter } = fakeStore();
  await hits(limiter(), 5);
  state.beforeTxn = () => counters.clear();
  assert.equal((await limiter().hit("ada", { cost: 3 })).allowed, false);
  assert.deepEqual([counters.size, state.calls], [0, 7]);
});

test("peek sees the hits of other copies, and writes nothing", async () => {
  await using agent = await startTestAgent();
  const { limiter, stored } = copiesAt(agent);
  const own = limiter();
  assert.deepEqual(await own.peek("ada"), { allowed: true, remaining: 5, resetMs: 600_000, local: false });
  assert.deepEqual(await stored(), []);
  await hits(limiter(), 4);
  const seen: unknown[] = [];
  for (const given of [{}, { cost: 2 }, { cost: 2, limit: 6 }]) {
    const { allowed, remaining } = await own.peek("ada", given);
    seen.push(`${allowed} ${remaining}`);
  }
  assert.deepEqual(seen, ["true 1", "false 1", "true 2"]);
  assert.deepEqual(await stored(), ["4"]);
});

test("a reset holds at once in its own copy, and after ten seconds in another", async () => {
  await using agent = await startTestAgent();
  const { clock, limiter } = copiesAt(agent);
  const own = limiter();
  const other = limiter();
  for (const name of ["ada", "bob", "eve"]) for (const copy of [own, other]) await hits(copy, 6, name);
  assert.deepEqual([await own.reset("ada"), await own.reset("eve"), await own.reset("nobody")], [true, true, true]);
  assert.equal((await own.hit("ada")).remaining, 4);
  assert.equal((await other.hit("ada")).allowed, false);
  await clock.advance(10_000);
  assert.deepEqual(await other.peek("eve"), { allowed: true, remaining: 5, resetMs: 600_000, local: false });
  assert.deepEqual([allowedOf(await hits(other, 9)), allowedOf(await hits(other, 9, "bob"))], [4, 0]);
});

test("128 blocked names share one read in ten seconds, however their hits are spread", async () => {
  await using agent = await startTestAgent();
  const { clock, sent, limiter } = copiesAt(agent);
  const own = limiter({ limit: 1 });
  const names = Array.from({ length: 256 }, (_, at) => `name ${at}`);
  await Promise.all(names.map((name) => own.hit(name)));
  const { index } = await agent.client.kv.list("");
  sent.count = 0;
  for (let second = 1; second <= 60; second++) {
    clock.freeze(1_000);
    // Half of the names come each second, and the others twice a minute.
    const due = names.filter((_, at) => at % 2 === 0 || at % 30 === second % 30);
    assert.equal(allowedOf(await Promise.all(due.map((name) => own.hit(name)))), 0);
  }
  assert.ok(sent.count >= 6 && sent.count <= 2 * 6, `${sent.count} requests`);
  assert.equal((await agent.client.kv.list("")).index, index);
});

test("while only reads work, a name that was counted alone stays blocked, and a reset says so", async () => {
  const { clock, state, limiter } = fakeStore();
  const own = limiter();
  await own.hit("bob");
  state.failure = () => Promise.reject(Object.assign(new Error("no room"), { status: 503 }));
  const passed = async (name: string) => allowedOf(await hits(own, 9, name));
  assert.deepEqual([await passed("ada"), await passed("bob")], [5, 4]);
  for (let round = 0; round < 3; round++) {
    await clock.advance(11_000);
    assert.deepEqual([await passed("ada"), await passed("bob")], [0, 0]);
  }
  assert.equal(await own.reset("ada"), false);
  assert.equal(await passed("ada"), 5);

  state.failure = undefined;
  await limiter().reset("bob");
  await clock.advance(11_000);
  assert.equal((await own.hit("bob")).remaining, 4);
});

test("after the settings change under one prefix, a block ends when the answer said", async () => {
  const cases = [
    { before: [5, 3_600_000], after: [5, 60_000], wanted: [false, 0, 60_000] },
    { before: [9, 3_600_000], after: [2, 60_000], wanted: [false, 0, 60_000] },
    { before: [5, 3_600_000], after: [6, 60_000], wanted: [true, 0, 60_000] },
    { before: [5, 60_000], after: [5, 3_600_000], wanted: [false, 0, 55_000] },
    { before: [5, 60_000], after: [6, 60_000], wanted: [true, 0, 55_000] },
  ];
  for (const skewMs of [0, 600_000])
    for (const { before, after, wanted } of cases) {
      const { clock, limiter } = fakeStore(skewMs);
      // Several copies overshoot the old limit.
      await Promise.all([1, 2, 3].map(() => hits(limiter(...before), 9)));
      await clock.advance(5_000);
      const own = limiter(...after);
      await own.hit("bob");
      const { allowed, remaining, resetMs } = await own.hit("ada");
      assert.deepEqual([allowed, remaining, resetMs], wanted, `${before} to ${after}`);
      await clock.advance(resetMs - 1);
      assert.equal((await own.hit("ada")).allowed, false);
      await clock.advance(1);
      assert.equal((await limiter(...after).hit("ada")).remaining, after[0]! - 1);
    }
});

test("a stored counter that would outlast a window ends after one, also if it had no TTL", async () => {
  await using agent = await startTestAgent();
  const { limiter } = copiesAt(agent);
  const entry = async () => (await agent.client.kv.list("limits/")).value[0]!;
  const endsSoon = async () => Date.parse((await entry()).ExpiresAt!) <= Date.now() + 600_000;
  await hits(limiter({ windowMs: 86_400_000 }), 5);
  assert.equal(await endsSoon(), false);
  assert.equal((await limiter().hit("ada")).allowed, false);
  assert.equal(await endsSoon(), true);
  await agent.client.kv.put((await entry()).Key, "5");
  assert.deepEqual([(await limiter().peek("ada")).allowed, await endsSoon()], [false, true]);
});
