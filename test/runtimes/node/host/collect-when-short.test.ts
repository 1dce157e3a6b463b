import assert from "node:assert/strict";
import { test } from "node:test";
import { garbageWatch } from "../../../../runtimes/node/host/collect-when-short.ts";

const MIB = 1024 * 1024;

/** Makes dead buffers or objects in a container of 96 MiB. */
function flood(kind: "objects" | "buffers", liveMib: number, deadMib: number) {
  let dead = 0;
  const seen = { collections: 0, peakMib: 0 };
  const collect = (): void => {
    dead = 0;
    seen.collections++;
  };
  const sizes = () => ({ objects: 0, buffers: 0, [kind]: dead * MIB });
  const look = garbageWatch({ sizes, collect }, 96 * MIB, () => ({ used: (liveMib + dead) * MIB, limit: 96 * MIB }));
  for (let step = 0; step < deadMib; step++) {
    seen.peakMib = Math.max(seen.peakMib, liveMib + ++dead);
    look();
  }
  return seen;
}

test("dead buffers and objects stay within their share of a small container", () => {
  assert.deepEqual(flood("buffers", 50, 120), { collections: 10, peakMib: 62 });
  assert.deepEqual(flood("objects", 50, 120), { collections: 10, peakMib: 62 });
});

test("near the limit, garbage gets less than its share", () => {
  assert.equal(flood("buffers", 87, 120).peakMib, 90);
});

test("nothing is collected while the container is half empty", () => {
  assert.equal(flood("buffers", 20, 28).collections, 0);
});
