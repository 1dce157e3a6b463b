// A replica's default limit counts silence, and the program's own limit says when the answer was still arriving.
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { createClient, longPolls, text } from "../../../src/client/index.ts";
import { FakeClock, settle, until } from "../fake-clock.ts";

const ADDRESS = "http://agent.test:8500";
const SILENT = `TimeoutError: no answer within 5000 ms from ${ADDRESS}`;

const entry = (Key: string, value: string) => ({ Key, Value: btoa(value), Flags: 0, LockIndex: 0, ModifyIndex: 7 });
const event = (Event: string, key: string, value: string): string => {
  const Changes = [{ Op: "put", Key: key, Value: entry(key, value) }];
  const fields = Event === "state" ? { Part: 0, More: false } : {};
  return `data: ${JSON.stringify({ Event, ID: "7.a", Of: `kv/${key}`, Index: 7, ...fields, Changes })}\n\n`;
};
const listOf = (key: string, value: string): string => JSON.stringify([entry(key, value)]);

/** A client whose replies the test writes piece by piece. */
function slowAgent(t: TestContext, options = {}) {
  const clock = new FakeClock();
  const bodies: ReadableStreamDefaultController<Uint8Array>[] = [];
  const client = createClient({
    ...options,
    address: ADDRESS,
    clock,
    async fetch(url) {
      if (url.includes("index=")) return new Promise<never>(() => {});
      const type = url.includes("/v1/watch") ? "text/event-stream" : "application/json";
      const body = new ReadableStream<Uint8Array>({ start: (stream) => void bodies.push(stream) });
      return new Response(body, { headers: { "Content-Type": type, "X-Consul-Index": "7" } });
    },
  });
  t.after(() => client.close());
  const pass = async (ms: number): Promise<void> => {
    await settle();
    await clock.advance(ms);
    await settle();
  };
  /** Sends a piece each second, on the connection that is the newest at the start. */
  const trickle = async (whole: string, pieces: number, { ends = false, at = -1 } = {}): Promise<void> => {
    await settle();
    const body = bodies.at(at)!;
    const edge = (piece: number): number => Math.floor((whole.length * piece) / pieces);
    for (let piece = 0; piece < pieces; piece++) {
      await pass(1000);
      body.enqueue(new TextEncoder().encode(whole.slice(edge(piece), edge(piece + 1))));
    }
    if (ends) body.close();
    await settle();
  };
  return { client, bodies, pass, trickle };
}

/** Shows how a `ready()` stands: its value, its error, or undefined while it waits. */
function outcomeOf(ready: Promise<{ value: unknown; error: unknown }>): () => unknown {
  let outcome: unknown;
  ready.then(
    ({ value, error }) => (outcome = error ? [value, `${error as Error}`] : value),
    (error) => (outcome = String(error)),
  );
  return () => outcome;
}

const MANNERS = [
  { name: "a stream", client: {}, replica: {}, reply: event("state", "a", "one"), ends: false },
  { name: "polls", client: { watchSource: longPolls }, replica: {}, reply: listOf("a", "one"), ends: true },
  { name: "a refresh", client: {}, replica: { background: false }, reply: listOf("a", "one"), ends: true },
];

for (const { name, client: options, replica, reply, ends } of MANNERS) {
  test(`with ${name}, ready waits for as long as the answer is arriving`, async (t) => {
    const { client, bodies, trickle } = slowAgent(t, options);
    const first = outcomeOf(client.kv.follow("a", text, replica).ready());
    await trickle(reply, 8, { ends });
    assert.deepEqual([first(), bodies.length], ["one", 1]);
  });

  test(`with ${name}, an answer that stalls is reported after 5 s of silence, with the agent's address`, async (t) => {
    const { client, pass, trickle } = slowAgent(t, options);
    const outcome = outcomeOf(client.kv.follow("a", text, replica).ready());
    await trickle(reply.slice(0, 40), 8);
    await pass(4900);
    assert.equal(outcome(), undefined);
    await pass(100);
    assert.match(String(outcome()), /no answer within 5000 ms/);
    assert.ok(String(outcome()).includes(ADDRESS), String(outcome()));
  });

  test(`with ${name}, the program's own limit holds, and its error says that the replica is loading`, async (t) => {
    const { client, pass, trickle } = slowAgent(t, options);
    const outcome = outcomeOf(client.kv.follow("a", text, { ...replica, timeoutMs: 3500 }).ready());
    await trickle(reply.slice(0, 40), 3);
    await pass(500);
    assert.equal(outcome(), `TimeoutError: the replica is still loading from ${ADDRESS} after 3500 ms (timeoutMs)`);
  });
}

