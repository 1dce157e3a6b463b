// Programs test themselves with simple stand-ins for `fetch` and the clock.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createClient } from "../../src/client/index.ts";
import { settle } from "./fake-clock.ts";

const kvWith = (reply: () => Response) => createClient({ fetch: async () => reply() }).kv;

test("a mock's headers need only `get`", async () => {
  const reply = { ok: true, status: 200, headers: { get: () => null }, text: async () => '["a"]' };
  assert.deepEqual((await kvWith(() => reply as unknown as Response).keys("")).value, ["a"]);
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

test("a clock's `now` may be a method that uses `this`", async () => {
  const clock = {
    nowMs: 0,
    now() {
      return this.nowMs;
    },
    sleep: () => new Promise<void>(() => {}),
  };
  const { kv } = createClient({ fetch: () => settle(1).then(() => Response.json(true)), clock });
  assert.equal(await kv.put("a", ""), true);
});

test("a call that waits its turn has the headers from when it was made", async () => {
  const headers = { "X-Trace": "" };
  const seen: unknown[] = [];
  const fetch = async (_: string, init: RequestInit) => {
    seen.push(new Headers(init.headers).get("X-Trace"));
    return Response.json(true);
  };
  const { kv } = createClient({ fetch, headers, concurrency: 1 });
  await Promise.all(["1", "2", "3"].map((trace) => kv.put((headers["X-Trace"] = trace), "")));
  assert.deepEqual(seen, ["1", "2", "3"]);
});
