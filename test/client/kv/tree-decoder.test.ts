// What a followed tree decodes.
import assert from "node:assert/strict";
import { test } from "node:test";
import { json, text } from "../../../src/client/index.ts";
import { asConsul, names, world } from "../watch/world.ts";

for (const intercept of [undefined, asConsul])
  test(`${intercept ? "without" : "with"} streams, only the key that has changed is decoded again`, async (t) => {
    const w = await world(t);
    w.intercept = intercept;
    await w.put(names(200), "1");
    await w.put("flags/bad", "{");
    const decoded: unknown[] = [];
    const tree = w.client.kv.followTree(
      "flags/",
      json((value) => (decoded.push(value), value)),
    );
    const { value: before } = await w.whilst(tree.ready());
    decoded.length = 0;
    await w.put("flags/7", "2");
    await w.until(() => tree.lookup().value.get("7") === 2, 1_000);
    assert.deepEqual([decoded, tree.lookup().value.size, before.get("7")], [[2], 200, 1]);
    assert.match(`${tree.lookup().error}`, /flags\/bad/);
  });

test("the empty key of a folder is no error, and a codec that can read it still gets it", async (t) => {
  const w = await world(t);
  await w.put(["flags/", "flags/sub/"], "");
  await w.put("flags/a", "1");
  const { value, stale } = await w.whilst(w.client.kv.followTree("flags/", json()).ready());
  assert.deepEqual([[...value], stale], [[["a", 1]], false]);
  assert.deepEqual([...w.client.kv.followTree("flags/", text).lookup().value.keys()], ["", "a", "sub/"]);
});
