import assert from "node:assert/strict";
import { test } from "node:test";
import { cacheBytesFor, cacheShare, logBytesMax, memoryShare } from "../../src/util/memory-budget.ts";

const MIB = 1024 * 1024;

test("caches get an eighth of the memory, a quarter of the heap at most, and never more than 512 MiB", () => {
  const sizes = [
    cacheBytesFor(512 * MIB, Infinity),
    cacheBytesFor(Infinity, 128 * MIB),
    cacheBytesFor(2 ** 40, 2 ** 40),
  ];
  assert.deepEqual(sizes, [64 * MIB, 32 * MIB, 512 * MIB]);
});

test("a machine's caches and its log together take exactly its bytes for caches", () => {
  const limits = { cacheBytes: 64 * MIB };
  const caches = ["answers", "replies", "remoteAnswers", "dns", "tokens", "rules"] as const;
  assert.equal(
    caches.reduce((sum, cache) => sum + cacheShare(limits, cache), 2 * logBytesMax(limits)),
    64 * MIB,
  );
});

test("a share follows the machine's memory, up to the size that an unknown machine gets", () => {
  const mibs = [96 * MIB, 2 ** 40, Infinity, undefined].map(
    (memoryBytes) => memoryShare({ memoryBytes }, "bodies") / MIB,
  );
  assert.deepEqual(mibs, [2, 256, 256, 256]);
});
