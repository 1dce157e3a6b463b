// The client stays while its cluster answers, and moves after two minutes without its answer. On a virtual clock.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createClient, text } from "../../../src/client/index.ts";
import { createClient as createRoutingClient } from "../../../src/client/routing/index.ts";
import { FakeCluster, type Fate, FATES } from "./fake-cluster.ts";

/** A client that has pinned the cluster "one". */
async function pinned(addresses: string[], { inMemory = [] as string[], create = createClient } = {}) {
  const cluster = Object.assign(new FakeCluster(), { inMemory });
  const client = cluster.client({ addresses }, create);
  const put = () => cluster.run(client.kv.put("k", "v"));
  await put();
  return {
    cluster,
    client,
    put,
    wait: (ms: number) => cluster.run(cluster.clock.sleep(ms)),
    /** The clusters that its requests have named. */
    pins: () => [...new Set(cluster.requests.map(({ url }) => url.searchParams.get("proconsul-cluster")))].join(" "),
    /** Makes every address a balancer, which sends a request astray if `isAstray` says so. */
    balance(isAstray: () => boolean, astray: Fate = FATES.well): void {
      for (const host of addresses)
        cluster.fates[host] = (serve) => {
          cluster.ids[host] = isAstray() ? "stray" : "one";
          return cluster.ids[host] === "one" ? serve() : astray(serve, cluster);
        };
    },
  };
}

for (const addresses of [["a"], ["a", "b"]])
  for (const [backend, fate] of [
    ["another cluster's", FATES.well],
    ["fenced", FATES.fenced],
  ] as const)
    test(`no call fails or waits behind ${addresses.length} balancers with a backend that is ${backend}`, async () => {
      const { cluster, client, pins, balance } = await pinned(addresses);
      let count = 0;
      balance(() => ++count % 3 === 0, fate);
      // Far more refusals than the budget has repeats.
      for (let at = 0; at < 1500; at++) await client.kv.put("k", "v");
      for (let at = 0; at < 3; at++) await client.agent.deregisterService("web");
      assert.deepEqual([cluster.writes.length, cluster.clock.now(), pins()], [1504, 0, " one"]);
    });

test("a call waits while a balancer has only the stray backend, as during an election", async () => {
  const { cluster, put, pins, balance } = await pinned(["a"]);
  balance(() => cluster.clock.now() < 10_000);
  await put();
  assert.equal(pins(), " one");
});

test("two balancers that both lead astray for a while are no rebuild, once that backend is known", async () => {
  const { cluster, put, pins, balance } = await pinned(["a", "b"]);
  let count = 0;
  balance(() => ++count <= 2);
  await put();
  balance(() => cluster.clock.now() < 10_000);
  await put();
  assert.equal(pins(), " one");
});

test("time without calls does not count, and one refusal after an old failure moves nothing", async () => {
  const { cluster, put, wait, pins, balance } = await pinned(["a"]);
  await wait(600_000);
  balance(() => cluster.clock.now() < 605_000);
  await put();
  cluster.fates["a"] = FATES.refused;
  await assert.rejects(put());
  await wait(600_000);
  let count = 0;
  balance(() => ++count === 1);
  await put();
  assert.equal(pins(), " one");
});

test("one address that has become another cluster is followed after two minutes, and not before", async () => {
  const { cluster, put } = await pinned(["a"]);
  cluster.ids["a"] = "two";
  await assert.rejects(put(), { status: 421, mayHaveHappened: false, message: /belongs to another cluster/ });
  while (cluster.writes.length === 1) await put().catch(() => cluster.run(cluster.clock.sleep(100)));
  assert.ok(cluster.clock.now() >= 120_000 && cluster.clock.now() < 123_000, `${cluster.clock.now()}`);
});

test("an answer begins the two minutes again, even one that reports no leader", async () => {
  const { cluster, put, wait, pins } = await pinned(["a"]);
  const headers = { "X-Proconsul-Cluster": "one", "X-Proconsul-Error": "no-leader" };
  for (let round = 0; round < 3; round++) {
    Object.assign(cluster, { ids: { a: "two" }, fates: {} });
    await assert.rejects(put(), { status: 421 });
    await wait(60_000);
    cluster.fates["a"] = () => new Response("No cluster leader", { status: 500, headers });
    await assert.rejects(put(), { status: 500 });
  }
  assert.equal(pins(), " one");
});

test("a rebuild of one of several addresses is followed after two minutes of silence from the others", async () => {
  const { cluster, put, wait } = await pinned(["a", "b", "c"]);
  Object.assign(cluster, { ids: { b: "two" }, fates: { a: FATES.refused, c: FATES.refused } });
  await assert.rejects(put(), { status: 421 });
  await wait(120_000);
  await put();
});

test("a fenced server is never followed, whatever it said before", async () => {
  const { cluster, put, wait, pins } = await pinned(["a"]);
  cluster.ids["a"] = "stray";
  await assert.rejects(put(), { status: 421 });
  cluster.fates["a"] = FATES.fenced;
  await wait(600_000);
  await assert.rejects(put(), { status: 500, mayHaveHappened: false });
  assert.equal(pins(), " one");
});

test("a restarted -dev agent is followed at once, but a -dev agent takes no other cluster's app", async () => {
  const dev = await pinned(["a"], { inMemory: ["one"] });
  dev.cluster.ids["a"] = "two";
  await dev.put();
  assert.equal(dev.cluster.clock.now(), 0);
  const other = await pinned(["a"], { inMemory: ["two"] });
  other.cluster.ids["a"] = "two";
  await assert.rejects(other.put(), { status: 421 });
});

for (const create of [createClient, createRoutingClient as typeof createClient])
  test(`a watch of the ${create === createClient ? "plain" : "routing"} client gets past a stray backend`, async () => {
    const { cluster, client, wait, pins, balance } = await pinned(["a"], { create });
    let count = 0;
    balance(() => ++count % 4 !== 0);
    const errors: unknown[] = [];
    const flag = client.kv.follow("k", text, { background: true, onError: (error) => errors.push(error) });
    await cluster.run(flag.ready());
    await wait(1_000);
    assert.ok(cluster.requests.some(({ url }) => url.pathname.startsWith("/v1/watch")));
    assert.deepEqual([errors, pins()], [[], " one"]);
    await cluster.run(client.close());
  });
