import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryBlobs, MemoryLogStore } from "../../src/host/memory-store.ts";
import { startTestAgent, type TestAgent, type TestAgentOptions } from "../support/agent.ts";

const START_MS = Date.UTC(2030, 0, 1);
const iso = (afterMs: number) => new Date(START_MS + afterMs).toISOString();

function testAgent(title: string, run: (agent: TestAgent) => Promise<void>, options: TestAgentOptions = {}) {
  test(title, async () => {
    const agent = await startTestAgent({ startMs: START_MS - 10_000, ...options });
    // The agent registers itself meanwhile, so later indexes are the test's own.
    await agent.advance(10_000);
    try {
      await run(agent);
    } finally {
      await agent.stop();
    }
  });
}

const txn = (agent: TestAgent, ...operations: object[]) =>
  agent.fetch(
    "PUT",
    "/v1/txn",
    operations.map((KV) => ({ KV })),
  );
const entry = async (agent: TestAgent, key: string) => {
  const reply = await agent.fetch("GET", `/v1/kv/${key}`);
  return reply.status === 404 ? null : reply.json()[0];
};
const names = async (agent: TestAgent) => (await agent.fetch("GET", "/v1/kv/?keys")).json();
const session = async (agent: TestAgent) => (await agent.fetch("PUT", "/v1/session/create", {})).json().ID;

/** Makes `key` overdue, and stops 500 ms before its sweep. */
async function overdue(agent: TestAgent, key: string, value = "old") {
  await agent.fetch("PUT", `/v1/kv/${key}?ttl=1500ms&flags=7`, value);
  await agent.advance(1500);
  assert.ok((await names(agent)).includes(key), "the key is not swept yet");
}

testAgent("a write with a TTL reports its deadline, and so does each read", async (agent) => {
  const reply = await agent.fetch("PUT", "/v1/kv/a?ttl=30s&flags=5", "x");
  assert.deepEqual([reply.text, reply.header("x-proconsul-expires-at")], ["true", iso(30_000)]);
  const { CreateIndex, ModifyIndex } = await entry(agent, "a");
  const shown = { LockIndex: 0, Key: "a", Flags: 5, Value: "eA==", ExpiresAt: iso(30_000), CreateIndex, ModifyIndex };
  for (const query of ["", "?pretty", "?recurse", "?recurse&pretty"])
    assert.deepEqual((await agent.fetch("GET", `/v1/kv/a${query}`)).json(), [shown]);
  for (const Verb of ["get", "get-or-empty", "get-tree"])
    assert.deepEqual((await txn(agent, { Verb, Key: "a" })).json().Results, [{ KV: shown }]);
  await agent.fetch("PUT", "/v1/kv/a", "x");
  assert.ok(!("ExpiresAt" in (await entry(agent, "a"))));
});

testAgent("a TTL is a duration or a number of seconds", async (agent) => {
  const cases = { "1": 1000, "1.5": 1500, "1s": 1000, "1h30m": 5_400_000, "87672h": 87_672 * 3_600_000 };
  for (const [ttl, ms] of Object.entries(cases))
    assert.equal((await agent.fetch("PUT", `/v1/kv/a?ttl=${ttl}`, "x")).header("x-proconsul-expires-at"), iso(ms));
  const { Results } = (await txn(agent, { Verb: "set-expiring", Key: "a", TTL: 90 })).json();
  assert.equal(Results[0].KV.ExpiresAt, iso(90_000));
});

testAgent("a bad TTL or counter gets 400 and writes nothing", async (agent) => {
  const { lastIndex } = agent.agent.server.state;
  for (const ttl of ["", "0", "0s", "-5", "-5s", "999ms", "87673h", "7d", "1e3", "NaN", ".", "1.2.3", "5 s"]) {
    const replies = [
      ...(ttl === "" ? [] : [await agent.fetch("PUT", `/v1/kv/a?ttl=${encodeURIComponent(ttl)}`, "x")]),
      await txn(agent, { Verb: "set-expiring", Key: "a", TTL: ttl }),
      await txn(agent, { Verb: "increment", Key: "a", By: 1, TTL: ttl }),
    ];
    for (const { status, text } of replies) assert.match(`${status} ${text}`, /^400 Invalid TTL .* such as 30s/, ttl);
  }
  const operations = [
    ...[true, [30], {}, 0, -1].map((TTL) => ({ Verb: "set-expiring", TTL })),
    ...["set-expiring", "cas-expiring", "expire"].map((Verb) => ({ Verb })),
    ...["set", "cas", "lock", "get", "delete"].map((Verb) => ({ Verb, TTL: "30s" })),
    ...[undefined, 0, 1.5, "1", 2 ** 53, true].map((By) => ({ Verb: "increment", By })),
    { Verb: "set", By: 1 },
    { Verb: "expire", TTL: "30s", By: 1 },
  ];
  for (const operation of operations)
    assert.equal((await txn(agent, { Key: "a", ...operation })).status, 400, JSON.stringify(operation));
  assert.equal(agent.agent.server.state.lastIndex, lastIndex);
});

