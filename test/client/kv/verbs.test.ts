// TTLs, counters and one-time values, against a real agent in memory.
import assert from "node:assert/strict";
import { test } from "node:test";
import { startTestAgent } from "../../../runtimes/testing/index.ts";
import { type Body, bytes, type Client, createClient, json, text } from "../../../src/client/index.ts";
import { eventually } from "../../support/eventually.ts";
import { type Answer, FakeAgent } from "../fake-agent.ts";

const HOUR_MS = 3_600_000;
const ttl = { ttlMs: HOUR_MS };

/** How many hours a key has left, or null if it is lasting. */
async function hoursLeft({ kv }: Pick<Client, "kv">, key: string) {
  const { expiresAt } = await kv.entry(key, bytes).get();
  return expiresAt === undefined ? null : Math.round((expiresAt - Date.now()) / HOUR_MS);
}

/** Each method that needs a new verb. */
const writes = ({ kv }: Client, key: string, options: object = ttl) => [
  () => kv.put(key, "1", options),
  () => kv.put(key, "1", { ...options, cas: 0 }),
  () => kv.entry(key, text).set("1", options),
  () => kv.expire(key, Object(options).ttlMs),
  () => kv.increment(key, options),
];

const answering = (answer: Answer) => {
  const agent = new FakeAgent(() => answer);
  return { agent, client: createClient({ fetch: agent.fetch }) };
};
const failure = (What: string) => ({ status: 409, body: { Results: null, Errors: [{ OpIndex: 0, What }] } });

test("a key with ttlMs has its deadline and flags, and a lasting one has no deadline", async () => {
  await using agent = await startTestAgent();
  const entry = agent.client.kv.entry("a", json<number>());
  assert.equal(await entry.set(1, { ...ttl, flags: 2n ** 64n - 1n }), true);
  const { value, flags, expiresAt } = await entry.get();
  assert.deepEqual([value, flags, await hoursLeft(agent.client, "a")], [1, 2n ** 64n - 1n, 1]);
  assert.equal((await agent.client.kv.get("a")).value?.ExpiresAt, new Date(expiresAt!).toISOString());
  await entry.set(2, { ttlMs: undefined });
  assert.ok(!("expiresAt" in (await entry.get())));
});

test("a key is absent after its TTL, and watches report that", async () => {
  await using agent = await startTestAgent();
  const { kv } = agent.client;
  const changes = kv.entry("a", text).watch();
  assert.equal((await changes.next()).value?.value, null);
  await kv.put("a", "x", ttl);
  const first = (await changes.next()).value!;
  assert.deepEqual(first, await kv.entry("a", text).get());
  await kv.expire("a", 1000.5);
  for await (const { value, expiresAt } of changes) {
    if (value === null) break;
    assert.ok(expiresAt! < first.expiresAt!);
  }
  assert.equal(await kv.take("a"), null);
  await eventually("the sweep", async () => (await kv.keys("")).value.length === 0);
});

test("cas with ttlMs gives false unless the index matches", async () => {
  await using agent = await startTestAgent();
  const entry = agent.client.kv.entry("a", text);
  assert.equal(await entry.set("x", { ...ttl, cas: 5 }), false);
  assert.equal(await entry.set("first", { ...ttl, cas: 0 }), true);
  assert.equal(await entry.set("x", { ...ttl, cas: 0 }), false);
  const { value, modifyIndex } = await entry.get();
  assert.equal(value, "first");
  assert.equal(await entry.set("second", { ...ttl, cas: modifyIndex }), true);
  await assert.rejects(agent.client.kv.put("b", "x", { ...ttl, cas: NaN }), RangeError);
});

test("update and expire keep what they do not change", async () => {
  await using agent = await startTestAgent();
  const { client } = agent;
  const entry = client.kv.entry("a", json<number>());
  assert.equal(await client.kv.expire("a", HOUR_MS), false);
  await entry.set(1, { flags: 7 });
  assert.equal(await client.kv.expire("a", 2 * HOUR_MS), true);
  await entry.update((n) => n! + 1);
  assert.equal(await hoursLeft(client, "a"), 2);
  await entry.update((n) => n! + 1, { ttlMs: 5 * HOUR_MS });
  const { value, flags } = await entry.get();
  assert.deepEqual([value, flags, await hoursLeft(client, "a")], [3, 7, 5]);
  await entry.update(() => null, ttl);
  assert.equal((await entry.get()).value, null);
});

