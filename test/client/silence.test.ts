// The limit on silence, and tokens that rotate.
import assert from "node:assert/strict";
import { test } from "node:test";
import { type Client, createClient } from "../../src/client/client.ts";
import { createClient as commandClient } from "../../src/client/command-client.ts";
import { isOutage } from "../../src/client/outage.ts";
import { FakeAgent } from "./fake-agent.ts";
import { FakeClock, settle, until } from "./fake-clock.ts";

const bytes = (text: string) => new TextEncoder().encode(text);
const hang = () => new Promise<never>(() => {});
const deadlines = (clock: FakeClock) => [...clock.sleeps].map((sleep) => sleep.until);

test("a request's limit follows from its options, its wait and its size", async () => {
  const rows: [(client: Client) => Promise<unknown>, number[], number?][] = [
    [(c) => c.kv.get("a"), [20_000]],
    [(c) => c.kv.get("a"), [7], 7],
    [(c) => c.kv.get("a", { silenceMs: 9 }), [9], 7],
    [(c) => c.kv.get("a"), [], Infinity],
    [(c) => c.kv.get("a", { silenceMs: 2 ** 40 }), []],
    [(c) => c.kv.get("a", { index: 0, wait: "16s" }), [20_000]],
    [(c) => c.kv.get("a", { index: 10, wait: "1m19.5s500ms" }), [105_000]],
    [(c) => c.kv.get("a", { index: 3 }), [657_500]],
    [(c) => c.agent.service("a", { hash: "0f", wait: "16s" }), [37_000]],
    [(c) => c.kv.put("a", new Uint8Array(400_000)), [120_000]],
    [(c) => c.snapshot.save(), [], 7],
    [(c) => c.snapshot.save({ silenceMs: 9 }), [9]],
  ];
  for (const [call, expected, silenceMs] of rows) {
    const clock = new FakeClock();
    void call(createClient({ fetch: hang, clock, silenceMs }));
    await settle(1);
    assert.deepEqual(deadlines(clock), expected, `${call}`);
  }
  for (const silenceMs of [0, -1, NaN])
    await assert.rejects(createClient({ fetch: hang, silenceMs }).kv.get("a"), /silenceMs must be above 0/);
});

test("commands have no limit on silence", () => {
  assert.equal(commandClient().transport.limit({})[0], Infinity);
});

test("silence is an outage, and aborts the request", async () => {
  let signal: AbortSignal | null | undefined;
  const { kv } = createClient({ silenceMs: 1, fetch: (_, init) => ((signal = init.signal), hang()) });
  await assert.rejects(kv.get("a"), isOutage);
  assert.equal(signal?.aborted, true);
  await assert.rejects(kv.get("a"), /no answer within 1 ms \(silenceMs\)$/);
});

test("a write's error says that it may have happened, unless it was never sent", async () => {
  const put = (fetch: () => Promise<Response>) => createClient({ silenceMs: 1, fetch }).kv.put("a", "");
  const broken = async () => new Response(new ReadableStream({ pull: (stream) => stream.error(new Error("cut")) }));
  for (const fetch of [hang, () => Promise.reject(new Error("other side closed")), broken])
    await assert.rejects(put(fetch), /the write may have happened/);
  await assert.rejects(
    put(() => Promise.reject(new Error("connect ECONNREFUSED"))),
    /REFUSED$/,
  );
});

test("a download is cut only when it stops making progress", async () => {
  for (const stalls of [false, true]) {
    const clock = new FakeClock();
    let body!: ReadableStreamDefaultController;
    const response = new Response(new ReadableStream({ start: (given) => void (body = given) }));
    const leader = createClient({ clock, fetch: async () => response })
      .status.leader()
      .catch(String);
    for (const byte of bytes('"né"')) {
      await clock.advance(19_000);
      body.enqueue(Uint8Array.of(byte));
      await until(() => deadlines(clock)[0] === clock.now() + 20_000);
    }
    if (stalls) await clock.advance(20_000);
    else body.close();
    assert.match(await leader, stalls ? /no answer/ : /^né$/);
    assert.deepEqual(deadlines(clock), []);
  }
});