testAgent("a put with an empty ttl, or with another store's name for it, is refused", async (agent) => {
  for (const query of ["ttl=", "ttl", "cas=0&ttl=", "TTL=60", "EX=60", "expiration_ttl=60", "ttlMs=60000"]) {
    const { status, text } = await agent.fetch("PUT", `/v1/kv/a?${query}`, "x");
    assert.match(`${status} ${text}`, /^400 .* such as 30s/, query);
  }
  for (const field of [{ ttl: 60 }, { TTL: "" }, { EX: 60 }, { expirationTtl: 60 }])
    assert.equal((await txn(agent, { Verb: "set", Key: "a", ...field })).status, 400, JSON.stringify(field));
  assert.equal((await agent.fetch("GET", "/v1/kv/a")).status, 404);
});

testAgent("as in Consul, a lock operation ignores any ttl", async (agent) => {
  const id = await session(agent);
  for (const lock of ["acquire", "release"])
    assert.equal((await agent.fetch("PUT", `/v1/kv/plain?ttl=&${lock}=${id}`, "x")).text.trim(), "true");
  for (const lock of ["acquire", "release"]) {
    const reply = await agent.fetch("PUT", `/v1/kv/a?ttl=1s&${lock}=${id}`, "x");
    assert.match(reply.header("x-consul-kv-warning"), /The ttl was ignored/);
    await agent.advance(2000);
    assert.equal((await entry(agent, "a")).Session, lock === "acquire" ? id : undefined);
  }
  assert.deepEqual(await names(agent), ["a", "plain"]);
});

testAgent("no read returns a key from its deadline on, even from a cache and before the sweep", async (agent) => {
  // Lists of this length are read in turns.
  for (let at = 0; at < 640; at += 64)
    await txn(agent, ...Array.from({ length: 64 }, (_, n) => ({ Verb: "set", Key: `wide/${at + n}` })));
  await txn(agent, ...["a/code", "wide/code"].map((Key) => ({ Verb: "set-expiring", Key, TTL: "1500ms" })));
  const paths = ["a/code", "a/code?stale", "a/code?consistent", "a/code?pretty", "a/?recurse", "wide/?recurse"];
  const reads = [
    ...paths.map((path) => () => agent.fetch("GET", `/v1/kv/${path}`)),
    ...["a/", "wide/"].flatMap((Key) => [
      () => txn(agent, { Verb: "get-tree", Key }),
      () => txn(agent, { Verb: "delete", Key: "other" }, { Verb: "get-tree", Key }),
    ]),
  ];
  const showing = async () => {
    const replies = [];
    for (const read of [...reads, ...reads]) replies.push(await read());
    return replies.filter(({ text }) => text.includes("/code")).length;
  };
  await agent.advance(1499);
  assert.equal(await showing(), 2 * reads.length);
  assert.equal((await agent.fetch("GET", "/v1/kv/a/code?raw")).status, 200);
  await agent.advance(1);
  assert.equal(await showing(), 0);
  assert.equal((await agent.fetch("GET", "/v1/kv/a/code?raw")).status, 404);
  assert.equal((await txn(agent, { Verb: "get", Key: "a/code" })).status, 409);
  assert.equal(agent.agent.server.state.kvExpiringCount, 2, "nothing is swept yet");
});

testAgent("the sweep deletes the key, raises its index and wakes its watchers", async (agent) => {
  await agent.fetch("PUT", "/v1/kv/a?ttl=1500ms", "x");
  const { ModifyIndex } = await entry(agent, "a");
  let woken = null as { status: number; index: number } | null;
  const watch = agent.fetch("GET", `/v1/kv/a?index=${ModifyIndex}`).then((reply) => {
    woken = { status: reply.status, index: Number(reply.header("x-consul-index")) };
  });
  await agent.advance(1999);
  assert.equal(woken, null);
  await agent.advance(1);
  await watch;
  assert.deepEqual([woken, await names(agent)], [{ status: 404, index: ModifyIndex + 1 }, []]);
  await agent.advance(120_000);
  assert.equal(agent.agent.server.state.lastIndex, ModifyIndex + 1, "no sweep runs while nothing is due");
});

