// The client inside a request handler, where the same calls are made for every request.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Client, ClientFetch, ClientOptions, Codec, WatchSource } from "../../src/client/index.ts";
import { createClient, json, text } from "../../src/client/index.ts";
import { FakeClock, settle, until } from "./fake-clock.ts";
import { FakeConsul } from "./fake-consul.ts";

function world(options: ClientOptions = {}): { clock: FakeClock; consul: FakeConsul; client: Client } {
  const clock = new FakeClock();
  const consul = new FakeConsul(clock);
  consul.instances = [
    { id: "a", address: "a" },
    { id: "b", address: "b" },
  ];
  consul.keys.set("flag", '{"on":true}');
  return { clock, consul, client: createClient({ fetch: consul.fetch, clock, ...options }) };
}
const onDemand = { background: false };
const flag = (value: unknown): boolean => {
  const { on } = value as { on: unknown };
  if (typeof on !== "boolean") throw new TypeError("not a flag");
  return on;
};
/** Waits until `count` queries are blocked. The client pauses 100 ms between queries. */
async function held({ clock, consul }: ReturnType<typeof world>, count: number): Promise<void> {
  for (let step = 0; consul.held !== count; step += 1) {
    assert.ok(step < 100, `${consul.held} queries are held, not ${count}`);
    await settle();
    await clock.advance(50);
  }
}

test("100,000 request handlers share one watch per query, and decode each answer once", async () => {
  const it = world();
  let decoded = 0;
  const counted: Codec<string> = { ...text, decode: (bytes) => `${(decoded += 1)}:${bytes.length}` };
  const handle = async (): Promise<unknown[]> => [
    (await it.client.kv.follow("flag", json()).ready()).value,
    (await it.client.kv.followTree("fl", counted).ready()).value.get("ag"),
    (await it.client.discover("web", { waitUntil() {} }).ready()).value.length,
  ];
  const [first] = await Promise.all([handle(), handle()]);
  await held(it, 3);
  for (let call = 0; call < 100_000 / 3; call += 1) await handle();
  assert.equal((await handle())[0], first[0]);
  assert.deepEqual(first, [{ on: true }, "1:11", 2]);
  assert.deepEqual([it.consul.requests, it.consul.held, decoded], [6, 3, 1]);
  await it.client.close();
  await settle();
  assert.deepEqual([it.consul.held, it.clock.sleeps.size], [0, 0]);
});

test("concurrent client lookups share one request, both initially and after a long idle period", async () => {
  const { clock, consul, client } = world();
  const burst = (): Promise<unknown[]> =>
    Promise.all(
      Array.from({ length: 50 }, async () => (await client.kv.follow("flag", json(flag), onDemand).ready()).value),
    );
  assert.deepEqual([new Set(await burst()), consul.requests], [new Set([true]), 1]);
  consul.keys.set("flag", '{"on":false}');
  await clock.advance(3_600_000);
  assert.deepEqual([new Set(await burst()), consul.requests], [new Set([false]), 2]);
});

test("one caller's abort does not fail other callers that share the request", async () => {
  const { consul, client } = world();
  consul.gone = "silent";
  const leaving = new AbortController();
  const first = client.kv.follow("flag", json(flag), onDemand).ready({ signal: leaving.signal });
  const second = client.kv.follow("flag", json(flag), onDemand).ready();
  await until(() => consul.requests === 1);
  await settle();
  consul.gone = null;
  leaving.abort(new Error("gone"));
  await assert.rejects(first, /gone/);
  assert.equal((await second).value, true);
});

test("lookups share a cache entry across codecs, but not across tokens", async () => {
  const { consul, client } = world();
  const read = async (codec: Codec<unknown>, token?: string): Promise<unknown> =>
    (await client.kv.follow("flag", codec, { ...onDemand, token }).ready()).value;
  assert.deepEqual([await read(json()), await read(text), await read(json(flag))], [{ on: true }, '{"on":true}', true]);
  assert.equal(consul.requests, 1);
  await read(text, "other");
  assert.equal(consul.agent.asked[1]?.headers.get("X-Consul-Token"), "other");
});

test("a followed key keeps its last good value even if each call passes a new codec object", async () => {
  const it = world();
  const handle = () => it.client.kv.follow("flag", json(flag)).lookup();
  handle();
  // Nobody looks at the second value.
  for (const value of ['{"on":false}', '{"on":"yes"}']) {
    await held(it, 1);
    it.consul.change(() => it.consul.keys.set("flag", value));
    await settle();
  }
  await held(it, 1);
  const { value, stale, error } = handle();
  assert.deepEqual([value, stale, String(error)], [false, true, "TypeError: not a flag"]);
  await it.client.close();
});

