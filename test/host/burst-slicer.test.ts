import assert from "node:assert/strict";
import { test } from "node:test";
import { WorkSlicer } from "../../src/host/burst-slicer.ts";
import { Timers } from "../../src/host/timers.ts";
import { VirtualClock } from "./virtual-clock.ts";

/** Adds ten items, and returns how many were done after each turn. */
function turns(size: number, cost: number, takesMs: number): number[] {
  const clock = new VirtualClock();
  const timers = new Timers(clock);
  let done = 0;
  const portions = new WorkSlicer<number>({ timers }, size, () => {
    done += 1;
    clock.at += takesMs;
    return cost;
  });
  for (let i = 0; i < 10; i++) portions.add(i);
  const counts = [done];
  while (counts.at(-1) !== 10) {
    timers.wake();
    counts.push(done);
  }
  return counts;
}

test("sliced work yields to the event loop after a fixed amount of work or time", () => {
  assert.deepEqual(turns(4, 1, 0), [4, 8, 10]);
  assert.deepEqual(turns(4, 3, 0), [2, 4, 6, 8, 10]);
  assert.deepEqual(turns(4, 1, 5), [4, 6, 8, 10]);
  assert.deepEqual(turns(4, 1, 50), [4, 5, 6, 7, 8, 9, 10]);
});
