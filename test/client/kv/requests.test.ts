// What `put` does with values that its types forbid, as plain JavaScript can pass them.
import assert from "node:assert/strict";
import { test } from "node:test";
import { startTestAgent } from "../../../runtimes/testing/index.ts";
import { json, text } from "../../../src/client/index.ts";

test("a value whose content would be lost is refused, and the key keeps its value", async () => {
  await using agent = await startTestAgent();
  const { kv } = agent.client;
  const entry = kv.entry("k", text);
  await entry.set("kept");
  const values = [
    { a: 1 },
    [{ a: 1 }],
    [1, {}],
    Promise.resolve("a"),
    new Map([["a", 1]]),
    new Set("a"),
    new Response("a"),
  ];
  for (const value of values as never[])
    for (const write of [() => kv.put("k", value), () => kv.put("k", value, { ttlMs: 60_000 }), () => entry.set(value)])
      await assert.rejects(write, /k: (a value must be text or bytes|the value is a promise)/);
  await assert.rejects(
    entry.update(() => ({ a: 1 }) as never),
    /must be text or bytes/,
  );
  await assert.rejects(agent.client.txn([{ KV: { Verb: "set", Key: "k", Value: { a: 1 } as never } }]), {
    status: 400,
  });
  assert.equal((await entry.get()).value, "kept");
});

test("a forgotten await does not overwrite a JSON value", async () => {
  await using agent = await startTestAgent();
  const entry = agent.client.kv.entry("k", json());
  await entry.set({ a: 1 });
  await assert.rejects(entry.set(Promise.resolve({ a: 2 })), /await it first/);
  assert.deepEqual((await entry.get()).value, { a: 1 });
});

test("a value that has a text or bytes of its own is stored", async () => {
  await using agent = await startTestAgent();
  const entry = agent.client.kv.entry("k", text);
  for (const [value, stored] of [
    [7, "7"],
    [true, "true"],
    ["[object Object]", "[object Object]"],
    [new URL("https://example.com/a"), "https://example.com/a"],
    [{ toString: () => "own" }, "own"],
    [new Error("got [object Object]"), "Error: got [object Object]"],
    [new Blob(["blob"]), "blob"],
    [new Blob(["stream"]).stream(), "stream"],
    [new Uint8Array([97]).buffer, "a"],
  ]) {
    await entry.set(value as never);
    assert.equal((await entry.get()).value, stored);
  }
});

test("a lock is taken and released even if its value is an object", async () => {
  await using agent = await startTestAgent();
  const entry = agent.client.kv.entry("k", text);
  const lock = await agent.client.lock("k", { value: { host: "a" } as never });
  assert.ok((await entry.get()).session);
  await lock.release();
  assert.ok(!(await entry.get()).session);
});
