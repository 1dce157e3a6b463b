// What docs/failover.md promises, on a virtual clock.
import assert from "node:assert/strict";
import { test } from "node:test";
import { checkConnection, connect } from "../../../runtimes/adapters/driver-client.ts";
import { createClient, text } from "../../../src/client/index.ts";
import { createClient as createRoutingClient } from "../../../src/client/routing/index.ts";
import { FakeCluster, type Fate, FATES } from "./fake-cluster.ts";

function setUp(fates: Record<string, Fate> = {}, options: Parameters<FakeCluster["client"]>[0] = {}) {
  const cluster = Object.assign(new FakeCluster(), { fates });
  const client = cluster.client(options);
  const put = (key = "k") => cluster.run(client.kv.put(key, "v"));
  return { cluster, client, clock: cluster.clock, put, get: () => cluster.run(client.kv.get("k")) };
}
const everywhere = (fate: Fate) => ({ a: fate, b: fate, c: fate });
const times = <T>(length: number, make: (at: number) => T) => Array.from({ length }, (_, at) => make(at));

test("bad addresses are refused, and good ones need no randomness yet", () => {
  for (const options of [{ address: ["a"] }, { addresses: [] }, { addresses: "a" }, { addresses: [undefined] }])
    assert.throws(() => createClient(options as never), /addresses/);
  assert.throws(() => createClient({ address: "a", addresses: ["b"] }), /only one/);
  createClient({ addresses: ["a", "b"], clock: { random: () => assert.fail() } });
});

test("processes start at different addresses, and stay there", async () => {
  const cluster = new FakeCluster();
  for (const random of [0, 0.4, 0.9]) {
    const { kv } = cluster.client({ clock: { random: () => random } });
    await kv.get("k");
    await kv.get("k");
  }
  assert.equal(cluster.asked(), "aabbcc");
});

for (const name of [
  "refused",
  "silent",
  "doneThenSilent",
  "doneThenReset",
  "doneThen502",
  "doneThenUnknown",
  "noLeader",
] as const)
  test(`a read and a write move on: ${name}`, async () => {
    for (const method of ["get", "put"] as const) {
      const { cluster, clock, ...calls } = setUp({ a: FATES[name] });
      await calls[method]();
      await calls.get();
      assert.equal(cluster.asked(), "abb");
      assert.equal(cluster.writes.length, method === "put" ? 1 : 0);
      assert.ok(clock.now() <= (/silent/i.test(name) ? 1_001 : 0));
      assert.equal(clock.sleeps.size, 0);
    }
  });

test("with `address`, a write is sent once and as it is, and its error tells the outcome", async () => {
  const outcomes = { refused: false, noLeader: false, denied: false, silent: true, doneThen502: true, reset: true };
  for (const [name, mayHaveHappened] of Object.entries(outcomes)) {
    const { cluster, put } = setUp({ a: FATES[name as "reset"] }, { addresses: undefined, address: "a" });
    await assert.rejects(put(), { mayHaveHappened });
    assert.equal(cluster.requests.map(({ url }) => url.href).join(), "http://a/v1/kv/k");
  }
});

test("a slow link works, since the first attempt runs on", async () => {
  const { cluster, clock, put } = setUp(everywhere(FATES.slow));
  await put();
  assert.equal(clock.now(), 6_000);
  assert.ok(cluster.requests.slice(1).every(({ signal }) => signal.aborted));
});

test("a call ends by its timeout in all", async () => {
  for (const fate of [FATES.silent, FATES.reset, FATES.refused]) {
    const { clock, put } = setUp(everywhere(fate));
    await assert.rejects(put(), { mayHaveHappened: fate !== FATES.refused });
    assert.ok(clock.now() > 18_000 && clock.now() <= 20_000);
    assert.equal(clock.sleeps.size, 0);
  }
});

test("an outage does not multiply the load, and an overload gets no repeat", async () => {
  for (const [fate, most] of [
    [FATES.noLeader, 1_400],
    [FATES.shed, 1_000],
  ] as const) {
    const { cluster, client } = setUp(everywhere(fate));
    await cluster.run(Promise.allSettled(times(1_000, () => client.kv.get("k"))));
    assert.ok(cluster.requests.length <= most, `${cluster.requests.length}`);
  }
});

test("a burst gets past a silent address with a key for each connection", async () => {
  const { cluster, client, clock } = setUp({ a: FATES.doneThenSilent });
  await cluster.run(Promise.all(times(500, (at) => client.kv.put(`${at}`, "v"))));
  assert.equal(cluster.writes.length, 500);
  assert.ok(cluster.slots.size <= 16 && clock.now() < 2_000);
});