test("after a first load has broken off, the next one outlasts a pause of the link", async (t) => {
  const { client, bodies, pass, trickle } = slowAgent(t, { watchSource: longPolls });
  const replica = client.kv.follow("a", text);
  const reply = listOf("a", "one");
  outcomeOf(replica.ready());
  await trickle(reply.slice(0, 40), 2);
  while (bodies.length < 2) await pass(500);
  await trickle(reply.slice(0, 40), 2);
  await pass(10_000);
  await trickle(reply.slice(40), 2, { ends: true, at: 1 });
  assert.deepEqual([(await replica.ready()).value, bodies.length], ["one", 2]);
});

test("a second caller joins a long first read, and starts no other", async (t) => {
  const { client, bodies, trickle } = slowAgent(t);
  const replica = client.kv.follow("a", text, { background: false });
  const reply = listOf("a", "one");
  const first = outcomeOf(replica.ready());
  await trickle(reply.slice(0, 40), 7);
  const second = outcomeOf(replica.ready());
  await trickle(reply.slice(40), 2, { ends: true, at: 0 });
  await until(() => second() !== undefined);
  assert.deepEqual([first(), second(), bodies.length], ["one", "one", 1]);
});

test("a caller with an old value gets it after 5 s, and the long refresh goes on", async (t) => {
  const { client, pass, trickle } = slowAgent(t);
  const replica = client.kv.follow("a", text, { background: false });
  await Promise.all([replica.ready(), trickle(listOf("a", "one"), 1, { ends: true })]);
  await pass(10_000);
  const outcome = outcomeOf(replica.ready());
  await trickle(listOf("a", "two"), 8, { ends: true });
  const loading = `TimeoutError: the replica is still loading from ${ADDRESS} after 5000 ms (timeoutMs)`;
  assert.deepEqual([outcome(), replica.lookup().value], [["one", loading], "two"]);
});

test("a replica waits behind the long state of another on their stream", async (t) => {
  const { client, trickle } = slowAgent(t);
  const outcomes = ["a", "b"].map((key) => outcomeOf(client.kv.follow(key, text).ready()));
  await trickle(event("state", "a", "one"), 8);
  await trickle(event("state", "b", "two"), 1);
  assert.deepEqual([outcomes[0]!(), outcomes[1]!()], ["one", "two"]);
});

test("a later replica gets a stream while the first message of another is still arriving", async (t) => {
  const { client, trickle } = slowAgent(t);
  client.kv.follow("a", text);
  await trickle(event("state", "a", "one").slice(0, 40), 2);
  const outcome = outcomeOf(client.kv.follow("b", text).ready());
  await trickle(event("state", "b", "two"), 1);
  assert.equal(outcome(), "two");
});

for (const [size, pieces, changes] of [
  ["short", 1, 5],
  ["long", 2, 5],
] as const)
  test(`the ${size} changes of another replica do not hide a query that hangs`, async (t) => {
    const { client, trickle } = slowAgent(t);
    client.kv.follow("a", text);
    const outcome = outcomeOf(client.kv.follow("b", text).ready());
    await trickle(event("state", "a", "one"), 1);
    for (let change = 0; change < changes; change++) await trickle(event("change", "a", `${change}`), pieces);
    assert.equal(outcome(), SILENT);
  });

test("a transfer that breaks again and again ends the wait", async (t) => {
  const { client, bodies, pass, trickle } = slowAgent(t);
  const outcome = outcomeOf(client.kv.follow("a", text).ready());
  for (let breaks = 0; breaks < 8 && !outcome(); breaks++) {
    await trickle("data: {", 2);
    const count = bodies.length;
    bodies.at(-1)!.error(new Error("connection reset"));
    while (bodies.length === count && !outcome()) await pass(250);
  }
  assert.equal(outcome(), "Error: connection reset");
});

test("a refresh's answer is as old as its request, so a slow one is not used for longer", async (t) => {
  const { client, bodies, pass, trickle } = slowAgent(t);
  const replica = client.kv.follow("a", text, { background: false });
  void replica.ready();
  await trickle(listOf("a", "one"), 3, { ends: true });
  await pass(2000);
  const { value, ageMs } = await replica.ready();
  assert.deepEqual([value, ageMs, bodies.length], ["one", 5000, 1]);
  await pass(1);
  const next = outcomeOf(replica.ready());
  await trickle(listOf("a", "two"), 1, { ends: true });
  assert.equal(next(), "two");
});

test("those who wait together share a refresh, also one that takes longer than freshMs", async (t) => {
  const { client, bodies, trickle } = slowAgent(t);
  const replica = client.kv.follow("a", text, { background: false, freshMs: 500 });
  const outcomes = [1, 2, 3].map(() => outcomeOf(replica.ready()));
  await trickle(listOf("a", "one"), 2, { ends: true });
  await until(() => bodies.length > 1 || outcomes.every((outcome) => outcome() === "one"));
  assert.equal(bodies.length, 1);
});