testAgent("keys that expire together are swept in entries of 2,048", async (agent) => {
  for (let at = 0; at < 5000; at += 125)
    await txn(agent, ...Array.from({ length: 125 }, (_, n) => ({ Verb: "set-expiring", Key: `k${at + n}`, TTL: 5 })));
  const { state } = agent.agent.server;
  const before = state.lastIndex;
  await agent.advance(5000);
  await agent.advance(1);
  assert.deepEqual([state.kvCount(), state.kvExpiringCount, state.lastIndex - before], [0, 0, 3]);
  // The route shows the last interval that has ended.
  await agent.advance(10_000);
  const metrics = (await agent.fetch("GET", "/v1/agent/metrics")).json();
  const named = (list: { Name: string }[], name: string) => list.find(({ Name }) => Name === `consul.kvs.${name}`);
  assert.partialDeepStrictEqual(named(metrics.Counters, "expired"), { Sum: 5000 });
  assert.partialDeepStrictEqual(named(metrics.Gauges, "expiring"), { Value: 0 });
});

testAgent("a write finds an overdue key absent, and creates a new one", async (agent) => {
  await overdue(agent, "a");
  const { lastIndex } = agent.agent.server.state;
  assert.equal((await agent.fetch("PUT", `/v1/kv/a?cas=${lastIndex}`, "new")).text, "false");
  assert.equal((await txn(agent, { Verb: "expire", Key: "a", TTL: 60 })).status, 409);
  assert.equal((await txn(agent, { Verb: "check-not-exists", Key: "a" })).status, 200);
  assert.equal((await agent.fetch("PUT", "/v1/kv/a?cas=0&ttl=1m", "new")).text, "true");
  const second = await agent.fetch("PUT", "/v1/kv/a?cas=0&ttl=1h", "other");
  assert.deepEqual([second.text, second.header("x-proconsul-expires-at")], ["false", null]);
  await agent.advance(1000);
  const { CreateIndex, ModifyIndex, Flags, Value } = await entry(agent, "a");
  assert.deepEqual([CreateIndex, Flags, Value], [ModifyIndex, 0, btoa("new")]);
});

testAgent("check-and-set keeps a deadline, and a plain write or a lock removes it", async (agent) => {
  const id = await session(agent);
  const writes = { cas: (index: number) => `?cas=${index}`, plain: () => "", lock: () => `?acquire=${id}` };
  for (const [key, query] of Object.entries(writes)) {
    await agent.fetch("PUT", `/v1/kv/${key}?ttl=10s`, "x");
    const { ModifyIndex } = await entry(agent, key);
    assert.equal((await agent.fetch("PUT", `/v1/kv/${key}${query(ModifyIndex)}`, "y")).text, "true");
  }
  assert.equal((await entry(agent, "cas")).ExpiresAt, iso(10_000));
  await agent.advance(10_000);
  assert.deepEqual(await names(agent), ["lock", "plain"]);
});

testAgent("expire moves only the deadline, and raises ModifyIndex", async (agent) => {
  await agent.fetch("PUT", "/v1/kv/a?ttl=2s&flags=3", "x");
  const before = await entry(agent, "a");
  await agent.advance(1000);
  await txn(agent, { Verb: "expire", Key: "a", TTL: "2s" });
  await agent.advance(1999);
  assert.deepEqual(await entry(agent, "a"), { ...before, ModifyIndex: before.ModifyIndex + 1, ExpiresAt: iso(3000) });
  await agent.advance(1);
  assert.deepEqual(await names(agent), []);
});

testAgent("a key that a session holds refuses a TTL with 409", async (agent) => {
  await agent.fetch("PUT", `/v1/kv/a?acquire=${await session(agent)}`, "x");
  const before = await entry(agent, "a");
  const replies = [await agent.fetch("PUT", "/v1/kv/a?ttl=30s", "y")];
  for (const Verb of ["set-expiring", "cas-expiring", "expire"])
    replies.push(await txn(agent, { Verb, Key: "a", TTL: 30, Index: before.ModifyIndex }));
  for (const { status, text } of replies) assert.match(`${status} ${text}`, /^409 [^]*a lock cannot have a TTL/);
  assert.deepEqual(await entry(agent, "a"), before);
});

testAgent("a counter keeps its first deadline, and starts again after it", async (agent) => {
  const count = async (By: number) => {
    const { KV } = (await txn(agent, { Verb: "increment", Key: "n", By, TTL: "1500ms" })).json().Results[0];
    return [atob(KV.Value), KV.ExpiresAt];
  };
  assert.deepEqual(await count(2), ["2", iso(1500)]);
  await agent.advance(1499);
  assert.deepEqual(await count(-5), ["-3", iso(1500)]);
  await agent.advance(1);
  assert.deepEqual(await count(1), ["1", iso(3000)]);
});

