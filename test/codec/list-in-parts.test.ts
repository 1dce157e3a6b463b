import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeItems, encodeListHead } from "../../src/codec/list-in-parts.ts";
import { encode } from "../../src/codec/value.ts";
import { concat, equal } from "../../src/util/bytes.ts";

test("a list encodes to the same bytes in parts as in a single pass", () => {
  for (const length of [0, 1, 15, 16, 17, 256, 65_535, 65_536, 70_000]) {
    const items = Array.from({ length }, (_, at) => at);
    const head = encodeListHead({ value: "replaced", index: 7 }, "value", length);
    const parts = [head, encodeItems(items.slice(0, 1)), encodeItems(items.slice(1))];
    assert.ok(equal(concat(parts), encode({ index: 7, value: items })), `${length} items`);
  }
});
