// What the queue does while the servers have no leader.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createClient, text } from "../../../src/client/index.ts";
import { isOutage } from "../../../src/client/outage.ts";
import { FakeClock, whilst } from "../fake-clock.ts";
import { names } from "../watch/world.ts";

const headers = { "X-Consul-Index": "1" };
const noLeader = () =>
  new Response("No cluster leader", { status: 500, headers: { ...headers, "X-Proconsul-Error": "no-leader" } });

/** An agent that refuses after 7 s the requests whose URLs match, and answers all others after 10 ms. */
function outage({ held = /^(?!.*(stale|cached|agent\/|status\/|datacenters))/, refusal = noLeader, ...more } = {}) {
  const clock = new FakeClock();
  const sent: string[] = [];
  const fetch = async (url: string, { method, signal }: RequestInit) => {
    const path = new URL(url).pathname.slice("/v1/".length);
    sent.push(path);
    await clock.sleep(held.test(url) ? 7_000 : 10, signal!);
    signal!.throwIfAborted();
    if (held.test(url)) return refusal();
    return Response.json(method === "GET" ? [{ Key: "flag", Value: btoa("on") }] : true, { headers });
  };
  const client = createClient({ clock, fetch, ...more });
  const writes = (count: number) => Promise.all(names(count).map((key) => client.kv.put(key, "").catch((e) => e)));
  return { clock, sent, client, writes };
}

test("writes that wait their turn fail with the first that finds no leader, and say that they were not sent", async () => {
  const it = outage();
  const errors = await whilst(it.clock, 1_000, it.writes(100));
  assert.deepEqual([it.clock.now(), it.sent.length, it.clock.sleeps.size], [7_000, 16, 0]);
  for (const [at, error] of errors.entries()) {
    const { status, body, code, message } = error;
    assert.deepEqual([status, body, code, isOutage(error)], [500, "No cluster leader", "no-leader", true]);
    assert.equal(message.endsWith("so it was not sent"), at >= 16);
  }
});

test("behind a load balancer, one agent without a leader fails only the writes that it gets", async () => {
  const it = outage({ held: /[05]$/ });
  const results = await whilst(it.clock, 1_000, it.writes(300));
  assert.deepEqual([it.sent.length, results.filter((result) => result === true).length], [300, 240]);
});

test("a primary datacenter without a leader fails no write that stays in this one", async () => {
  const it = outage({ held: /config/, concurrency: 1 });
  const entry = it.client.transport.ask({ method: "PUT", path: "config", body: "{}" }).catch(({ body }) => body);
  const results = await whilst(it.clock, 1_000, Promise.all([entry, it.writes(2)]));
  assert.deepEqual(results, ["No cluster leader", [true, true]]);
});

test("other slow failures do not prolong the wait of the calls behind them", async () => {
  const it = outage({ refusal: () => new Response("upstream timed out", { status: 504 }) });
  const errors = await whilst(it.clock, 1_000, it.writes(100));
  assert.deepEqual([it.clock.now(), it.sent.length], [21_000, 48]);
  assert.match(errors.at(-1).message, /no answer within 20000 ms \(silenceMs\) to earlier calls, so it was not sent$/);
});

test("calls that need no leader pass the writes that wait for one", async () => {
  const it = outage();
  const { kv, agent, status, catalog } = it.client;
  void it.writes(100);
  const calls = () => [
    kv.get("flag", { consistency: "stale" }),
    kv.get("flag", { cached: true }),
    agent.deregisterService("web"),
    status.peers(),
    catalog.datacenters(),
  ];
  await whilst(it.clock, 10, Promise.all(calls()));
  assert.equal(it.clock.now(), 1_010);
  await whilst(it.clock, 10, Promise.all(calls()));
  assert.equal(it.clock.now(), 1_020);
});

test("stale reads pass cached ones that miss, and the agent's own routes pass both", async () => {
  for (const [held, call] of [
    [/cached/, ({ kv }) => kv.get("flag", { consistency: "stale" })],
    [/cached|stale/, ({ agent }) => agent.deregisterService("web")],
  ] as const) {
    const it = outage({ held });
    for (const key of names(40))
      for (const options of [{ cached: true }, { consistency: "stale" }] as const)
        it.client.kv.get(key, options).catch(String);
    await whilst(it.clock, 100, call(it.client));
    assert.ok(it.clock.now() <= 2_500, `${it.clock.now()}`);
  }
});

test("a replica's first read passes attempts at locks", async () => {
  const it = outage();
  const stop = new AbortController();
  const locks = names(40).map((key) => it.client.lock(key, { signal: stop.signal, onError() {} }));
  const replica = it.client.kv.follow("flag", text, { background: false });
  await whilst(it.clock, 100, replica.ready());
  assert.ok(it.clock.now() <= 1_200, `${it.clock.now()}`);
  stop.abort();
  await whilst(it.clock, 1_000, Promise.all(locks));
});

test("with a concurrency of 1, writes keep their order whatever becomes of reads", async () => {
  const it = outage({ held: /never/, concurrency: 1 });
  const stop = new AbortController();
  const first = it.client.kv.put("first", "");
  const read = it.client.kv.get("read", { signal: stop.signal }).catch(String);
  const rest = [it.writes(3), it.client.agent.deregisterService("web"), it.client.kv.get("last")];
  stop.abort();
  await whilst(it.clock, 10, Promise.all([first, read, ...rest]));
  assert.deepEqual(it.sent, ["kv/first", ...names(3, "kv/flags/"), "agent/service/deregister/web", "kv/last"]);
});

test("a call with a signal waits five minutes for a frozen agent, unless it sets silenceMs", async () => {
  const { signal } = new AbortController();
  for (const [silenceMs, expected] of [
    [undefined, 300_000],
    [20_000, 20_000],
  ]) {
    const clock = new FakeClock();
    const { kv } = createClient({ clock, fetch: () => new Promise(() => {}), silenceMs });
    await assert.rejects(whilst(clock, 20_000, kv.get("flag", { signal })), /no answer within/);
    assert.equal(clock.now(), expected);
  }
});

for (const options of [{ consistency: "stale" }, { cached: true }] as const)
  test(`a read with ${JSON.stringify(options)} passes writing transactions that have the same option`, async () => {
    const it = outage({ held: /txn/ });
    for (const Key of names(16))
      it.client.txn([{ KV: { Verb: "get", Key } }, { KV: { Verb: "set", Key, Value: "" } }], options).catch(() => {});
    assert.equal((await whilst(it.clock, 250, it.client.kv.get("flag", options))).value?.Key, "flag");
    assert.ok(it.clock.now() < 2_000);
  });
