import assert from "node:assert/strict";
import { test } from "node:test";
import { Heap } from "../../src/util/heap.ts";
import { Random } from "../../src/util/random.ts";
import { Calendar } from "./calendar.ts";

test("gossip: the virtual network's calendar gives events in the order of one heap", () => {
  const random = new Random(1);
  const calendar = new Calendar<number>(() => true);
  const heap = new Heap<number>();
  for (let id = 0; id < 5000; id += 1) {
    // Quarters make ties, and some events are already late.
    const now = id / 8;
    const at = Math.floor(now) + (random.below(40) - 4) / 4;
    calendar.push(at, id);
    heap.push(at, id);
    for (let takes = random.below(4); takes > 0; takes -= 1) {
      const due = (heap.peek()?.at ?? Infinity) <= now ? heap.pop() : undefined;
      assert.equal(calendar.take(now)?.value, due?.value);
    }
  }
});
