import assert from "node:assert/strict";
import { test } from "node:test";
import { PacedCalls } from "../../src/host/paced-calls.ts";
import { Timers } from "../../src/host/timers.ts";

/** Calls that take time on a clock which only they advance. */
function paced() {
  let nowMs = 0;
  const timers = new Timers({ now: () => nowMs, wakeAt: () => {} });
  const calls = new PacedCalls(timers);
  const ran: number[] = [];
  const send = (count: number, eachMs: number): Promise<number>[] =>
    Array.from({ length: count }, (_, at) =>
      calls.run(async () => {
        nowMs += eachMs;
        ran.push(at);
        return at;
      }),
    );
  return { timers, ran, send };
}

test("a burst of expensive calls is answered in order, a few per event loop turn", async () => {
  const { timers, ran, send } = paced();
  const replies = send(7, 2);
  const turns = [ran.splice(0)];
  while (timers.next !== null) {
    timers.wake();
    turns.push(ran.splice(0));
  }
  assert.deepEqual(turns, [[0, 1], [2, 3], [4, 5], [6]]);
  assert.deepEqual(await Promise.all(replies), [0, 1, 2, 3, 4, 5, 6]);
});

test("cheap calls run immediately, without a timer", () => {
  const { timers, ran, send } = paced();
  void send(100, 0.01);
  assert.deepEqual([ran.length, timers.next], [100, null]);
});

test("the queue of paced calls holds at most 4,096 calls", () => {
  const { ran, send } = paced();
  void send(5000, 4);
  assert.equal(ran.length, 5000 - 4096);
});
