import assert from "node:assert/strict";
import { test } from "node:test";
import { bufferWatch } from "../../../../runtimes/node/host/collect-buffers.ts";

const MIB = 1024 * 1024;

/** Leaves 1,000 MiB of dead buffers beside 500 of live ones. */
function flood(objectMib: number) {
  const usage = { arrayBuffers: 500 * MIB, heapTotal: objectMib * MIB };
  const seen = { collections: 0, peakMib: 0 };
  const collect = (): void => {
    usage.arrayBuffers = 500 * MIB;
    seen.collections++;
  };
  const look = bufferWatch(() => usage, collect);
  for (let step = 0; step < 100; step++) {
    usage.arrayBuffers += 10 * MIB;
    seen.peakMib = Math.max(seen.peakMib, usage.arrayBuffers / MIB);
    look();
  }
  return seen;
}

test("dead buffers are collected at a fifth of the live ones", () => {
  assert.deepEqual(flood(20), { collections: 10, peakMib: 600 });
});

test("a heap with many objects is not paused for its buffers", () => {
  assert.equal(flood(200).collections, 0);
});
