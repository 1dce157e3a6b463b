import assert from "node:assert/strict";
import { test } from "node:test";
import { bufferWatch, clientHeapWatch } from "../../../../runtimes/node/host/collect-early.ts";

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

/** A client agent makes 200 MiB of garbage beside its live objects. */
function requests(liveMib: number) {
  const usage = { arrayBuffers: 0, heapTotal: liveMib * MIB };
  const seen = { collections: 0, peakMib: 0 };
  const collect = (): void => {
    usage.heapTotal = liveMib * MIB;
    seen.collections++;
  };
  const look = clientHeapWatch(() => usage, collect);
  look();
  for (let step = 0; step < 100; step++) {
    usage.heapTotal += 2 * MIB;
    seen.peakMib = Math.max(seen.peakMib, usage.heapTotal / MIB);
    look();
  }
  return seen;
}

test("a client agent's heap is collected when it has grown by half, and by at least 12 MiB", () => {
  assert.deepEqual(requests(40), { collections: 10, peakMib: 60 });
  assert.deepEqual(requests(10), { collections: 16, peakMib: 22 });
});

test("a client agent with large caches is not paused again and again", () => {
  assert.equal(requests(100).collections, 0);
});