testAgent("a counter keeps its flags and its lock, and stays lasting", async (agent) => {
  const id = await session(agent);
  await agent.fetch("PUT", `/v1/kv/n?acquire=${id}&flags=9`, " 007\n");
  await txn(agent, { Verb: "increment", Key: "n", By: 1, TTL: 30 });
  const { Value, Flags, Session, ExpiresAt } = await entry(agent, "n");
  assert.deepEqual([atob(Value), Flags, Session, ExpiresAt], ["8", 9, id, undefined]);
});

testAgent("a value that is no counter fails the whole transaction, and is not quoted", async (agent) => {
  const values = ["", "secret", "1.5", "+1", "1e3", "0x10", "1 2", "--1", "\ufeff1", "9007199254740992"];
  for (const value of [...values, "9007199254740991"]) {
    await agent.fetch("PUT", "/v1/kv/n", value);
    const reply = await txn(agent, { Verb: "set", Key: "other" }, { Verb: "increment", Key: "n", By: 1 });
    assert.equal(reply.status, 409, value);
    assert.match(reply.json().Errors[0].What, /^failed to increment key "n", (its value is not|the sum would not)/);
    assert.ok(!reply.text.includes("secret"));
    assert.deepEqual((await agent.fetch("GET", "/v1/kv/n?raw")).bytes, new TextEncoder().encode(value));
    assert.deepEqual(await names(agent), ["n"]);
  }
});

testAgent(
  "write access is enough",
  async (agent) => {
    const root = { "x-consul-token": "root" };
    await agent.fetch("PUT", "/v1/acl/policy", { Name: "app", Rules: 'key_prefix "app/" { policy = "write" }' }, root);
    const { SecretID } = (await agent.fetch("PUT", "/v1/acl/token", { Policies: [{ Name: "app" }] }, root)).json();
    const app = { "x-consul-token": SecretID };
    const statuses = async (Key: string) => [
      (await agent.fetch("PUT", `/v1/kv/${Key}?ttl=30s`, "1", app)).status,
      (await agent.fetch("PUT", "/v1/txn", [{ KV: { Verb: "increment", Key, By: 1 } }], app)).status,
      (await agent.fetch("PUT", "/v1/txn", [{ KV: { Verb: "expire", Key, TTL: 5 } }], app)).status,
    ];
    assert.deepEqual(await statuses("other"), [403, 409, 409]);
    assert.deepEqual(await statuses("app/n"), [200, 200, 200]);
  },
  { settings: { acl: { enabled: true, default_policy: "deny", tokens: { initial_management: "root" } } } },
);

test("time goes on while the server is down, and a restored snapshot keeps deadlines", async () => {
  const stores = { log: new MemoryLogStore(), blobs: new MemoryBlobs() };
  const first = await startTestAgent({ ...stores, startMs: START_MS });
  await first.fetch("PUT", "/v1/kv/short?ttl=10s", "x");
  await first.fetch("PUT", "/v1/kv/long?ttl=1m", "x");
  const snapshot = (await first.fetch("GET", "/v1/snapshot")).bytes;
  await first.stop();
  for (const isRestored of [false, true]) {
    const agent = await startTestAgent({ ...(!isRestored && stores), startMs: START_MS + 20_000 });
    if (isRestored) assert.equal((await agent.fetch("PUT", "/v1/snapshot", snapshot)).status, 200);
    assert.deepEqual([await entry(agent, "short"), (await entry(agent, "long")).ExpiresAt], [null, iso(60_000)]);
    await agent.advance(1000);
    assert.deepEqual(await names(agent), ["long"]);
    await agent.advance(39_000);
    assert.deepEqual(await names(agent), []);
    await agent.stop();
  }
});

test("a step of the wall clock is noticed within a minute, and ends no later key", async () => {
  let stepMs = 0;
  let agent: TestAgent | null = null;
  agent = await startTestAgent({ platform: { wall: () => START_MS + stepMs + (agent?.platform.now() ?? 0) } });
  await agent.fetch("PUT", "/v1/kv/a?ttl=24h", "x");
  stepMs = 25 * 3_600_000;
  await agent.advance(61_000);
  assert.deepEqual(await names(agent), []);
  stepMs = 0;
  await agent.fetch("PUT", "/v1/kv/b?ttl=1h", "x");
  await agent.advance(61_000);
  assert.deepEqual(await names(agent), ["b"]);
  await agent.stop();
});