test("a shared watch runs until its last replica is closed", async () => {
  const it = world();
  const kept = it.client.kv.follow("flag", json(flag));
  const brief = it.client.kv.follow("flag", json(flag));
  const seen: unknown[] = [];
  const watching = (async () => {
    for await (const { value } of brief.changes()) seen.push(value);
  })();
  await held(it, 1);
  await Promise.all([brief.close(), brief.close(), watching]);
  it.consul.change(() => it.consul.keys.set("flag", '{"on":false}'));
  await until(() => kept.lookup().value === false);
  await held(it, 1);
  await kept.close();
  await settle();
  assert.deepEqual([seen, it.consul.held], [[true], 0]);
  assert.equal((await it.client.kv.follow("flag", json(flag)).ready()).value, false);
  await it.client.close();
});

test("the client caps its watches and replicas, and evicted replicas still work", async () => {
  let streams = 0;
  let reads = 0;
  let value = "old";
  const clock = new FakeClock();
  const fetch: ClientFetch = async (url) => {
    if (url.includes("/watch/")) return new Promise(() => (streams += 1));
    reads += 1;
    return Response.json([{ Key: "k", Value: btoa(value) }]);
  };
  // With a program's own source, each watch may take a connection.
  const watchSource: WatchSource = async function* (target, { signal }) {
    await target.stream?.("", signal!);
    yield* [];
  };
  const client = createClient({ fetch, clock, watchSource });
  const user = (id: number) => client.kv.follow(`user/${id}`, text);
  const replicas = Array.from({ length: 1_150 }, (_, id) => user(id));
  await Promise.all([user(150).ready(), user(151).ready(), user(150).ready()]);
  assert.deepEqual([streams, reads], [150, 2]);
  for (let id = 2_000; id < 3_023; id += 1) user(id);
  await user(150).ready();
  assert.equal(reads, 2);
  await user(151).ready();
  user(0);
  assert.deepEqual([streams, reads], [150, 3]);
  value = "new";
  await clock.advance(6_000);
  assert.equal((await replicas[151]?.ready())?.value, "new");
  await replicas[1]?.close();
  user(5_000);
  client.kv.follow("wanted", text, { background: true });
  await until(() => streams === 152);
  await client.close();
});

test("a replica without a watch refreshes on lookup, and idle time alone does not make it stale", async () => {
  const { clock, consul, client } = world();
  const replica = client.kv.follow("flag", json(flag), onDemand);
  await replica.ready();
  consul.keys.set("flag", '{"on":false}');
  await clock.advance(3_600_000);
  const { value, stale, ageMs } = replica.lookup();
  assert.deepEqual([value, stale, ageMs], [true, false, 3_600_000]);
  await until(() => replica.lookup().value === false);
  consul.lastContactMs = 120_000;
  await clock.advance(6_000);
  assert.equal((await replica.ready()).stale, true);
});

test("a replica whose refreshes are all cancelled becomes stale", async () => {
  const { clock, consul, client } = world();
  const replica = client.kv.follow("flag", json(flag), { ...onDemand, waitUntil() {} });
  await replica.ready();
  consul.gone = "silent";
  await clock.advance(100_000);
  assert.equal(replica.lookup().stale, false);
  // The runtime ends the request, and with it the timers.
  clock.dropSleepers();
  await clock.advance(6_000);
  assert.equal(replica.lookup().stale, true);
});

test("each lookup passes its background refresh to its own waitUntil callback", async () => {
  const { clock, client } = world();
  const calls: string[] = [];
  const pending: Promise<unknown>[] = [];
  for (const name of ["first", "second"]) {
    const waitUntil = (promise: Promise<unknown>): void => void (calls.push(name), pending.push(promise));
    client.kv.follow("flag", json(), { ...onDemand, waitUntil }).lookup();
    // With another timeout, it has a refresh of its own.
    client.discover("web", { ...onDemand, waitUntil, timeoutMs: 1000 }).pick();
    await Promise.all(pending);
    await clock.advance(6_000);
  }
  assert.deepEqual(calls, ["first", "first", "second", "second"]);
});

test("`discover` calls with different transports share their instance list and ejections", async () => {
  const { consul, client } = world();
  const binding = {
    reply: "binding",
    async fetch(url: string): Promise<Response> {
      return new Response(this.reply, { status: url.includes("//a:") ? 503 : 200 });
    },
    toJSON: (): never => assert.fail("a binding cannot be serialized"),
  };
  const web = (fetch: ClientFetch | typeof binding) => client.discover("web", { ...onDemand, fetch });
  for (let call = 0; call < 10; call += 1) assert.equal(await (await web(binding).fetch("/")).text(), "binding");
  const other = web(async () => new Response("function"));
  assert.equal(await (await other.fetch("/")).text(), "function");
  assert.equal(web(binding), web(binding));
  assert.deepEqual([other.ejected, consul.requests], [["node-a/a"], 1]);
});

test("the client drops closed registrations, and `followTree` accepts extra slashes in a prefix", async () => {
  const { consul, client } = world();
  const registration = await client.register({ Name: "web" }, onDemand);
  await registration.close();
  registration.close = () => assert.fail("the client still holds it");
  consul.keys.set("tree/a", "x");
  const tree = await client.kv.followTree("//tree/", text, onDemand).ready();
  assert.deepEqual([...tree.value], [["a", "x"]]);
  await client.close();
});
