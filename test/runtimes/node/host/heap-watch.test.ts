import assert from "node:assert/strict";
import { test } from "node:test";
import {
  heapWatch,
  oldGenerationBytes,
  residentUse,
  residentWatch,
  unreclaimableBytes,
} from "../../../../runtimes/node/host/heap-watch.ts";

test("the agent warns once, with advice, when its heap is nearly full", () => {
  const told: string[] = [];
  let part = 0;
  const size = 256 * 1024 * 1024;
  const look = heapWatch(
    (message) => told.push(message),
    () => ({ used: part * size, limit: size }),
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

test("the heap's limit leaves out the young generation, whose size depends on V8, the machine and the flags", () => {
  const MIB = 1024 * 1024;
  // The machine's memory, the flags, the limit that V8 reports, and that of the old generation.
  for (const [memory, flags, whole, old] of [
    [24_000, "--max-old-space-size=64", 160, 64],
    [24_000, "--max-old-space-size=4096 --max_old_space_size 64", 160, 64],
    [24_000, "", 4192, 4096],
    [2048, "", 1072, 1024],
    [24_000, "--max-semi-space-size=4", 268, 256],
    [24_000, "--max-heap-size=350", 350, 320],
    // Deno does not show the flags of its command line.
    [24_000, "", 160, 64],
  ] as const)
    assert.equal(oldGenerationBytes(whole * MIB, { memoryBytes: memory * MIB, flags }) / MIB, old, flags);
});

test("the pages of the program's file do not count as used memory", () => {
  const status = "VmRSS:\t 90002 kB\nRssAnon:\t 40000 kB\nRssFile:\t 50000 kB\nRssShmem:\t 2 kB\nVmPTE:\t 500 kB\n";
  assert.equal(unreclaimableBytes(status), 40_502 * 1024);
  assert.equal(unreclaimableBytes("VmRSS:\t 90002 kB\nVmPTE:\t 500 kB\n"), null);
  if (process.platform === "linux") assert.ok(residentUse().used < process.memoryUsage.rss() - 4 * 2 ** 20);
});

test("a client agent is warned again as it nears its limit, and is not told to store less", () => {
  const told: string[] = [];
  let mib = 0;
  const look = residentWatch(
    (message) => told.push(message),
    () => ({ used: mib * 2 ** 20, limit: 100 * 2 ** 20 }),
    false,
  );
  for (mib of [59, 72, 68, 73, 86, 84, 87, 96, 97, 72, 90]) look();
  assert.deepEqual(
    told.map((message) => Number(/(\d+) of/.exec(message)![1])),
    [72, 86, 96, 90],
  );
  assert.doesNotMatch(told.join(), /store less/);
});
