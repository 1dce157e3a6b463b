// Streaming watches: assembling messages, resuming from the last id, and falling back to long polling.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createClient, text } from "../../../src/client/index.ts";
import { FakeClock, settle, until } from "../fake-clock.ts";
import { FakeConsul } from "../fake-consul.ts";

const entry = (Key: string, value: string): object => ({
  Key,
  Value: btoa(value),
  Flags: 0,
  LockIndex: 0,
  ModifyIndex: 7,
});
const put = (key: string, value: string): object => ({ Op: "put", Key: key, Index: 7, Value: entry(key, value) });
const gone = (key: string): object => ({ Op: "delete", Key: key, Index: 7 });
const event = (Event: string, ID: string, more: object = {}): string =>
  `event: ${Event}\ndata: ${JSON.stringify({ Event, ID, Index: 7, ...more })}\n\n`;
const state = (id: string, ...Changes: object[]): string => event("state", id, { Part: 0, More: false, Changes });

/** One connection's messages, and whether it then stays open, ends or breaks. */
interface Connection {
  says: string[];
  end: "open" | "ends" | "breaks";
}

/** Returns a client that gets these streams in order, and a log of its requests. */
function served(...answers: (Connection | Response | Error)[]): {
  client: ReturnType<typeof createClient>;
  asked: string[];
} {
  const asked: string[] = [];
  const client = createClient({
    clock: {
      sleep: (ms, signal) =>
        new Promise((resolve) => {
          // Pauses end quickly, and timeouts never fire.
          if (ms < 4_000) setTimeout(resolve, 1);
          signal?.addEventListener("abort", () => resolve());
        }),
    },
    fetch: async (url, init) => {
      const { pathname, searchParams } = new URL(url);
      asked.push(`${pathname} ${searchParams.get("since") ?? searchParams.get("index") ?? ""}`.trim());
      const answer = answers.shift();
      if (answer instanceof Error) throw answer;
      if (answer instanceof Response) return answer;
      const { says, end } = answer ?? { says: [], end: "open" };
      const body = new ReadableStream<Uint8Array>({
        async start(controller) {
          // Split at arbitrary points, because chunks need not align with messages.
          for (const each of says.join("").match(/[\s\S]{1,17}/g) ?? [])
            controller.enqueue(new TextEncoder().encode(each));
          init.signal?.addEventListener("abort", () => controller.error(new Error("aborted")));
          if (end === "ends") controller.close();
          if (end === "breaks") setTimeout(() => controller.error(new Error("connection reset")), 5);
        },
      });
      return new Response(body, { headers: { "Content-Type": "text/event-stream" } });
    },
  });
  return { client, asked };
}

/** Collects the first `count` states of a prefix. */
async function seen(client: ReturnType<typeof createClient>, count: number): Promise<Record<string, string>[]> {
  const values: Record<string, string>[] = [];
  const tree = client.kv.followTree("p/", text, { background: true });
  for await (const { value } of tree.changes()) {
    values.push(Object.fromEntries(value));
    if (values.length === count) break;
  }
  return values;
}

test("watch stream: the client yields the whole value after a multi-part state, a put or a delete", async () => {
  const { client, asked } = served({
    says: [
      event("state", "", { Part: 0, More: true, Changes: [put("p/b", "1")] }),
      event("state", "7.x", { Part: 1, More: false, Changes: [put("p/a", "1")] }),
    ],
    end: "open",
  });
  assert.deepEqual(await seen(client, 1), [{ a: "1", b: "1" }]);
  assert.deepEqual(asked, ["/v1/watch/kv/p/"]);
  await client.close();
});

test("watch stream: a broken stream resumes from its last ID without duplicates", async () => {
  const { client, asked } = served(
    { says: [state("1.x", put("p/a", "1"))], end: "breaks" },
    new TypeError("fetch failed"),
    { says: [event("progress", "2.x"), event("change", "3.x", { Changes: [put("p/b", "1")] })], end: "ends" },
    { says: [": alive\n\n", event("end", "", { Reason: "no leader" })], end: "open" },
    {
      says: [event("compacted", "", { Reason: "long ago" }), state("9.x", put("p/a", "1"), put("p/b", "1"))],
      end: "breaks",
    },
    { says: [event("change", "10.x", { Changes: [gone("p/a")] })], end: "open" },
  );
  const key = (value: Record<string, string>): string => Object.keys(value).join();
  const values: string[] = [];
  const tree = client.kv.followTree("p/", text, { background: true });
  for await (const { value } of tree.changes()) {
    const now = key(Object.fromEntries(value));
    if (values.at(-1) !== now) values.push(now);
    if (now === "b") break;
  }
  assert.equal(values.at(-1), "b");
  // `changes` may skip brief states, but must never show one that did not exist.
  for (const value of values) assert.match(value, /^(a|a,b|b)$/);
  assert.deepEqual(
    asked.map((line) => line.split(" ")[1]),
    [undefined, "1.x", "1.x", "3.x", "3.x", "9.x"],
  );
  await client.close();
});

