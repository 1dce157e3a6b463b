// Replicas drop keys by their own clock. Only the client's clock moves here, so the agent never deletes one by itself.
import assert from "node:assert/strict";
import { test } from "node:test";
import { startTestAgent } from "../../../runtimes/testing/index.ts";
import { type ClientOptions, createClient, json, type Replica, text } from "../../../src/client/index.ts";
import { never } from "../fake-agent.ts";
import { FakeClock, settle, until, whilst } from "../fake-clock.ts";

const DAY_MS = 86_400_000;

/** `link` decides what becomes of new requests. */
async function world() {
  const agent = await startTestAgent();
  const fake = new FakeClock(Date.now());
  const link = { state: "up" as "up" | "down" | "silent", requests: 0, skewMs: 0 };
  const clock = { now: fake.now, sleep: fake.sleep, random: fake.random, wall: () => fake.wall() + link.skewMs };
  const clients: ReturnType<typeof createClient>[] = [];
  const connect = (options: ClientOptions = {}) => {
    const client = createClient({
      clock,
      async fetch(url, init) {
        link.requests++;
        if (link.state === "down") throw new Error("ECONNREFUSED");
        return link.state === "up" ? agent.fetch(url, init) : never(init as never);
      },
      ...options,
    });
    clients.push(client);
    return client;
  };
  return {
    kv: agent.client.kv,
    fake,
    link,
    connect,
    /** Writes a key, and returns its deadline. */
    async put(key: string, value: string, ttlMs: number) {
      await agent.client.kv.put(key, value, { ttlMs });
      return (await agent.client.kv.entry(key, text).get()).expiresAt!;
    },
    /** Sets the client's wall clock, without firing any timer. */
    setWall: (ms: number) => void (link.skewMs = ms - fake.wall()),
    async [Symbol.asyncDispose]() {
      await Promise.all(clients.map((client) => client.close()));
      await agent[Symbol.asyncDispose]();
    },
  };
}

function collect<T>(replica: Replica<T>): T[] {
  const seen: T[] = [];
  void (async () => {
    for await (const { value } of replica.changes()) seen.push(value);
  })();
  return seen;
}

for (const background of [true, false]) {
  const mode = background ? "with a watch" : "without a watch";

  test(`${mode}, a lookup drops each key exactly at its deadline`, async () => {
    await using it = await world();
    const a = await it.put("t/a", "1", DAY_MS);
    const b = await it.put("t/b", "2", 2 * DAY_MS);
    await it.kv.put("t/c", "3");
    const { kv } = it.connect();
    const key = kv.follow("t/a", text, { background });
    const tree = kv.followTree("t/", text, { background });
    await Promise.all([key.ready(), tree.ready()]);
    it.link.state = "down";
    const at = (ms: number) => {
      it.setWall(ms);
      return [key.lookup().value, [...tree.lookup().value.keys()].join("")];
    };
    assert.deepEqual(
      [at(a - 1), at(a), at(b - 1), at(b)],
      [
        ["1", "abc"],
        [null, "bc"],
        [null, "bc"],
        [null, "c"],
      ],
    );
    assert.equal(tree.lookup().value, tree.lookup().value);
  });

  test(`${mode}, changes() yields at the deadline although the agent is silent, and not again for the deletion`, async () => {
    await using it = await world();
    const deadline = await it.put("a", "1", DAY_MS);
    // Without a watch, a refresh hangs from 10 s to 15 s.
    it.setWall(deadline - 12_000);
    const replica = it.connect().kv.follow("a", text, { background });
    const seen = collect(replica);
    await until(() => seen.length === 1);
    it.link.state = "silent";
    await it.fake.advance(11_999);
    assert.deepEqual(seen, ["1"]);
    await it.fake.advance(1);
    assert.deepEqual(seen, ["1", null]);

    it.link.state = "up";
    const { index } = replica.lookup();
    await it.kv.delete("a");
    await whilst(
      it.fake,
      1_000,
      until(() => replica.lookup().index > index),
    );
    await it.kv.put("a", "2");
    await whilst(
      it.fake,
      1_000,
      until(() => seen.includes("2")),
    );
    assert.deepEqual(seen, ["1", null, "2"]);
  });
}

