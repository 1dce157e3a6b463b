// Programs test themselves with simple stand-ins for `fetch` and the clock.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createClient } from "../../src/client/index.ts";
import { settle } from "./fake-clock.ts";

const kvWith = (reply: () => Response) => createClient({ fetch: async () => reply() }).kv;
const notFound = (headers = {}) => new Response("Not Found", { status: 404, headers });

test("a mock of fetch may word its 404 as it likes", async () => {
  for (const reply of [notFound, () => Response.json({ error: "no such key" }, { status: 404 })])
    assert.equal((await kvWith(reply).get("a")).value, null);
});

test("a mock of fetch may answer a write with nothing", async () => {
  await assert.doesNotReject(kvWith(() => new Response()).delete("a"));
});

test("a mock's headers need only `get`", async () => {
  const reply = { ok: true, status: 200, headers: { get: () => null }, text: async () => '["a"]' };
  assert.deepEqual((await kvWith(() => reply as unknown as Response).keys("")).value, ["a"]);
});

test("a 404 with any trace of a network is not a mock's", async () => {
  const traces = [
    { Date: "today" },
    { "Content-Length": "9" },
    { "Transfer-Encoding": "chunked" },
    { Connection: "close" },
  ];
  const fetched = Object.defineProperty(notFound(), "url", { value: "http://127.0.0.1/v1/kv/a" });
  for (const reply of [fetched, ...traces.map(notFound)])
    await assert.rejects(kvWith(() => reply).get("a"), { isStranger: true });
});

test("a client that has reached an agent takes no reply for a mock's", async () => {
  const replies = [Response.json([], { headers: { "X-Consul-Default-Acl-Policy": "allow" } }), notFound()];
  const kv = kvWith(() => replies.shift()!);
  await kv.get("a");
  await assert.rejects(kv.get("a"), { isStranger: true });
});

function skippingClock() {
  let nowMs = 0;
  return { now: () => nowMs, sleep: async (ms: number) => void (nowMs += ms) };
}

test("a clock whose sleep jumps ahead ends no call, even a queued one", async () => {
  const fetch = () => settle(1).then(() => Response.json(true));
  const { kv } = createClient({ fetch, clock: skippingClock(), concurrency: 1 });
  assert.deepEqual(await Promise.all(["a", "b", "c"].map((key) => kv.put(key, ""))), [true, true, true]);
});

test("with such a clock, silence is measured in real time", async () => {
  const { kv } = createClient({ fetch: () => new Promise<never>(() => {}), clock: skippingClock(), silenceMs: 1 });
  await assert.rejects(kv.get("a"), /no answer within 1 ms/);
});
