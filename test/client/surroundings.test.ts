// What a program's environment and framework hand to the client: unset options, and a `fetch` that caches.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createClient, text } from "../../src/client/index.ts";
import { startTestAgent } from "../../runtimes/testing/index.ts";

test("an option that is undefined counts as absent, and so does an empty address", async () => {
  const agent = await startTestAgent({ fetch: () => new Response() });
  const clock = { now: undefined, wall: undefined, sleep: undefined, random: undefined };
  const client = createClient({ fetch: agent.fetch, address: undefined, token: undefined, clock });
  try {
    for (const each of [client, createClient({ address: "" })])
      assert.deepEqual(each.transport.identity({}), createClient().transport.identity({}));
    await client.kv.put("a", "1", { cas: undefined, flags: undefined });
    assert.equal((await client.kv.follow("a", text, { timeoutMs: undefined }).ready()).value, "1");
    await (await client.lock("lock", { ...clock, sessionTtlMs: undefined })).release();
    await client.registerUrl("api", "http://127.0.0.1/", { Check: { HTTP: undefined, Interval: undefined } });
    const [check] = await (await agent.fetch("/v1/health/checks/api")).json();
    assert.deepEqual([check.Type, check.Interval], ["http", "10s"]);
  } finally {
    await client.close();
    await agent.close();
  }
});

// test/system/frameworks/next.slow.ts shows the effect in Next.js itself.
test("every request to the agent opts out of the cache and the memoization of Next.js, without `cache`", async () => {
  const agent = await startTestAgent();
  const sent = [];
  const client = createClient({ fetch: (url, init) => (sent.push(init), agent.fetch(url, init)) });
  try {
    await client.kv.put("a", "1");
    await client.kv.get("a", { silenceMs: Infinity });
    await client.kv.follow("a", text).ready();
    await client.discover("consul", { background: false }).ready();
    assert.ok(sent.length >= 4);
    for (const init of sent)
      assert.deepEqual([init.next, Boolean(init.signal), "cache" in init], [{ internal: true }, true, false]);
  } finally {
    await client.close();
    await agent.close();
  }
});
