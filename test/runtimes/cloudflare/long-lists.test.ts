// A long list of keys is read from an object's SQLite only as fast as its client takes it.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { SqlBlobs } from "../../../runtimes/cloudflare/storage/blobs.ts";
import { SqlLogStore } from "../../../runtimes/cloudflare/storage/log-store.ts";
import { createTables } from "../../../runtimes/cloudflare/storage/schema.ts";
import { SqlTables } from "../../../runtimes/cloudflare/storage/tables.ts";
import { text } from "../../../src/util/bytes.ts";
import { startTestAgent, type TestAgent } from "../../support/agent.ts";
import { FakeStorage } from "./fake-storage.ts";

const KEYS = Array.from({ length: 1200 }, (_, at) => `k/${1000 + at}`);
const VALUE = btoa("x".repeat(1500));

let agent: TestAgent;
/** The rows of the store that have been taken from cursors. */
let taken = 0;

before(async () => {
  const storage = new FakeStorage();
  createTables(storage.sql);
  const { exec } = storage.sql;
  storage.sql.exec = (query, ...bindings) => {
    const cursor = exec(query, ...bindings);
    function* raw(): ReturnType<typeof cursor.raw> {
      for (const row of cursor.raw()) yield (taken++, row);
    }
    return /^SELECT (k|CASE)/.test(query) ? { ...cursor, raw } : cursor;
  };
  const log = new SqlLogStore(storage);
  const blobs = new SqlBlobs(storage);
  const tables = new SqlTables(storage);
  agent = await startTestAgent({ log, blobs, platform: { tables, turnRows: 64 } });
  for (let at = 0; at < KEYS.length; at += 100) {
    const sets = KEYS.slice(at, at + 100).map((Key) => ({ KV: { Verb: "set", Key, Value: VALUE } }));
    assert.equal((await agent.fetch("PUT", "/v1/txn", sets)).status, 200);
  }
});
after(() => agent.stop());

/** Opens a reply and takes its first part. */
async function opened(target: string): Promise<{ reader: ReadableStreamDefaultReader<Uint8Array>; first: string }> {
  taken = 0;
  const { body } = await agent.running.handle(agent.request("GET", target));
  const reader = (body as ReadableStream<Uint8Array>).getReader();
  return { reader, first: text((await reader.read()).value!) };
}

const keysIn = (part: string): string[] => part.match(/(?<!"Value":\{"LockIndex":0,"Key":")k\/\d+/g) ?? [];

for (const target of [
  "/v1/kv/k/?recurse",
  "/v1/kv/k/?keys",
  "/v1/kv/k/?recurse&at=0s",
  "/v1/kv/k/?keys&at=0s",
  "/v1/watch/kv/k/?recurse",
]) {
  test(`Worker: ${target} reads only a few rows ahead of its client, and most rows only once`, async () => {
    const { reader, first } = await opened(target);
    const keys = keysIn(first);
    while (keys.length < KEYS.length) {
      await agent.settle();
      assert.ok(taken - keys.length < KEYS.length / 4, `${taken} rows were read to send ${keys.length}`);
      keys.push(...keysIn(text((await reader.read()).value!)));
    }
    await reader.cancel();
    assert.deepEqual(keys, KEYS);
    assert.ok(taken >= KEYS.length && taken < 1.25 * KEYS.length, `${taken} rows were read`);
  });

  test(`Worker: ${target} stops reading when its client disconnects`, async () => {
    await (await opened(target)).reader.cancel();
    await agent.advance(1000);
    assert.ok(taken < KEYS.length / 4, `${taken} rows were read`);
  });
}

test("Worker: a long list that is asked for again reads each row once", async () => {
  for (let round = 0; round < 2; round++) await agent.fetch("GET", "/v1/kv/k/1?recurse");
  taken = 0;
  assert.equal(keysIn((await agent.fetch("GET", "/v1/kv/k/1?recurse")).text).length, 1000);
  assert.equal(taken, 1000);
});

test("Worker: a streamed key list matches its index despite concurrent writes", async () => {
  const expected = (await agent.fetch("GET", "/v1/kv/k/?recurse")).text;
  const { reader, first } = await opened("/v1/kv/k/?recurse");
  await agent.fetch("PUT", "/v1/kv/k/2000", "changed");
  await agent.fetch("PUT", "/v1/kv/k/2000a", "added");
  await agent.fetch("DELETE", "/v1/kv/k/21?recurse");
  let whole = first;
  for (let part = await reader.read(); !part.done; part = await reader.read()) whole += text(part.value);
  assert.ok(whole === expected);
});

test("Worker: a key list with ?at= shows the keys as they were at that index", async () => {
  for (const key of ["k/0/old", "k/1500/a", "k/1500/b", "k/z"]) await agent.fetch("PUT", `/v1/kv/${key}`, "old");
  const { lastIndex } = agent.agent.server!.state;
  const forms = ["k/?recurse", "k/?keys", "k/?keys&separator=/", "k/1500?recurse", "k/new?recurse", "k/new?keys"];
  const read = async (more = ""): Promise<string[]> => {
    const texts: string[] = [];
    for (const form of forms) {
      const { status, text: body } = await agent.fetch("GET", `/v1/kv/${form}${more}`);
      texts.push(`${status} ${body}`);
    }
    return texts;
  };
  const expected = await read();
  for (const key of ["k/0", "k/1000", "k/1500/a", "k/1700/new", "k/new"])
    await agent.fetch("PUT", `/v1/kv/${key}`, "new");
  for (const key of ["k/0/old", "k/11", "k/1500/b", "k/z"]) await agent.fetch("DELETE", `/v1/kv/${key}?recurse`);
  assert.deepEqual(await read(`&at=${lastIndex}`), expected);
});
