import assert from "node:assert/strict";
import { test } from "node:test";
import { TwoGenerationCache } from "../../src/util/two-generation-cache.ts";

test("the two-generation cache keeps used entries, and evicts and reports unused entries", () => {
  const dropped: string[] = [];
  const map = new TwoGenerationCache<number, string>(8, (value) => dropped.push(value));
  map.set(0, "used");
  for (let key = 1; key <= 100; key++) {
    assert.equal(map.get(0), "used");
    map.set(key, `v${key}`);
    assert.ok(map.size <= 8);
  }
  assert.equal(map.get(0), "used");
  assert.equal(map.get(100), "v100");
  assert.equal(map.get(1), undefined);
  assert.ok(dropped.includes("v1"));
  assert.ok(!dropped.includes("used"));
});

test("the two-generation cache calls its eviction callback once for each replaced, deleted or cleared value", () => {
  const dropped: string[] = [];
  const map = new TwoGenerationCache<string, string>(4, (value) => dropped.push(value));
  map.set("a", "1");
  map.set("a", "2");
  map.set("b", "3");
  map.delete("b");
  map.delete("b");
  map.clear();
  assert.deepEqual(dropped, ["1", "3", "2"]);
  assert.equal(map.size, 0);
  assert.equal(map.get("a"), undefined);
});

test("the two-generation cache holds fewer entries when their values are heavier", () => {
  const map = new TwoGenerationCache<number, number>(8, undefined, (weight) => weight);
  for (let key = 0; key < 100; key++) {
    map.set(key, 2);
    map.get(key - 1);
    assert.ok(map.size <= 4);
  }
  map.clear();
  for (let key = 0; key < 100; key++) {
    map.set(key, 1);
    map.delete(key);
  }
  for (let key = 0; key < 4; key++) map.set(key, 1);
  assert.equal(map.size, 4);
});

test("the two-generation cache makes room for an entry that grows", () => {
  const cache = new TwoGenerationCache<number, { weight: number }>(100, undefined, ({ weight }) => weight);
  for (let key = 0; key < 40; key++) cache.set(key, { weight: 1 });
  for (let key = 0; key < 40; key++) cache.reweigh(key, (value) => (value.weight = 25));
  assert.ok(cache.size <= 4, `${cache.size} entries`);
});
