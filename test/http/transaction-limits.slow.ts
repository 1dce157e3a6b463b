// The limits on the number of keys that a transaction returns, at each limit and just past it.
// Runner: every change
import assert from "node:assert/strict";
import { test } from "node:test";
import { SqlBlobs } from "../../runtimes/cloudflare/storage/blobs.ts";
import { SqlLogStore } from "../../runtimes/cloudflare/storage/log-store.ts";
import { createTables } from "../../runtimes/cloudflare/storage/schema.ts";
import { SqlTables } from "../../runtimes/cloudflare/storage/tables.ts";
import { FakeStorage } from "../runtimes/cloudflare/fake-storage.ts";
import { startTestAgent, type TestAgent } from "../support/agent.ts";

const kv = (Verb: string, Key: string): object => ({ KV: { Verb, Key } });

/** Stores `count` keys under a prefix. Returns operations that read each of them four times. */
async function trees(agent: TestAgent, prefix: string, count: number): Promise<object[]> {
  for (let from = 0; from < count; from += 125) {
    const sets = Array.from({ length: 125 }, (_, at) => kv("set", `${prefix}${from + at}`));
    assert.equal((await agent.fetch("PUT", "/v1/txn", sets)).status, 200);
  }
  return Array.from({ length: 4 }, () => kv("get-tree", prefix));
}

/** @param others each of them has one result. */
async function assertLimit(agent: TestAgent, full: object[], limit: number, others: object[] = []): Promise<void> {
  await agent.fetch("PUT", "/v1/kv/extra", "");
  const past = await agent.fetch("PUT", "/v1/txn", [...others, ...full, kv("get-tree", "extra")]);
  assert.equal(past.status, 413);
  assert.match(past.text, new RegExp(`more than ${limit} keys`));
  assert.equal((await agent.fetch("GET", "/v1/kv/written")).status, 404);
  const at = await agent.fetch("PUT", "/v1/txn", [...others, ...full]);
  assert.deepEqual([at.status, JSON.parse(at.text).Results.length], [200, limit + others.length]);
}

test("a transaction returns at most 500,000 keys, or 100,000 if it writes", async (t) => {
  const agent = await startTestAgent();
  t.after(() => agent.stop());
  const some = await trees(agent, "a/", 25_000);
  const more = await trees(agent, "b/", 100_000);
  await assertLimit(agent, [...some, ...more], 500_000);
  await assertLimit(agent, some, 100_000, [kv("set", "written")]);
  assert.equal((await agent.fetch("GET", "/v1/kv/written")).status, 200);
});

test("on a Worker's storage, a transaction returns at most 100,000 keys", async (t) => {
  const storage = new FakeStorage();
  createTables(storage.sql);
  const log = new SqlLogStore(storage);
  const blobs = new SqlBlobs(storage);
  const tables = new SqlTables(storage);
  const agent = await startTestAgent({ log, blobs, platform: { tables } });
  t.after(() => agent.stop());
  await assertLimit(agent, await trees(agent, "a/", 25_000), 100_000);
});