test("a watch stream that breaks during a multi-part state discards the partial state and restarts", async () => {
  const { client, asked } = served(
    { says: [state("1.x", put("p/a", "1"), put("p/b", "1"))], end: "breaks" },
    {
      says: [event("compacted", ""), event("state", "", { Part: 0, More: true, Changes: [put("p/a", "2")] })],
      end: "breaks",
    },
    { says: [state("3.x", put("p/a", "2"), put("p/b", "2"))], end: "open" },
  );
  assert.deepEqual(await seen(client, 2), [
    { a: "1", b: "1" },
    { a: "2", b: "2" },
  ]);
  assert.deepEqual(asked, ["/v1/watch/kv/p/", "/v1/watch/kv/p/ 1.x", "/v1/watch/kv/p/"]);
  await client.close();
});

test("watch stream: a large message in many chunks is joined once, not once per chunk", async () => {
  const says = state("1.x", put("p/a", "x".repeat(30_000)));
  const { client } = served({ says: [says], end: "open" });
  const own = Object.getOwnPropertyDescriptor(String.prototype, "split") as PropertyDescriptor;
  // oxlint-disable-next-line no-extend-native -- the test restores it
  const become = (value: unknown): unknown => Object.defineProperty(String.prototype, "split", { ...own, value });
  const split = own.value as (separator: string) => string[];
  let searched = 0;
  become(function (this: string, separator: string): string[] {
    searched += this.length;
    return split.call(this, separator);
  });
  try {
    assert.equal((await seen(client, 1))[0]?.["a"]?.length, 30_000);
  } finally {
    become(split);
  }
  assert.ok(searched >= says.length && searched < 3 * says.length, `${searched} of ${says.length} characters`);
  await client.close();
});

test("watch stream: message boundaries are found however the stream is chunked", async () => {
  const whole = state("1.x", put("p/a", "1")) + event("change", "2.x", { Changes: [put("p/b", "é")] });
  const bytes = new TextEncoder().encode(whole);
  for (const size of [1, 2, 3, bytes.length]) {
    const pieces = Array.from({ length: Math.ceil(bytes.length / size) }, (_, at) =>
      bytes.slice(at * size, (at + 1) * size),
    );
    const body = new ReadableStream<Uint8Array>({
      start: (controller) => pieces.forEach((piece) => controller.enqueue(piece)),
    });
    const { client } = served(new Response(body, { headers: { "Content-Type": "text/event-stream" } }));
    const tree = client.kv.followTree("p/", text, { background: true });
    await until(() => tree.lookup().value?.size === 2);
    await client.close();
  }
});

test("watch stream: a comment before the first state does not count as an answer", async () => {
  const { client, asked } = served({ says: [": alive\n\n"], end: "open" });
  const tree = client.kv.followTree("p/", text, { background: true });
  await until(() => asked.length > 0);
  await new Promise((resolve) => setTimeout(resolve, 5));
  assert.deepEqual([tree.lookup().source, tree.lookup().stale], ["none", true]);
  await client.close();
});

test("the client falls back to long polls if the stream gets a 404, a wrong content type or repeated 500s", async () => {
  const list = (value: string): Response =>
    Response.json([entry("p/a", value)], { headers: { "X-Consul-Index": "7", "X-Consul-KnownLeader": "true" } });
  for (const refusals of [
    [new Response("Invalid URL path", { status: 404 })],
    [new Response("<html>", { headers: { "Content-Type": "text/html" } })],
    [500, 502, 500].map((status) => new Response("no", { status })),
  ]) {
    const tries = refusals.length;
    const { client, asked } = served(...refusals, list("1"), new Response("later", { status: 500 }));
    assert.deepEqual(await seen(client, 1), [{ a: "1" }]);
    assert.deepEqual(asked.slice(0, tries + 1), [...refusals.map(() => "/v1/watch/kv/p/"), "/v1/kv/p/"]);
    await client.close();
  }
});

test("the client falls back to long polls after four seconds if a proxy buffers the stream", async () => {
  for (const isOpen of [true, false]) {
    const clock = new FakeClock();
    const consul = new FakeConsul(clock);
    consul.instances = [{ id: "a" }];
    const held = new Response(new ReadableStream(), { headers: { "Content-Type": "text/event-stream" } });
    const client = createClient({
      clock,
      fetch: (url, init) =>
        url.includes("/v1/watch/")
          ? isOpen
            ? Promise.resolve(held)
            : new Promise(() => {})
          : consul.agent.fetch(url, init),
    });
    const web = client.discover("web", { background: true });
    await settle();
    await clock.advance(4_000);
    await until(() => web.lookup().source === "server");
    await client.close();
  }
});

test("the client watches a typed key over the stream, but long-polls a query with `near`", async () => {
  const { client, asked } = served({
    says: [state("1.x"), event("change", "2.x", { Changes: [put("k", "v")] })],
    end: "open",
  });
  const values: (string | null)[] = [];
  const over = new AbortController();
  for await (const { value } of client.kv.entry("k", text).watch({ signal: over.signal })) {
    values.push(value);
    if (value === "v") break;
  }
  over.abort();
  assert.deepEqual(values, [null, "v"]);
  assert.deepEqual(asked, ["/v1/watch/kv/k"]);
  const near = served();
  near.client.discover("web", { near: "_agent", background: true });
  await until(() => near.asked.length > 0);
  assert.deepEqual(near.asked, ["/v1/health/service/web"]);
  await near.client.close();
  await client.close();
});
