// Which checks a round has, when the alarm that ends a sleep is early, late, repeated, lost or for other work.
import assert from "node:assert/strict";
import { test } from "node:test";
import { RoundClock } from "../../src/check/round-clock.ts";

/** Wakes at `now`, and returns the checks that run and the time of the next round. */
function wake(alarmAt: number | null, now: number, offsetMs = 0): [string, number | null] {
  const clock = new RoundClock({ offsetMs, alarmAt });
  for (const seconds of [10, 15, 60]) clock.add(`${seconds}s`, 1000 * seconds);
  clock.next(now);
  return [clock.take(now).ids.join(" "), clock.next(now)];
}

test("a round has the checks whose interval has passed a multiple since the round before", () => {
  const rounds = [10, 20, 30, 40, 50, 60].map((seconds) => wake(1000 * seconds, 1000 * seconds)[0]);
  assert.deepEqual(rounds, ["10s", "10s 15s", "10s 15s", "10s", "10s 15s", "10s 15s 60s"]);
  assert.deepEqual(wake(500, 500, 59_500), ["10s 15s 60s", 10_500]);
});

test("an alarm that is early, repeated or for other work starts no round", () => {
  assert.deepEqual(wake(60_000, 59_900), ["", 60_000]);
  assert.deepEqual(wake(70_000, 60_500), ["", 70_000]);
  assert.deepEqual(wake(64_000, 64_000), ["", 70_000]);
  assert.deepEqual(wake(3_600_000, 64_000), ["", 70_000]);
});

test("a late alarm runs each check of the missed rounds once, and a lost one the latest round", () => {
  assert.deepEqual(wake(60_000, 95_000), ["10s 15s 60s", 100_000]);
  assert.deepEqual(wake(null, 105_000), ["10s", 110_000]);
});