test("a new deadline replaces the old one", async () => {
  await using it = await world();
  const first = await it.put("a", "1", DAY_MS);
  const replica = it.connect().kv.follow("a", text);
  const { index } = await replica.ready();
  await it.kv.expire("a", 2 * DAY_MS);
  await until(() => replica.lookup().index > index);
  await settle();
  it.setWall(first);
  assert.equal(replica.lookup().value, "1");
});

test("a distant deadline sets no long timer, and a jump of the clock is noticed", async () => {
  await using it = await world();
  const deadline = await it.put("a", "1", 3_000 * DAY_MS);
  const seen = collect(it.connect().kv.follow("a", text, { background: false, freshMs: Infinity }));
  await until(() => seen.length === 1);
  await settle();
  for (const sleep of it.fake.sleeps) assert.ok(sleep.until < DAY_MS);
  it.setWall(deadline);
  await it.fake.advance(30_000);
  assert.deepEqual(seen, ["1", null]);
});

test("a replica that nobody waits on has no timer", async () => {
  await using it = await world();
  await it.put("a", "1", DAY_MS);
  await it.connect().kv.follow("a", text, { background: false }).ready();
  await settle();
  assert.equal(it.fake.sleeps.size, 0);
});

test("a key from storage, or from before close(), is dropped too", async () => {
  await using it = await world();
  const values = new Map<string, Uint8Array>();
  const storage = {
    get: async (name: string) => values.get(name),
    set: async (name: string, value: Uint8Array) => void values.set(name, value),
  };
  const deadline = await it.put("a", "1", DAY_MS);
  const closed = it.connect({ storage });
  const follow = (client: typeof closed) => client.kv.follow("a", text, { background: false });
  await follow(closed).ready();
  await closed.close();
  it.link.state = "down";
  const early = follow(it.connect({ storage }));
  assert.equal((await early.ready()).value, "1");
  it.setWall(deadline);
  const { value, source } = await follow(it.connect({ storage })).ready();
  assert.deepEqual([value, source], [null, "storage"]);
  assert.deepEqual([early.lookup().value, follow(closed).lookup().value], [null, null]);
});

test("an overdue value does not return as the last good one", async () => {
  await using it = await world();
  const deadline = await it.put("a", "1", DAY_MS);
  const { kv } = it.connect();
  const replica = kv.follow("a", json(), { background: false });
  await replica.ready();
  await it.kv.put("a", "{");
  await it.fake.advance(6_000);
  // The deadline passes while the refresh is under way.
  const refreshed = replica.ready();
  it.setWall(deadline);
  const { value, error } = await refreshed;
  assert.ok(value === null && error instanceof SyntaxError);
  assert.equal(kv.follow("a", json(Number), { background: false }).lookup().value, null);
});

test("an expiring value is not kept in place of one that cannot be decoded, but a lasting one is", async () => {
  await using it = await world();
  await it.put("t/expiring", "1", DAY_MS);
  await it.kv.put("t/lasting", "2");
  const { kv } = it.connect();
  const one = kv.follow("t/expiring", json());
  const tree = kv.followTree("t/", json());
  await Promise.all([one.ready(), tree.ready()]);
  await it.kv.put("t/lasting", "{");
  await it.put("t/expiring", "{", 2 * DAY_MS);
  await until(() => one.lookup().value === null && tree.lookup().value.size < 2);
  assert.ok(one.lookup().error instanceof SyntaxError);
  assert.deepEqual([...tree.lookup().value], [["lasting", 2]]);
});

test("with waitUntil, ready() asks whether a dropped key was renewed, but only once it is not fresh", async () => {
  await using it = await world();
  const deadline = await it.put("a", "1", DAY_MS);
  const replica = it.connect({ waitUntil() {} }).kv.follow("a", text, { background: false });
  await replica.ready();
  await it.kv.expire("a", 2 * DAY_MS);
  it.setWall(deadline);
  assert.deepEqual([(await replica.ready()).value, it.link.requests], [null, 1]);
  await it.fake.advance(6_000);
  assert.equal((await replica.ready()).value, "1");
});
