// One queue, with work and a clock that the test controls.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Timers } from "../../../src/host/timers.ts";
import { RequestQueue } from "../../../src/rpc/admission/request-queue.ts";

function queueOf(holdsWrites = false) {
  const clock = { nowMs: 0, started: 0 };
  const timers = new Timers({ now: () => clock.nowMs, wakeAt() {} });
  const queue = new RequestQueue(timers, () => {}, holdsWrites);
  const run = (work: () => Promise<unknown>) => queue.run({ isAdmitted: false }, 1, () => (clock.started++, work()));
  const hang = (count: number) => Array.from({ length: count }, () => run(() => new Promise(() => {})));
  const pass = (ms: number) => ((clock.nowMs += ms), timers.wake());
  return { clock, run, hang, pass };
}

test("requests start only for a part of each turn", () => {
  const { clock, run, pass } = queueOf();
  for (let n = 0; n < 100; n++) run(() => new Promise(() => clock.nowMs++));
  assert.equal(clock.started, 8 + 25);
  pass(0);
  assert.equal(clock.started, 8 + 50);
});

test("a long turn alone makes no write wait", () => {
  const { clock, run } = queueOf(true);
  for (let n = 0; n < 100; n++) run(() => new Promise(() => clock.nowMs++));
  assert.equal(clock.started, 100);
});

test("requests that never end lose their places once a later one is answered", async () => {
  const { clock, run, hang, pass } = queueOf();
  hang(256);
  const quick = run(() => Promise.resolve());
  hang(100);
  assert.equal(clock.started, 256);
  pass(500);
  await quick;
  assert.equal(clock.started, 357);
});
