import assert from "node:assert/strict";
import { test } from "node:test";
import { eitherOf, nearest } from "../../src/util/did-you-mean.ts";

test("the closest names are suggested for a typo or a prefix", () => {
  const names = ["agent", "dev", "event", "data-dir", "log-file", "log-level", "members", "kv"];
  const rows: [string, string[]][] = [
    ["agnet", ["agent"]],
    ["dve", ["dev"]],
    ["agen", ["agent"]],
    ["datadir", ["data-dir"]],
    ["data", ["data-dir"]],
    ["log", ["log-file", "log-level"]],
    ["memebrz", ["members"]],
    ["evnet", ["event"]],
    ["k", []],
    ["nothing", []],
    ["", []],
  ];
  for (const [word, expected] of rows) assert.deepEqual(nearest(word, names), expected, word);
});

test("alternative names are joined for use in a sentence", () => {
  assert.deepEqual([[], ["a"], ["a", "b"], ["a", "b", "c"]].map(eitherOf), ["", "a", "a or b", "a, b or c"]);
});
