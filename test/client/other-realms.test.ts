// Under jsdom, the global classes are not those of `TextEncoder`, `Buffer` and `fetch`.
import assert from "node:assert/strict";
import { test } from "node:test";
import { runInNewContext } from "node:vm";
import { createStorage } from "unstorage";
import { fromUnstorage } from "../../runtimes/storage/unstorage.ts";
import { createClient } from "../../src/client/index.ts";
import { FakeAgent } from "./fake-agent.ts";

const foreign = runInNewContext("new Uint8Array([104, 105])") as Uint8Array;

test("a transaction sends the bytes of another realm as base64", async () => {
  const agent = new FakeAgent(() => ({ body: { Results: [] } }));
  await createClient({ fetch: agent.fetch }).txn([{ KV: { Verb: "set", Key: "a", Value: foreign } }]);
  assert.match(agent.asked[0]!.body, /"Value":"aGk="/);
});

test("a storage may return the bytes of another realm", async () => {
  for (const value of [foreign, foreign.buffer]) {
    const storage = Object.assign(createStorage(), { getItemRaw: async () => value });
    assert.deepEqual(await fromUnstorage(storage).get("a"), Uint8Array.of(104, 105));
  }
});

test("a request goes without its signal if `fetch` refuses that", async () => {
  const { kv } = createClient({
    async fetch(_, { signal }) {
      if (signal)
        throw new TypeError('RequestInit: Expected signal ("AbortSignal {}") to be an instance of AbortSignal.');
      return new Response("true");
    },
  });
  assert.equal(await kv.put("a", "b"), true);
});
