import assert from "node:assert/strict";
import { test } from "node:test";
import { ReplayList, ReplayWindow } from "../../../src/rpc/seal/replay-window.ts";
import { Random } from "../../../src/util/random.ts";

const WIDTH = 16_384;

test("replay protection accepts each sequence number once, in any order", () => {
  const window = new ReplayWindow();
  for (const counter of [5, 0, 31, 32, 4, 33, 1]) assert.equal(window.take(counter), true, String(counter));
  for (const counter of [5, 0, 31, 32, 4, 33, 1]) assert.equal(window.take(counter), false, String(counter));
});

test("replay protection rejects a sequence number older than the window", () => {
  const window = new ReplayWindow();
  assert.equal(window.take(WIDTH + 100), true);
  assert.equal(window.take(100), false);
  assert.equal(window.take(101), true);
  assert.equal(window.take(-1), false);
});

test("replay protection clears its window after a large jump in sequence numbers", () => {
  const window = new ReplayWindow();
  for (let counter = 0; counter < 1000; counter += 1) window.take(counter);
  const far = 2 ** 47;
  assert.equal(window.take(far), true);
  for (let back = 1; back < WIDTH; back += 1) assert.equal(window.take(far - back), true, String(back));
  assert.equal(window.take(far - WIDTH), false);
});

test("replay protection matches a simple reference model on random sequences", () => {
  const random = new Random(7);
  for (let round = 0; round < 20; round += 1) {
    const window = new ReplayWindow();
    const seen = new Set<number>();
    let highest = -1;
    let base = 0;
    for (let i = 0; i < 5000; i += 1) {
      const kind = random.below(100);
      if (kind === 0) base += random.below(2 * WIDTH);
      else if (kind < 50) base += random.below(3);
      const counter = Math.max(0, base - random.below(kind < 90 ? 50 : WIDTH + 200));
      const expected = !seen.has(counter) && counter > highest - WIDTH;
      assert.equal(window.take(counter), expected, `${counter} of ${highest}`);
      if (expected) seen.add(counter);
      highest = Math.max(highest, counter);
    }
  }
});

test("replay protection holds for a rare sender, and when it becomes a frequent one", () => {
  const random = new Random(8);
  for (let round = 0; round < 200; round += 1) {
    const window = new ReplayWindow();
    const seen: number[] = [];
    for (let i = 0; i < 60; i += 1) {
      const highest = Math.max(0, ...seen);
      const counter =
        random.below(3) === 0 ? (seen[random.below(i + 1)] ?? 0) : highest + random.below(WIDTH >> (round % 8)) - 99;
      const expected = counter >= 0 && !seen.includes(counter) && counter > highest - WIDTH;
      assert.equal(window.take(counter), expected, `${counter} of ${highest}`);
      if (expected) seen.push(counter);
    }
  }
});

test("a large call is accepted once, however many calls to others have overtaken it", () => {
  const list = new ReplayList();
  for (const isNew of [true, false])
    for (const counter of [10 * WIDTH, 5, 7, 6]) assert.equal(list.take(counter), isNew, String(counter));
  assert.equal(list.take(-1), false);
});

test("the list of large calls has a limit, and refuses what it has forgotten", () => {
  const list = new ReplayList();
  for (let counter = 2; counter <= 4000; counter += 2) assert.equal(list.take(counter), true);
  for (let counter = 2; counter <= 4000; counter += 2) assert.equal(list.take(counter), false);
  assert.deepEqual([list.take(3), list.take(3901)], [false, true]);
});
