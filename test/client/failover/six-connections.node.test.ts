// One request of a Worker may wait for only six replies. Further calls, such as second attempts, wait behind them.
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import type { Account } from "../../system/cloudflare-limits/account.ts";
import { Connections } from "../../system/cloudflare-limits/connections.ts";
import { atTheEdge, FakeCluster, type Fate, FATES } from "./fake-cluster.ts";

function inRequest(t: TestContext, fates: Record<string, Fate>, addresses = ["a", "b", "c"]) {
  atTheEdge(t);
  const cluster = Object.assign(new FakeCluster(), { fates });
  const connections = new Connections({ limits: { subrequests: 50 }, usage: { subrequests: 0 } } as Account);
  const fetch = (url: string, init: RequestInit) => {
    const signal = init.signal!;
    const send = () =>
      new Promise<Response>((resolve, reject) => {
        signal.addEventListener("abort", () => reject(signal.reason));
        cluster.fetch(url, init).then(resolve, reject);
      });
    return connections.use(send, signal);
  };
  const { kv } = cluster.client({ addresses, fetch });
  const atOnce = (length: number, method: "get" | "put") => {
    const calls = Array.from({ length }, (_, at) => (method === "get" ? kv.get(`${at}`) : kv.put(`${at}`, "v")));
    return cluster.run(Promise.all<unknown>(calls));
  };
  return { cluster, kv, atOnce, clock: cluster.clock };
}

for (const count of [3, 5, 6, 7, 20])
  for (const method of ["get", "put"] as const)
    test(`${count} calls of ${method} get past a silent server in about a second`, async (t) => {
      const { cluster, atOnce, clock } = inRequest(t, { a: FATES.doneThenSilent });
      await atOnce(count, method);
      assert.ok(clock.now() < 1_100, `${clock.now()} ms`);
      assert.equal(cluster.writes.length, method === "put" ? count : 0);
    });

test("so they do behind a balancer, beside a blocking query, and past two silent servers in two", async (t) => {
  const once: Fate = (serve, { clock }) => (clock.now() < 500 ? FATES.silent() : serve());
  const balanced = inRequest(t, { a: once }, ["a"]);
  await balanced.atOnce(6, "put");
  const holding = inRequest(t, { a: FATES.silent });
  const blocked = holding.kv.get("k", { index: 1 });
  await holding.atOnce(5, "put");
  assert.ok(balanced.clock.now() < 1_100 && holding.clock.now() < 1_100);
  await holding.cluster.run(blocked);
  for (const count of [3, 6]) {
    const { atOnce, clock } = inRequest(t, { a: FATES.silent, b: FATES.silent });
    await atOnce(count, "put");
    assert.ok(clock.now() < 2_100, `${clock.now()} ms`);
  }
});

test("a slow link costs one call nothing, and six calls two seconds", async (t) => {
  for (const [count, mostMs] of [
    [1, 6_000],
    [6, 8_010],
  ] as const) {
    const { cluster, atOnce, clock } = inRequest(t, { a: FATES.slow, b: FATES.slow, c: FATES.slow });
    await atOnce(count, "put");
    assert.ok(clock.now() <= mostMs, `${clock.now()} ms`);
    assert.equal(cluster.writes.length, count);
  }
});

test("a write whose attempt has made room stays in doubt", async (t) => {
  const { cluster, kv } = inRequest(t, { a: FATES.doneThenSilent, b: FATES.denied, c: FATES.denied });
  const puts = Array.from({ length: 6 }, (_, at) => assert.rejects(kv.put(`${at}`, "v"), { mayHaveHappened: true }));
  await cluster.run(Promise.all(puts));
});

test("a slow Consul gets the time to refuse the keys", async (t) => {
  const slow: Fate = (serve, { clock }) => clock.sleep(1_500).then(() => serve(true));
  const { cluster, atOnce } = inRequest(t, { a: slow }, ["a"]);
  await atOnce(1, "get");
  await atOnce(6, "put");
  assert.equal(cluster.writes.length, 6);
});