test("with a concurrency of 1, writes keep their order", async () => {
  const { cluster, client } = setUp({ a: FATES.silent, b: FATES.reset }, { concurrency: 1 });
  await cluster.run(Promise.all(times(3, (at) => client.kv.put(`${at}`, "v"))));
  assert.deepEqual(cluster.writes, ["kv/0", "kv/1", "kv/2"]);
});

test("calls that give up early still make the client move", async () => {
  const { get } = setUp({ a: FATES.silent }, { silenceMs: 700 });
  for (let count = 0; count < 3; count++) await assert.rejects(get());
  await get();
});

test("an agent without keys gets plain writes, which move on only if they did nothing", async () => {
  const { cluster, put } = setUp(everywhere(FATES.old));
  await put("1");
  await put("2");
  assert.equal(cluster.asked(), "aaa");
  cluster.fates["a"] = FATES.refused;
  await put("3");
  cluster.fates["b"] = FATES.oldThenReset;
  await assert.rejects(put("4"), { mayHaveHappened: true });
  assert.deepEqual(cluster.writes, ["kv/1", "kv/2", "kv/3", "kv/4"]);
});

test("a plain write waits while Consul cannot connect to its leader", async () => {
  const body = "rpc error getting client: failed to get conn: rpc error: lead thread didn't get connection";
  const fate: Fate = (serve, { clock }) => (clock.now() < 5_000 ? new Response(body, { status: 500 }) : serve(true));
  const { cluster, put } = setUp(everywhere(fate));
  assert.ok(await put());
  assert.equal(cluster.writes.length, 1);
});

test("after an unknown attempt, only the store's answer counts", async () => {
  for (const b of [FATES.old, FATES.denied, FATES.shed, () => new Response("false")]) {
    const { cluster, put } = setUp({ a: FATES.doneThenReset, b });
    assert.equal(await put(), true);
    cluster.fates = { c: FATES.doneThenReset, a: b, b };
    await assert.rejects(put(), { mayHaveHappened: true });
    assert.equal(cluster.writes.length, 2);
  }
});

test("a wrong clock costs one request", async () => {
  for (const skewMs of [3_600_000, -3_600_000]) {
    const { cluster, put } = setUp();
    cluster.skewMs = skewMs;
    await put();
    await put();
    assert.deepEqual([cluster.asked(), cluster.writes.length, cluster.slots.size], ["aaa", 2, 1]);
  }
});

test("renewals and transactions that only read are repeated without a key", async () => {
  const { cluster, client } = setUp({ a: FATES.reset });
  await cluster.run(client.session.renew("s"));
  cluster.fates = { b: FATES.reset };
  await cluster.run(client.txn([{ KV: { Verb: "get", Key: "k" } }]));
  assert.deepEqual([cluster.asked(), cluster.slots.size], ["abbc", 0]);
});

test("a stream is uploaded only once", async () => {
  const { cluster, client } = setUp({ a: FATES.noLeader });
  await assert.rejects(cluster.run(client.kv.put("k", new Blob(["v"]).stream())), { mayHaveHappened: false });
  assert.equal(cluster.asked(), "a");
});

test("calls about one agent go to the first address only", async () => {
  const { cluster, client, get } = setUp({ a: FATES.refused });
  await get();
  await assert.rejects(cluster.run(client.agent.deregisterService("web")));
  assert.equal(cluster.asked(), "aba");
});

test("it stays with its cluster until all addresses agree on another", async () => {
  const { cluster, get, put } = setUp();
  await get();
  cluster.ids = { a: "two", b: "two" };
  await put();
  assert.equal(cluster.asked(), "aabc");
  cluster.fates = { c: FATES.refused };
  await assert.rejects(put(), { mayHaveHappened: false });
  cluster.fates = {};
  cluster.ids["c"] = "two";
  await put();
  assert.equal(cluster.writes.length, 2);
});

test("a write in doubt does not go on to another cluster", async () => {
  const { cluster, get, put } = setUp({}, { addresses: ["a"] });
  cluster.inMemory = ["one"];
  await get();
  cluster.fates["a"] = (serve) => {
    serve();
    Object.assign(cluster, { fates: {}, ids: { a: "two" } }).slots.clear();
    return FATES.reset();
  };
  await assert.rejects(put(), { mayHaveHappened: true });
  assert.equal(cluster.writes.length, 1);
});

test("a call gets past a pool of dead connections, and closes them", async () => {
  const { cluster, client, clock, put } = setUp({}, { addresses: ["a"] });
  await cluster.run(Promise.all(times(16, () => client.kv.get("k"))));
  await cluster.run(clock.sleep(15_000));
  cluster.asked();
  cluster.fates["a"] = (serve) => (cluster.requests.length <= 16 ? FATES.silent() : serve());
  await put();
  assert.ok(clock.now() < 16_100);
  assert.ok(cluster.requests.slice(0, 16).every(({ signal }) => signal.aborted));
});

