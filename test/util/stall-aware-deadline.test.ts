import assert from "node:assert/strict";
import { test } from "node:test";
import { StallAwareDeadline } from "../../src/util/stall-aware-deadline.ts";

/** When a deadline of one second passes, if each tick is as late as `lateMs` says. */
function passesAt(lateMs: (tick: number) => number): number {
  const deadline = new StallAwareDeadline(0, 1000);
  for (let tick = 1; ; tick++) {
    const now = deadline.tickAt + lateMs(tick);
    if (deadline.tick(now)) return now;
  }
}

test("a patient deadline passes on time on a healthy agent, whose jitter does not add up", () => {
  assert.deepEqual([passesAt(() => 0), passesAt(() => 3)], [1000, 1003]);
});

test("a stall moves a patient deadline by its length, and one at the very end leaves a tick for reading", () => {
  const stalledAt = (stalled: number): number => passesAt((tick) => (tick === stalled ? 600_000 : 0));
  assert.deepEqual([1, 10, 19, 20].map(stalledAt), [601_000, 601_000, 601_000, 601_050]);
});

test("a patient deadline passes on an agent that is always late", () => {
  assert.deepEqual([passesAt(() => 100), passesAt(() => 5000)], [3150, 45_450]);
});