test("an upload may wait for its source, and the limit applies once it is sent", async () => {
  const clock = new FakeClock();
  const agent = new FakeAgent(hang);
  let source!: ReadableStreamDefaultController;
  const value = new ReadableStream({ start: (given) => void (source = given) });
  const put = createClient({ clock, fetch: agent.fetch }).kv.put("a", value).catch(String);
  await until(() => clock.sleeps.size === 0);
  await clock.advance(600_000);
  source.enqueue(bytes("abc"));
  source.close();
  await until(() => agent.asked[0]?.body === "abc");
  assert.deepEqual(deadlines(clock), [620_000]);
  await clock.advance(20_000);
  assert.match(`${await put}`, /may have happened/);
});

test("an open stream may be quiet, but the journal's state may not", async () => {
  const clock = new FakeClock();
  const signals: AbortSignal[] = [];
  const client = createClient({
    clock,
    fetch: async (_, init) => (signals.push(init.signal!), new Response(new ReadableStream())),
  });
  const stop = new AbortController();
  await client.transport.send({ method: "GET", path: "watch/kv/a", options: { signal: stop.signal } });
  assert.deepEqual([deadlines(clock), signals[0]!.aborted], [[], false]);
  stop.abort();
  assert.ok(signals[0]!.aborted);
  const recent = assert.rejects(client.changes.recent(), /no answer/);
  await settle();
  await clock.advance(20_000);
  await recent;
});

test("a request leaves no timer, and no listener on the caller's signal", async () => {
  const clock = new FakeClock();
  const listeners = new Set();
  const signal = Object.assign(new AbortController().signal, {
    addEventListener: (_: string, listener: unknown) => listeners.add(listener),
    removeEventListener: (_: string, listener: unknown) => listeners.delete(listener),
  });
  for (const status of [200, 500]) {
    const { kv } = createClient({ clock, fetch: async () => new Response("[]", { status }) });
    const read = kv.get("a", { signal }).catch(String);
    assert.deepEqual([listeners.size, clock.sleeps.size], [1, 1]);
    await read;
    assert.deepEqual([listeners.size, clock.sleeps.size], [0, 0]);
  }
});

test("a token function is asked for each request that has no token of its own", async () => {
  const agent = new FakeAgent(() => ({ body: [] }));
  const tokens = ["a", Promise.resolve("b"), undefined];
  const { kv } = createClient({ fetch: agent.fetch, token: () => tokens.shift() });
  for (const options of [{}, { token: "own" }, { token: "" }, {}, {}]) await kv.get("k", options);
  assert.deepEqual(
    agent.asked.map(({ headers }) => headers.get("X-Consul-Token")),
    ["a", "own", null, "b", null],
  );
});

test("a program that replaces the transport's method token is asked in place of its token function", async () => {
  const agent = new FakeAgent(() => ({ body: [] }));
  const { kv, transport } = createClient({ fetch: agent.fetch, token: () => "first" });
  transport.token = async () => "replaced";
  await kv.get("k");
  assert.equal(agent.asked[0]!.headers.get("X-Consul-Token"), "replaced");
});

test("a reply is progress for a replica, but the text of an error is not", async () => {
  for (const status of [200, 500]) {
    let pieces = 0;
    const { transport } = createClient({ fetch: async () => new Response("[]", { status }) });
    await transport.read("kv/a", { onProgress: () => pieces++ } as object).catch(() => {});
    assert.equal(pieces, status === 200 ? 1 : 0);
  }
});

test("nothing is sent if the token function fails or is late", async () => {
  const agent = new FakeAgent(() => ({ body: "true" }));
  let give!: (token: string) => void;
  for (const token of [() => Promise.reject(new Error("sealed")), () => new Promise<string>((done) => (give = done))])
    await assert.rejects(
      createClient({ fetch: agent.fetch, token, silenceMs: 1 }).kv.put("a", "b"),
      (error) => isOutage(error) && /the token function failed: [^;]*$/.test(`${error}`),
    );
  give("late");
  await settle();
  assert.deepEqual(agent.lines, []);
});

test("a clock that only skips pauses does not end requests", async () => {
  const fetch = () => new Promise<Response>((resolve) => setTimeout(() => resolve(Response.json(true))));
  assert.equal(await createClient({ fetch, clock: { sleep: async () => {} } }).kv.put("a", "1"), true);
});
