// A loss is told from jitter and from a busy process.
import assert from "node:assert/strict";
import { test } from "node:test";
import { LossDetector } from "../../../src/rpc/link/loss-detector.ts";

/** Each echo is its pieces and the round trip of the first. The idle round trip is 100 ms. */
function losses(echoes: number[][]): number {
  const detector = new LossDetector();
  return echoes.filter(([pieces, oldestMs]) => detector.echoed(pieces!, oldestMs!, 100, 240)).length;
}

const times = (count: number, ...echoes: number[][]): number[][] => Array.from({ length: count }, () => echoes).flat();

test("two pieces that are echoed together and a round trip late show a loss", () => {
  assert.equal(losses([...times(10, [1, 150]), [2, 340]]), 1);
});

test("losses still count while every fifth echo shows one", () => {
  assert.equal(losses(times(20, ...times(4, [1, 150]), [2, 340])), 20);
});

test("pieces that a little jitter brings together show no loss", () => {
  assert.equal(losses([...times(10, [1, 150]), [2, 210]]), 0);
});

test("late echoes show no loss if they come together half of the time, as from a busy process", () => {
  assert.equal(losses(times(20, [1, 150], [3, 500])), 0);
});