test("put with ttlMs takes the same bodies as without, up to the same size", async () => {
  await using agent = await startTestAgent();
  const { kv } = agent.client;
  const large = new Uint8Array(512 * 1024).map((_, at) => at);
  const bodies = [
    () => "é😀\ud800",
    () => "",
    () => large,
    () => large.subarray(3, 9),
    () => large.slice(0, 300).buffer,
    () => new Blob(["a", large.subarray(0, 300)]),
    () => new Blob([large]).stream(),
    () => undefined,
    async function* () {
      yield large.subarray(0, 2);
      yield large.subarray(200, 202);
    },
  ] as (() => Body)[];
  for (const body of bodies) {
    await kv.put("lasting", body());
    await kv.put("expiring", body(), ttl);
    const [expiring, lasting] = (await kv.list("")).value;
    assert.ok(expiring!.ExpiresAt && Buffer.from(expiring!.Value).equals(lasting!.Value), `${body}`);
  }
  for (const options of [{}, ttl])
    await assert.rejects(kv.put("over", new Uint8Array(large.length + 1), options), { status: 413 });
});

test("an abort ends a put with ttlMs whose stream is stuck", async () => {
  const stop = new AbortController();
  const put = answering({}).client.kv.put("a", new ReadableStream(), { ...ttl, signal: stop.signal });
  stop.abort(new Error("enough"));
  await assert.rejects(put, /enough/);
});

test("the new methods reach the same key as a path does", async () => {
  await using agent = await startTestAgent();
  const { kv } = agent.client;
  for (const key of ["/t//a", "t/", 't/ü %2F?#+"x']) {
    await kv.put(key, "1", ttl);
    assert.equal(await kv.put(key, "1", { ...ttl, cas: 0 }), false);
    assert.equal((await kv.increment(key)).value, 2);
    assert.equal(await kv.expire(key, HOUR_MS), true);
    assert.equal((await kv.entry(key, text).get()).value, "2");
    assert.equal(await kv.entry(key, text).take(), "2");
    assert.equal(await kv.take(key), null);
  }
  assert.deepEqual((await kv.keys("")).value, []);
});

test("a bad ttlMs or step, or a TTL for a lock, is refused before any request", async () => {
  const { agent, client } = answering({});
  const { kv } = client;
  for (const ttlMs of [0, -1, 999, NaN, Infinity, null, "5000", "5s", 5000n, 3654 * 24 * HOUR_MS] as number[])
    for (const write of [...writes(client, "a", { ttlMs }), () => kv.entry("a", text).update(() => "x", { ttlMs })])
      await assert.rejects(write(), { name: "ClientError", message: /ttlMs must be/ }, `${ttlMs}`);
  await assert.rejects(kv.expire("a", undefined as never), /ttlMs must be/);
  for (const by of [0, 1.5, NaN, null, "1", 2 ** 53] as number[])
    await assert.rejects(kv.increment("a", { by }), /by must be/);
  for (const lock of [{ acquire: "s" }, { release: "s" }, { acquire: "" }])
    await assert.rejects(kv.put("a", "x", { ...ttl, ...lock }), /a lock cannot have ttlMs/);
  assert.deepEqual(agent.lines, []);
});

test("50 callers at once each get their own count, in one window", async () => {
  await using agent = await startTestAgent();
  const count = () => createClient({ fetch: agent.fetch }).kv.increment("attempts", ttl);
  const counts = await Promise.all(Array.from({ length: 50 }, count));
  assert.deepEqual(
    counts.map(({ value }) => value).sort((a, b) => a - b),
    Array.from({ length: 50 }, (_, at) => at + 1),
  );
  assert.equal(new Set(counts.map(({ expiresAt }) => expiresAt)).size, 1);
  assert.deepEqual(await agent.client.kv.increment("attempts", { by: -60, ttlMs: 9 * HOUR_MS }), {
    value: -10,
    expiresAt: counts[0]!.expiresAt,
  });
  assert.equal(await hoursLeft(agent.client, "attempts"), 1);
});

