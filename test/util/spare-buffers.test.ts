import assert from "node:assert/strict";
import { test } from "node:test";
import { borrow, giveBack } from "../../src/util/spare-buffers.ts";

test("a spare buffer is lent to one borrower at a time, even if it is given back twice", () => {
  const first = borrow(40_000);
  assert.notEqual(borrow(40_000).buffer, first.buffer);
  giveBack(first);
  const second = borrow(65_536);
  assert.equal(second.buffer, first.buffer);
  giveBack(first);
  giveBack(second.subarray());
  assert.notEqual(borrow(40_000).buffer, first.buffer);
});

test("a borrowed array has the length that was asked for", () => {
  for (const length of [0, 100, 16_384, 16_385, 2 ** 21, 2 ** 21 + 1]) assert.equal(borrow(length).length, length);
});
