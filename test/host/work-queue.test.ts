import assert from "node:assert/strict";
import { test } from "node:test";
import { Timers } from "../../src/host/timers.ts";
import { type TurnLimits, WorkQueue } from "../../src/host/work-queue.ts";

/** A queue on a clock which only its jobs advance. */
function start(limits?: TurnLimits) {
  let nowMs = 0;
  const timers = new Timers({ now: () => nowMs, wakeAt: () => {} });
  const queue = new WorkQueue(timers, limits);
  const ran: number[] = [];
  const job = (id: number, takesMs = 0, cost = 0) => ({
    run: () => {
      nowMs += takesMs;
      ran.push(id);
      return cost;
    },
  });
  const call = (count: number, eachMs: number): Promise<number>[] =>
    Array.from({ length: count }, (_, at) => queue.call(async () => (job(at, eachMs).run(), at)));
  /** What has run so far, and then what runs in each further turn. */
  const turns = (): number[][] => {
    const all = [ran.splice(0)];
    while (timers.next !== null) {
      timers.wake();
      if (ran.length > 0) all.push(ran.splice(0));
    }
    return all;
  };
  return { timers, queue, ran, job, call, turns };
}

test("a turn ends after a fixed amount of work or time", () => {
  const sizes = (cost: number, takesMs: number): number[] => {
    const { queue, job, turns } = start({ costMax: 4, turnMs: 10 });
    for (let at = 0; at < 10; at++) queue.runOrAdd(job(at, takesMs, cost));
    return turns().map(({ length }) => length);
  };
  assert.deepEqual(sizes(1, 0), [4, 4, 2]);
  assert.deepEqual(sizes(3, 0), [2, 2, 2, 2, 2]);
  assert.deepEqual(sizes(1, 5), [2, 2, 2, 2, 2]);
  assert.deepEqual(sizes(1, 50), [1, 1, 1, 1, 1, 1, 1, 1, 1, 1]);
});

test("a job that is added runs later and only once, unless it is removed", () => {
  const { queue, job, turns } = start();
  const first = job(1);
  const second = job(2);
  const third = job(3);
  for (const each of [first, second, first, third]) queue.add(each);
  queue.remove(second);
  assert.deepEqual([queue.has(first), queue.has(second)], [true, false]);
  assert.deepEqual(turns(), [[], [1, 3]]);
  assert.equal(queue.has(first), false);
});

test("no job overtakes one that waits", () => {
  const { queue, job, turns } = start();
  queue.add(job(1));
  queue.runOrAdd(job(2));
  assert.deepEqual(turns(), [[], [1, 2]]);
});

test("after a burst, the next job runs at once", () => {
  const { queue, ran, job, turns } = start();
  for (const id of [1, 2]) queue.runOrAdd(job(id, 4));
  assert.deepEqual(turns(), [[1], [2]]);
  queue.runOrAdd(job(3));
  assert.deepEqual(ran, [3]);
});

test("a burst of expensive calls is answered in order, a few per event loop turn", async () => {
  const { call, turns } = start();
  const replies = call(7, 2);
  assert.deepEqual(turns(), [[0, 1], [2, 3], [4, 5], [6]]);
  assert.deepEqual(await Promise.all(replies), [0, 1, 2, 3, 4, 5, 6]);
});

test("cheap calls run immediately, without a timer", () => {
  const { timers, ran, call } = start();
  void call(100, 0.01);
  assert.deepEqual([ran.length, timers.next], [100, null]);
});

test("the queue holds at most 4,096 calls", () => {
  const { ran, call } = start();
  void call(5000, 4);
  assert.equal(ran.length, 5000 - 4096);
});