test("a counter without a TTL lasts, and a key that holds no integer is left alone", async () => {
  await using agent = await startTestAgent();
  const { kv } = agent.client;
  assert.deepEqual(await kv.increment("n", { by: 5 }), { value: 5 });
  await kv.put("a", "word");
  await assert.rejects(kv.increment("a"), { status: 409, message: /not a decimal integer/ });
  assert.equal((await kv.entry("a", text).get()).value, "word");
});

test("one of 50 callers takes a value", async () => {
  await using agent = await startTestAgent();
  for (const value of ["code", ""]) {
    await agent.client.kv.put("a", value, ttl);
    const take = () => createClient({ fetch: agent.fetch }).kv.entry("a", text).take();
    const taken = await Promise.all(Array.from({ length: 50 }, take));
    assert.deepEqual(
      taken.filter((each) => each !== null),
      [value],
    );
  }
});

test("take returns the whole entry, and deletes a value that cannot be decoded", async () => {
  await using agent = await startTestAgent();
  const { kv } = agent.client;
  await kv.put("a", "{", { ...ttl, flags: 3 });
  const { value } = await kv.get("a");
  assert.deepEqual(await kv.take("a"), value);
  await kv.put("a", "{");
  await assert.rejects(kv.entry("a", json()).take(), SyntaxError);
  assert.equal((await kv.get("a")).value, null);
});

test("a missing right gives 403, even for a missing key whose name sounds like a failure", async () => {
  const acl = { enabled: true, default_policy: "deny", tokens: { initial_management: "root" } };
  await using agent = await startTestAgent({ config: { acl } });
  const { transport } = createClient({ fetch: agent.fetch, token: "root" });
  const Rules = 'key_prefix "w" { policy = "write" }\nkey "r" { policy = "read" }';
  await transport.write("PUT", "acl/policy", {}, {}, { Name: "p", Rules });
  const made = await transport.write<{ SecretID: string }>("PUT", "acl/token", {}, {}, { Policies: [{ Name: "p" }] });
  const client = createClient({ fetch: agent.fetch, token: made.SecretID });
  for (const key of ["r", "x", 'key "x" doesn\'t exist', "x, index is stale"])
    for (const write of [...writes(client, key), () => client.kv.take(key)])
      await assert.rejects(write(), { status: 403, message: /Permission denied/ });
  for (const write of writes(client, "w")) await write();
  assert.equal(await client.kv.entry("w", text).take(), "2");
});

test("a held key gets no TTL", async () => {
  await using agent = await startTestAgent();
  const { kv, session } = agent.client;
  await kv.put("a", "x", { acquire: await session.create({ NodeChecks: [] }) });
  for (const write of [kv.put("a", "y", ttl), kv.expire("a", HOUR_MS)])
    await assert.rejects(write, { status: 409, message: /is locked/ });
});

test("only a missing key makes take return null", async () => {
  for (const [answer, status] of [
    [failure('"a" is a copy of "b" in datacenter eu: write it there (kv_replication)'), 403],
    [failure('key "a" is replicated in both directions: use a key outside kv_replication, and ?dc='), 409],
    [failure("failed kvs lookup"), 409],
    [{ body: { Results: [], Errors: null } }, 409],
    [{ status: 404 }, 404],
    [{ status: 500, body: "No cluster leader" }, 500],
  ] as const)
    await assert.rejects(answering(answer).client.kv.take("a"), { status });
});

test("the refusals of Consul become 501, and nothing else is tried", async () => {
  for (const answer of [
    { status: 400, body: 'Failed to parse body: json: unknown field "TTL"' },
    { status: 400, body: 'Failed to parse body: json: unknown field "By"' },
    failure("unknown KV operation: increment"),
  ]) {
    const { agent, client } = answering(answer);
    for (const write of writes(client, "a")) await assert.rejects(write(), { name: "ClientError", status: 501 });
    await assert.rejects(client.kv.increment("a"), /update/);
    assert.deepEqual(agent.lines, Array(6).fill("PUT /v1/txn"));
  }
});

test("a transaction takes the new verbs", async () => {
  await using agent = await startTestAgent();
  const { results } = await agent.client.txn([
    { KV: { Verb: "set-expiring", Key: "a", Value: "4", TTL: "1h" } },
    { KV: { Verb: "increment", Key: "a", By: 3 } },
  ]);
  assert.deepEqual([text.decode(results[1]!.KV!.Value), await hoursLeft(agent.client, "a")], ["7", 1]);
});