test("a blocking query follows other calls, with the rest of its wait", async () => {
  const { cluster, client, clock, get } = setUp({ a: FATES.silent });
  const blocked = client.kv.get("k", { index: 1, wait: "60s" });
  await cluster.run(clock.sleep(30_000));
  assert.equal(cluster.asked(), "a");
  await get();
  await cluster.run(blocked);
  assert.equal(cluster.requests.at(-1)!.url.searchParams.get("wait"), "29000ms");
});

test("a stream follows other calls, and resumes without a pause", async () => {
  for (const create of [createClient, createRoutingClient]) {
    const cluster = new FakeCluster();
    const client = cluster.client({}, create);
    const flag = client.kv.follow("k", text, { background: true });
    await cluster.run(flag.ready());
    await cluster.run(cluster.clock.sleep(1_000));
    cluster.fates["a"] = FATES.silent;
    await cluster.run(client.kv.get("other"));
    const { host, url } = cluster.requests.at(-1)!;
    assert.deepEqual([host, url.searchParams.get("since")], ["b", "1.x"]);
    await client.close();
  }
});

const late =
  (ms: number, fate: Fate): Fate =>
  (serve, cluster) =>
    cluster.clock.sleep(ms).then(() => fate(serve, cluster));

test("on a slow link, attempts that overlap do not hide a refusal", async () => {
  for (const addresses of [["a"], ["a", "b", "c"]])
    for (const ms of [1_500, 5_000]) {
      assert.ok(await setUp(everywhere(late(ms, FATES.old)), { addresses }).put());
      for (const fate of [FATES.denied, FATES.shed]) {
        const { put } = setUp(everywhere(late(ms, fate)), { addresses });
        await assert.rejects(put(), { status: fate().status, mayHaveHappened: false });
      }
    }
});

test("if all agents wait for a leader in vain, the error says so", async () => {
  const { cluster, client, get, put } = setUp(everywhere(late(7_000, FATES.noLeader)));
  await assert.rejects(get(), /No cluster leader/);
  await assert.rejects(put(), { status: 500, mayHaveHappened: false });
  await assert.rejects(cluster.run(client.transport.write("PUT", "config")), { status: 500, mayHaveHappened: false });
});

test("a page of another origin sends keys only to an agent that has named its cluster", async () => {
  const { cluster, put } = setUp();
  Object.assign(globalThis, { origin: "https://app.example.com" });
  try {
    await put();
    await put();
  } finally {
    Reflect.deleteProperty(globalThis, "origin");
  }
  assert.equal(cluster.requests.map(({ url }) => url.pathname).join(), "/v1/kv/k,/v1/once/kv/k");
});

test("the unstorage driver takes addresses", async () => {
  const cluster = new FakeCluster();
  await connect({ addresses: ["b"], fetch: cluster.fetch }).kv.get("k");
  assert.equal(cluster.asked(), "b");
  assert.throws(() => checkConnection({ client: cluster.client(), addresses: ["b"] }), /only one/);
});

test("a write in doubt with a wrong clock ends soon and names the clock, and the next one works", async () => {
  for (const skewMs of [120_000, -120_000])
    for (const a of [FATES.doneThenReset, FATES.doneThenSilent]) {
      const { cluster, clock, put } = setUp({ a });
      cluster.skewMs = skewMs;
      const message = skewMs > 0 ? /clock is 120 s behind/ : /clock is 120 s ahead/;
      await assert.rejects(put("1"), { message, mayHaveHappened: true });
      assert.equal(cluster.asked(), "ab");
      assert.ok(clock.now() < 6_100);
      cluster.fates["b"] = a;
      await put("2");
      assert.deepEqual(cluster.writes, ["kv/2"]);
    }
});

test("a wrong clock on a slow link fails no write", async () => {
  const { cluster, put } = setUp(everywhere(FATES.slow));
  cluster.skewMs = 120_000;
  assert.ok(await put());
});

test("a read's Date corrects the clock, unless it is cached or the store has accepted a write", async () => {
  for (const { skewMs = 0, dateMs = skewMs, age, hasWritten } of [
    { skewMs: 120_000 },
    { skewMs: -120_000 },
    { dateMs: -120_000, age: "120" },
    { dateMs: -120_000, hasWritten: true },
  ]) {
    const { cluster, clock, get, put } = setUp();
    cluster.skewMs = skewMs;
    if (hasWritten) await put();
    cluster.fates["a"] = (serve) => {
      const response = serve();
      response.headers.set("Date", new Date(clock.wall() + dateMs).toUTCString());
      if (age) response.headers.set("Age", age);
      return response;
    };
    await get();
    cluster.fates["a"] = FATES.doneThenReset;
    assert.ok(await put());
  }
});

