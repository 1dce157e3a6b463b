// The periodic work of a process, on a mocked clock.
// Runner: own process
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { whileWorking } from "../../runtimes/node/host/while-working.ts";
import { every } from "../../runtimes/shared-tick.ts";

function mockClock(t: TestContext) {
  let nowMs = 0;
  t.mock.timers.enable({ apis: ["setInterval", "setTimeout"] });
  t.mock.method(performance, "now", () => nowMs);
  return (ms: number, each = () => {}) => {
    for (const endMs = nowMs + ms; nowMs < endMs; t.mock.timers.tick(100)) {
      nowMs += 100;
      each();
    }
  };
}

test("periods of whole seconds share their wake-ups and are never late, and others keep their own time", (t) => {
  const pass = mockClock(t);
  const calls: Record<number, number[]> = {};
  const stops = [2000, 3000, 2500].map((periodMs) => {
    const stop = every(periodMs, () => (calls[periodMs] ??= []).push(performance.now()));
    pass(300);
    return stop;
  });
  pass(5500);
  for (const stop of stops) stop();
  pass(10_000);
  assert.deepEqual(calls, { 2000: [2000, 4000, 6000], 3000: [3000, 6000], 2500: [3100, 5600] });
});

test("memory is checked seldom in an idle process, and five times a second within a second of a burst", (t) => {
  const pass = mockClock(t);
  let usedMs = 0;
  let checks = 0;
  t.after(
    whileWorking(
      () => checks++,
      () => usedMs,
    ),
  );
  const checksIn = (ms: number, millicores: number) => {
    checks = 0;
    pass(ms, () => (usedMs += millicores / 10));
    return checks;
  };
  assert.deepEqual([checksIn(65_000, 5), checksIn(1000, 500), checksIn(2000, 500), checksIn(5000, 5)], [10, 1, 10, 0]);
});
