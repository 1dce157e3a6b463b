// The keys of a client with `address` never make a write fail.
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { startTestAgent } from "../../../runtimes/testing/index.ts";
import { createClient } from "../../../src/client/index.ts";
import { HEADER_KEYS_MAX, KEYLESS_MS } from "../../../src/client/retries-and-timeouts.ts";

type Front = (url: string, pass: () => Promise<Response>) => Response | Promise<Response>;

/** A client whose requests in the strict form meet `state.front`. `count` returns the forms of one increment. */
async function counter(t: TestContext, skewMs = 0) {
  const agent = await startTestAgent();
  t.after(() => agent.close());
  const state = { front: ((_, pass) => pass()) as Front, nowMs: 0, counted: 0 };
  const forms: string[] = [];
  const { kv } = createClient({
    address: "http://agent.test",
    clock: { now: () => state.nowMs, wall: () => Date.now() + skewMs, random: () => 0.5 },
    async fetch(url, init) {
      const isStrict = url.includes("/v1/once/");
      const hasHeader = new Headers(init.headers).has("idempotency-key");
      forms.push(init.method === "GET" ? "ask" : isStrict ? "strict" : hasHeader ? "header" : "plain");
      const pass = async () => Object.defineProperty(await agent.fetch(url, init), "type", { value: "cors" });
      return isStrict ? state.front(url, pass) : pass();
    },
  });
  const count = async (options = {}): Promise<string> => {
    forms.length = 0;
    assert.equal((await kv.increment("n", options)).value, ++state.counted);
    return forms.join();
  };
  const warm = async (): Promise<void> => {
    for (let n = 0; n < HEADER_KEYS_MAX; n++) assert.equal(await count(), "header");
  };
  return { kv, state, forms, count, warm };
}

const refusal = (said: string) => new Response("", { status: 412, headers: { "X-Proconsul-Idempotency": said } });
const broken = () => Promise.reject(new TypeError("fetch failed"));

test("a proxy that does not pass the strict form is asked ever more rarely", async (t) => {
  const fronts = [401, 404, 502, 200].map((status) => () => new Response("<html>", { status }));
  for (const front of [...fronts, () => Response.redirect("http://login.test/"), broken]) {
    const { state, count, warm } = await counter(t);
    state.front = front;
    await warm();
    const forms = [];
    for (let n = 0; n < 4; n++, state.nowMs += KEYLESS_MS) forms.push(await count());
    assert.deepEqual(forms, ["ask,header", "ask,header", "header", "ask,header"]);
  }
});

test("a write goes on with the header if the table is full, or Consul has taken the address", async (t) => {
  for (const [front, next] of [
    [() => refusal("full"), "strict,header"],
    [() => refusal("unsupported"), "header"],
    [() => new Response("Invalid URL path", { status: 404 }), "header"],
  ] as const) {
    const { state, count, warm } = await counter(t);
    await warm();
    assert.equal(await count(), "ask,strict");
    state.front = front;
    assert.deepEqual([await count(), await count()], ["strict,header", next]);
  }
});

test("a wrong clock costs one request, and a large value takes the header", async (t) => {
  const { kv, forms, count, warm } = await counter(t, 3_600_000);
  await warm();
  assert.deepEqual([await count(), await count()], ["ask,strict,header", "strict"]);
  assert.equal(await kv.put("large", "x".repeat(100_000), { cas: 0 }), true);
  assert.deepEqual(forms, ["strict", "header"]);
});

test("a call that waits for over a minute is strict, and is not sent again after a late refusal", async (t) => {
  const { kv, state, count } = await counter(t);
  const { signal } = new AbortController();
  assert.deepEqual([await count({ signal }), await count({ signal })], ["header", "ask,strict"]);
  state.front = (_, pass) => pass().then(() => ((state.nowMs += 60_000), refusal("expired")));
  await assert.rejects(kv.increment("n", { signal }), { mayHaveHappened: true });
  state.front = (_, pass) => pass();
  state.counted++;
  assert.equal(await count(), "strict");
});

test("a page of another origin never sends the header, and the strict form only if CORS allows it", async (t) => {
  const [allowed, refused] = await Promise.all([counter(t), counter(t)]);
  Object.assign(globalThis, { origin: "https://page.test" });
  t.after(() => Reflect.deleteProperty(globalThis, "origin"));
  refused.state.front = broken;
  // The program's own `fetch` has yet to show that it is no mock.
  assert.deepEqual([await allowed.count(), await refused.count()], ["plain", "plain"]);
  assert.deepEqual([await allowed.count(), await allowed.count()], ["ask,strict", "strict"]);
  assert.deepEqual([await refused.count(), await refused.count()], ["ask,plain", "plain"]);
});