test("more calls than the budget has repeats get away from a dead address", async () => {
  for (const a of [FATES.doneThenSilent, late(100, FATES.doneThenReset)]) {
    const { cluster, client, clock } = setUp({ a, b: late(10, FATES.well) }, { concurrency: Infinity });
    await cluster.run(Promise.all(times(400, (at) => client.kv.put(`${at}`, "v"))));
    assert.deepEqual([cluster.writes.length, cluster.requests.length], [400, 800]);
    assert.ok(clock.now() < 2_100);
  }
});

test("the budget bounds the repeats to a cluster that is slow everywhere", async () => {
  for (const ms of [1_300, 2_500]) {
    const { cluster, client, clock } = setUp(everywhere(late(ms, FATES.well)), { concurrency: 100 });
    await cluster.run(Promise.all(times(700, (at) => client.kv.put(`${at}`, "v"))));
    assert.equal(cluster.writes.length, 700);
    assert.ok(cluster.requests.length <= 700 * 1.2 + 16 + clock.now() / 500, `${cluster.requests.length}`);
  }
});

/** Calls come at this rate, whether or not earlier ones have ended. Returns how long each took, or its error. */
async function visit({ cluster, client, clock }: ReturnType<typeof setUp>, perSecond: number, seconds: number) {
  const call = async (at: number) => {
    await clock.sleep(Math.floor(at / (perSecond / 10)) * 100);
    const startMs = clock.now();
    const result = at % 2 ? client.kv.get("k") : client.kv.put(`${at}`, "v");
    return result.then(() => clock.now() - startMs, String);
  };
  return cluster.run(Promise.all(times(perSecond * seconds, call)));
}

test("no call fails while the leader is frozen for six seconds, however many wait", async () => {
  const held: Fate = (serve, { clock }) => clock.sleep(Math.max(5, 6_000 - clock.now())).then(() => serve());
  const behindBalancer: Fate = (serve, cluster) =>
    cluster.clock.now() < 7_000 && cluster.requests.length % 3 === 0 ? FATES.silent() : held(serve, cluster);
  for (const options of [{}, { addresses: ["b"] }]) {
    const fates = options.addresses ? { b: behindBalancer } : { a: FATES.silent, b: held, c: held };
    const world = setUp(fates, { ...options, concurrency: Infinity });
    const results = await visit(world, 100, 8);
    assert.deepEqual(results.filter((each) => !(Number(each) < 12_000)).slice(0, 3), []);
    assert.equal(world.cluster.writes.length, 400);
  }
});

test("300 calls that each lose one reply all succeed, behind one address", async () => {
  for (const lose of [FATES.doneThenReset, FATES.doneThenSilent]) {
    const a: Fate = (serve, cluster) => (cluster.requests.length <= 300 ? lose : late(10, FATES.well))(serve, cluster);
    const { cluster, client, clock } = setUp({ a }, { addresses: ["a"], concurrency: Infinity });
    await cluster.run(Promise.all(times(300, (at) => client.kv.put(`${at}`, "v"))));
    assert.deepEqual([cluster.writes.length, cluster.requests.length], [300, 600]);
    assert.ok(clock.now() < 4_000, `${clock.now()} ms`);
  }
});

test("a total outage adds a fifth to the load, and its calls do not pile up for ever", async () => {
  for (const fate of [FATES.silent, FATES.noLeader, FATES.doneThen502]) {
    const world = setUp(everywhere(fate), { concurrency: Infinity });
    const results = await visit(world, 20, 30);
    const { length } = world.cluster.requests;
    assert.ok(results.every((each) => typeof each === "string"));
    assert.ok(length <= 600 * 1.2 + 16 + world.clock.now() / 500, `${length} requests`);
    if (fate === FATES.noLeader) assert.ok(world.clock.now() < 35_000);
  }
});

test("an error names the address that failed", async () => {
  const { refused } = FATES;
  for (const b of [FATES.reset, FATES.silent])
    await assert.rejects(setUp({ a: refused, b, c: refused }).put(), /Put "http:\/\/b\/v1\/kv\/k"/);
  await assert.rejects(setUp(everywhere(() => new Response("<html>"))).get(), /Get "http:\/\/c\/v1\/kv\/k"/);
});

test("a process that has pinned a stray cluster is told the way out", async () => {
  const { cluster, get, put } = setUp();
  cluster.ids["a"] = "stray";
  await get();
  cluster.fates["a"] = FATES.refused;
  for (const call of [get, put, get, put])
    await assert.rejects(call(), { status: 421, message: /http:\/\/[bc] belongs .* restart the app .* remove it/ });
});
