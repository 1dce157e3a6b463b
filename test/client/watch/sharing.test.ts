// Watches share connections, with and without streams.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createClient as createAdminClient } from "../../../src/client/admin.ts";
import { createClient, type KvReplica, text } from "../../../src/client/index.ts";
import { eventually } from "../../support/eventually.ts";
import { never, FakeAgent } from "../fake-agent.ts";
import { FakeClock, whilst } from "../fake-clock.ts";
import { asConsul, names, world } from "./world.ts";

const allHave = (replicas: KvReplica<string | null>[], expected: string | null) => () =>
  replicas.map((each) => each.lookup()).every(({ value, stale }) => value === expected && !stale);

test("1,000 followed keys with long names need at most 8 connections, and see each change at once", async (t) => {
  const w = await world(t);
  const keys = names(1_000, `flags/${"x".repeat(120)}/`);
  const replicas = keys.map(w.follow);
  await w.until(allHave(replicas, null));
  await w.put(keys, "on");
  await w.until(allHave(replicas, "on"));
  assert.ok(w.requests.length <= 8, `${w.requests.length} requests`);
  await w.pass(50_000);
  assert.ok(replicas.every((each) => each.lookup().ageMs < 30_000));
  await w.client.close();
  await w.until(() => w.open.size + w.clock.sleeps.size === 0);
});

test("keys that are followed one by one end up on few streams, and are not named again for each new key", async (t) => {
  const w = await world(t);
  for (const key of names(300)) await w.whilst(w.follow(key).ready());
  const named = w.requests.reduce((sum, url) => sum + url.searchParams.getAll("of").length, 0);
  assert.ok(w.peak <= 5 && named < 300 * 16, `${w.peak} connections, ${named} names`);
  await w.put(names(300), "on");
  await w.until(allHave(names(300).map(w.follow), "on"));
});

test("a stream is halved until a proxy takes its URL", async (t) => {
  const w = await world(t);
  w.intercept = ({ href }) => (href.length > 1_000 ? new Response("<html>", { status: 414 }) : undefined);
  await w.until(allHave(names(200).map(w.follow), null));
  assert.deepEqual(
    [w.open.size, w.requests.every(({ pathname }) => pathname === "/v1/watch")],
    [Math.ceil(200 / 32), true],
  );
});

test("a passing refusal does not stop later watches from sharing", async (t) => {
  const w = await world(t);
  w.intercept = () => (w.requests.length === 1 ? new Response("<html>", { status: 401 }) : undefined);
  await w.until(allHave(names(2).map(w.follow), null));
  await w.until(allHave(names(100).map(w.follow), null));
  assert.equal(w.open.size, 1);
});

test("equal watches, a key that ends in a slash and a bad filter do not disturb the others", async (t) => {
  const w = await world(t);
  const keys = ["a/", "a/b c+%&?#é"];
  await w.put(keys[1]!, "old");
  const bad = w.client.discover("web", { filter: "Nonsense ==" });
  const replicas = [...keys.map(w.follow), w.client.kv.follow(keys[1]!, text, { timeoutMs: 1 })];
  await w.until(() => allHave(replicas.slice(1), "old")() && allHave([replicas[0]!], null)() && bad.lookup().error);
  await w.put(keys, "new");
  await w.until(allHave(replicas, "new"));
});

test("watches of typed keys share a stream, and end when the client closes", async (t) => {
  const w = await world(t);
  const watches = names(110).map((key) => w.client.kv.entry(key, text).watch());
  await w.whilst(Promise.all(watches.map((each) => each.next())));
  const next = watches.map((each) => each.next());
  await w.put("flags/7", "on");
  assert.deepEqual([(await w.whilst(next[7]!)).value?.value, w.peak], ["on", 1]);
  await w.client.close();
  assert.equal((await Promise.all(next)).filter(({ done }) => done).length, 109);
});

test("without streams, 110 keys hold 25 connections, are quiet, and still see a change at once", async (t) => {
  const w = await world(t);
  w.intercept = asConsul;
  const replicas = names(110).map(w.follow);
  await w.until(allHave(replicas, null));
  await w.pass(3_000);
  const { length } = w.requests;
  await w.pass(20_000);
  assert.deepEqual([w.open.size, w.requests.length], [25, length]);
  for (const value of ["on", "off"]) {
    await w.put("flags/109", value);
    await w.until(allHave(replicas.slice(109), value));
    await w.pass(2_000);
  }
  assert.ok(w.peak <= 31, `${w.peak} connections`);
  await w.client.close();
  await w.until(() => w.open.size + w.clock.sleeps.size === 0);
});

test("without streams, further keys that are in no folder see a change within seconds", async (t) => {
  const w = await world(t);
  w.intercept = asConsul;
  const replicas = names(40, "flag").map(w.follow);
  await w.pass(1_000);
  await w.put(names(40, "flag"), "on");
  await w.until(allHave(replicas, "on"), 6_000);
});

test("all clients of a process share one limit on connections", async (t) => {
  const agent = new FakeAgent((asked) => {
    if (asked.url.searchParams.has("index")) return never(asked);
    return asConsul(asked.url) ?? { body: [], headers: { "X-Consul-Index": "1" } };
  });
  const held = () => agent.asked.filter(({ line, signal }) => line.includes("index=") && !signal?.aborted).length;
  for (let reload = 0; reload < 10; reload++) {
    const client = createClient({ address: "reloaded.example", fetch: agent.fetch });
    t.after(() => client.close());
    for (const key of names(20, `app${reload}/`)) void client.kv.follow(key, text).changes().next();
  }
  await eventually("the keys have been read again", () => agent.asked.length > 400 && held() >= 32);
  assert.equal(held(), 32);
});

