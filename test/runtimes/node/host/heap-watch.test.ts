import assert from "node:assert/strict";
import { test } from "node:test";
import { heapWatch, residentUse, residentWatch } from "../../../../runtimes/node/host/heap-watch.ts";

test("the agent warns once, with advice, when its heap is nearly full", () => {
  const told: string[] = [];
  let part = 0;
  const size = 256 * 1024 * 1024;
  const look = heapWatch(
    (message) => told.push(message),
    () => ({ used_heap_size: part * size, heap_size_limit: size + 192 * 1024 * 1024 }),
  );
  for (part of [0.5, 0.9, 0.95, 0.65, 0.9, 0.5, 0.7]) look();
  assert.equal(told.length, 2);
  assert.match(told[0] as string, /^The heap is nearly full: 230 of 256 MiB.*--max-old-space-size/);
});

test("the agent warns once when values outside the heap fill its machine", () => {
  const values = new Uint8Array(128 * 1024 * 1024).fill(1);
  const told: string[] = [];
  const warn = (message: string): void => void told.push(message);
  residentWatch(warn, () => ({ ...residentUse(), limit: Infinity }))();
  assert.equal(told.length, 0);
  const look = residentWatch(warn, () => ({ ...residentUse(), limit: values.length }));
  look();
  look();
  assert.equal(told.length, 1);
  assert.match(told[0] as string, /machine or container: \d+ of 128 MiB/);
  assert.ok(Number.isFinite(residentUse().limit));
});
