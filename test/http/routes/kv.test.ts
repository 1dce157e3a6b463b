import assert from "node:assert/strict";
import { test } from "node:test";
import { startTestAgent } from "../../support/agent.ts";

test("a recursive delete larger than one batch removes the whole tree and no other keys", async () => {
  const agent = await startTestAgent();
  const keys = Array.from({ length: 17_000 }, (_, i) => `tree/${i}`);
  for (let at = 0; at < keys.length; at += 64) {
    const operations = keys.slice(at, at + 64).map((Key) => ({ KV: { Verb: "set", Key, Value: "" } }));
    assert.equal((await agent.fetch("PUT", "/v1/txn", operations)).status, 200);
  }
  await agent.fetch("PUT", "/v1/kv/tree-beside", "x");
  assert.equal((await agent.fetch("DELETE", "/v1/kv/tree/?recurse")).text, "true");
  assert.deepEqual((await agent.fetch("GET", "/v1/kv/?keys")).json(), ["tree-beside"]);
  await agent.stop();
});
