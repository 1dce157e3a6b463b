// When a body is given up, on a virtual clock.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Timers } from "../../../src/host/timers.ts";
import { ProgressTimeout } from "../../../src/rpc/link/progress-timeout.ts";
import { VirtualClock } from "../../host/virtual-clock.ts";

function start(limitMs = 10_000) {
  const clock = new VirtualClock();
  const timers = new Timers(clock);
  clock.wake = () => timers.wake();
  const expiries: number[] = [];
  const timeout = new ProgressTimeout(timers, limitMs, () => expiries.push(clock.at));
  timeout.resume();
  /** Returns the times at which it has expired. */
  const run = (seconds: number, bytesPerSecond = 0): number[] => {
    for (let step = 0; step < 10 * seconds; step++) {
      clock.advance(100);
      timeout.moved(bytesPerSecond / 10);
    }
    return expiries;
  };
  return { clock, timers, timeout, run };
}

test("a body at 16 kbit/s takes as long as it needs, and one at half of that gets about twice the limit", () => {
  assert.deepEqual(start().run(600, 2000), []);
  assert.deepEqual(
    start()
      .run(600, 1000)
      .map((ms) => Math.round(ms / 1000)),
    [20],
  );
});

test("silence ends a body once, however fast it began", () => {
  const { run } = start();
  run(1, 100_000_000);
  assert.deepEqual(run(60), [11_000]);
});

test("a paused timeout has no timer, and goes on where it stopped", () => {
  const { run, timeout, timers } = start();
  run(4);
  timeout.pause();
  assert.equal(timers.pending, 0);
  run(100);
  timeout.resume();
  assert.deepEqual(run(60), [110_000]);
});

test("a stall of this process costs the other side only a fiftieth of its time", () => {
  const { run, clock, timers } = start();
  clock.at += 60_000;
  timers.wake();
  assert.deepEqual(run(60), [69_800]);
});

test("grace adds time until it is taken back", () => {
  const { run, timeout } = start();
  timeout.graceMs = 100_000;
  assert.deepEqual(run(50), []);
  timeout.graceMs = 0;
  timeout.reset();
  assert.deepEqual(run(60), [60_000]);
});

test("a limit of 0 sets no timer", () => assert.equal(start(0).timers.pending, 0));
