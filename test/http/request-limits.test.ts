// A request just within a limit is answered, and one just past it is refused with the limit.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { startTestAgent } from "../support/agent.ts";

let agent;
before(async () => void (agent = await startTestAgent()));
after(() => agent.stop());

const said = async (...request) => {
  const { status, text } = await agent.fetch(...request);
  return status === 200 ? "200" : `${status} ${text}`;
};
const filtered = (text) => said("GET", `/v1/catalog/nodes?filter=${encodeURIComponent(text)}`);

test("a filter has at most 1,024 comparisons", async () => {
  const terms = (length) => Array.from({ length }, (_, at) => `Node == n${at}`).join(" or ");
  assert.equal(await filtered(terms(1024)), "200");
  assert.match(await filtered(terms(1025)), /^400 The filter has 1025 comparisons, and the limit is 1024/);
});

test("a filter has at most 131,072 characters", async () => {
  const text = (length) => `Node == "${"n".repeat(length - 10)}"`;
  assert.equal(await filtered(text(131_072)), "200");
  assert.match(await filtered(text(131_073)), /^400 The filter has 131073 characters, and the limit is 131072/);
});

test("a key may be covered by at most four tree reads in one transaction", async () => {
  const trees = (prefixes) => prefixes.map((Key) => ({ KV: { Verb: "get-tree", Key } }));
  for (const more of [[], [{ KV: { Verb: "set", Key: "x" } }]]) {
    const txn = (prefixes) => said("PUT", "/v1/txn", [...more, ...trees(prefixes)]);
    assert.equal(await txn(Array.from({ length: 100 }, (_, at) => `app/${at}/`)), "200");
    assert.equal(await txn(["a", "a", "a/", "a/b"]), "200");
    assert.match(await txn(["a", "a", "a/", "a/b", "a/b"]), /^413 Transaction reads the keys under "a\/b" more than 4/);
  }
});
