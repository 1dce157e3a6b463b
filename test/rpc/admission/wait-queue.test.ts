// The order of waiting requests.
import assert from "node:assert/strict";
import { test } from "node:test";
import { WaitQueue } from "../../../src/rpc/admission/wait-queue.ts";

function queueOf(count: number): WaitQueue<number> {
  const queue = new WaitQueue<number>();
  for (let n = 0; n < count; n++) queue.add(n, 0);
  return queue;
}

test("a client that gave up lets three of the newest go first, even if it had hardly waited here", () => {
  const queue = queueOf(6);
  queue.gaveUp(0);
  const order = Array.from({ length: 6 }, () => queue.take(2000));
  assert.deepEqual([order, queue.size], [[5, 4, 3, 0, 1, 2], 0]);
});

test("a client that has waited twice as long as those that give up goes first", () => {
  const queue = queueOf(6);
  queue.gaveUp(8000);
  assert.deepEqual([queue.take(15_000), queue.take(16_000)], [5, 0]);
});