for (const intercept of [undefined, asConsul])
  test(`${intercept ? "without" : "with"} streams, keys are read soon after requests were lost for 12 s`, async (t) => {
    const w = await world(t);
    w.isLosing = true;
    const replicas = names(20).map(w.follow);
    await w.pass(12_000);
    Object.assign(w, { isLosing: false, intercept });
    await w.until(allHave(replicas, null), 5_000);
    await w.until(() => w.open.size === (intercept ? 20 : 1), 3_000);
  });

test("watches poll if a proxy passes on only a part of their stream", async (t) => {
  const w = await world(t);
  const part = new TextEncoder().encode('data: {"Event":"state","Of":"kv/flags/0","Part":0}\n\n');
  const headers = { "Content-Type": "text/event-stream" };
  w.intercept = (url) =>
    asConsul(url) && new Response(new ReadableStream({ start: (body) => body.enqueue(part) }), { headers });
  const replicas = names(3).map(w.follow);
  await w.put(names(3), "on");
  await w.until(allHave(replicas, "on"), 4_500);
});

test("keys without a connection of their own are stale as soon as the agent is lost", async (t) => {
  const w = await world(t);
  w.intercept = asConsul;
  const replicas = names(40).map(w.follow);
  await w.pass(3_000);
  w.isLosing = true;
  for (const link of w.open) link.cut();
  await w.until(() => replicas.every((each) => each.lookup().stale));
  w.isLosing = false;
  await w.until(allHave(replicas, null), 12_000);
});

test("a blocking query that a restore ends with its old answer is followed by a plain read", async () => {
  const clock = new FakeClock();
  const agent = new FakeAgent(async ({ url, signal }) => {
    const [index, value] = clock.now() < 5_000 ? ["90", "old"] : ["7", "restored"];
    if (url.searchParams.has("index")) await clock.sleep(value === "old" ? 5_000 : 60_000, signal!);
    return asConsul(url) ?? { body: [{ Key: "a", Value: btoa(value) }], headers: { "X-Consul-Index": index } };
  });
  await using client = createClient({ fetch: agent.fetch, clock });
  const changes = client.kv.follow("a", text).changes();
  await changes.next();
  const { value } = await whilst(clock, 500, changes.next());
  assert.deepEqual([value?.value, clock.now() < 30_000], ["restored", true]);
});

test("a stream, a held lock and a waiting lock outlast their token", async (t) => {
  const acl = { enabled: true, default_policy: "deny", tokens: { initial_management: "root", agent: "root" } };
  const w = await world(t, { settings: { acl } });
  const root = createAdminClient({ ...w.options, token: "root" });
  const issue = () => w.whilst(root.acl.token.create({ Policies: [{ Name: "global-management" }] }));
  let token = await issue();
  await using client = createClient({ ...w.options, token: async () => token.SecretID });
  const replicas = names(30).map((key) => client.kv.follow(key, text));
  const held = await w.whilst(client.lock("lock"), 5_000);
  const waiting = client.lock("lock");
  for (const value of ["a", "b"]) {
    await w.pass(1_000);
    const old = token;
    token = await issue();
    await w.whilst(root.acl.token.delete(old.AccessorID));
    await w.whilst(root.kv.put("flags/0", value));
    await w.until(allHave(replicas.slice(0, 1), value));
  }
  assert.deepEqual(
    [held.lost.aborted, w.requests.some(({ pathname }) => pathname === "/v1/kv/flags/1")],
    [false, false],
  );
  await w.whilst(held.release());
  await w.whilst((await w.whilst(waiting)).release());
});

test("watches that poll return to a stream when the agent offers one", async (t) => {
  const w = await world(t);
  w.intercept = asConsul;
  const isCurrent = allHave(names(5).map(w.follow), null);
  await w.until(() => w.open.size === 5, 1_000);
  w.intercept = undefined;
  await w.until(() => isCurrent() && w.open.size === 1, 65_000);
});

test("after random follows, closes, writes and faults, each replica has its key's value", async (t) => {
  const w = await world(t);
  const pick = <T>(all: T[]): T => all[Math.floor(w.clock.random() * all.length)]!;
  const replicas = new Map<KvReplica<string | null>, string>();
  const written = new Map<string, string>();
  const some = () => names(60).filter(() => w.clock.random() < 0.2);
  const failing = (status: number) => () => new Response("no", { status });
  const steps: (() => unknown)[] = [
    () => some().map((key) => replicas.set(w.follow(key), key)),
    () => [...replicas.keys()].map((each) => w.clock.random() < 0.3 && replicas.delete(each) && each.close()),
    () => {
      const keys = some();
      const value = `${w.clock.random()}`;
      for (const key of keys) written.set(key, value);
      return w.put(keys, value);
    },
    () => pick([...w.open])?.cut(),
    () => w.pass(pick([1, 300, 5_000])),
    () => (w.intercept = pick([undefined, undefined, asConsul, failing(500), failing(403)])),
    () => pick([true, false, false]) && w.freeze(10_000),
  ];
  for (let round = 0; round < 8; round++) {
    for (let step = 0; step < 25; step++) await pick(steps)();
    w.intercept = undefined;
    const isRight = () =>
      [...replicas].map(([each, key]) => allHave([each], written.get(key) ?? null)()).every(Boolean);
    await w.until(isRight, 40_000);
  }
  assert.ok(replicas.size > 0 && w.peak <= 46, `${w.peak} connections`);
  await w.client.close();
  await w.until(() => w.open.size + w.clock.sleeps.size === 0);
});
