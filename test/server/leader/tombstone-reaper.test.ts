import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { Timers } from "../../../src/host/timers.ts";
import { TombstoneReaper } from "../../../src/server/leader/tombstone-reaper.ts";
import { VirtualClock } from "../../host/virtual-clock.ts";

test("the leader reaps many tombstones in batches, and lets other work run in between", async () => {
  const clock = new VirtualClock();
  const timers = new Timers(clock);
  clock.wake = () => timers.wake();
  let count = 100_000;
  const steps: number[] = [];
  const reaper = new TombstoneReaper({
    times: null,
    timers,
    now: () => clock.now(),
    tombstones: () => ({ count, maxIndex: 7 }),
    reap: async (index, limit) => {
      assert.equal(index, 7);
      const gone = Math.min(count, limit);
      count -= gone;
      steps.push(gone);
      return gone;
    },
  });
  reaper.start();
  clock.advance(15 * 60_000);
  assert.deepEqual(steps, [], "clients that waited with an older index still have their time");
  clock.advance(60_000);
  for (let turn = 0; turn < 10; turn += 1) await setImmediate();
  reaper.stop();
  assert.deepEqual(steps, [...Array.from({ length: 24 }, () => 4096), 1696]);
});
