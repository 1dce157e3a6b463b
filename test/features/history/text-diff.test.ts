import assert from "node:assert/strict";
import { test } from "node:test";
import { alignedLines, shortChange } from "../../../src/features/history/commands/text-diff.ts";

test("a change in a few words names the edited word, or the line that has moved", () => {
  assert.equal(shortChange(["a", '"max": 128'], ["a", '"max": 32']), '"max": 128 → 32');
  assert.equal(shortChange(["x", "a", "b"], ["a", "b", "x"]), "moved x");
});

test("lines that are the names of an object's properties are compared like any other", () => {
  assert.deepEqual(alignedLines(["constructor", "__proto__", "a"], ["toString", "__proto__", "b"]), [
    "- constructor",
    "+ toString",
    "  __proto__",
    "- a",
    "+ b",
  ]);
});
