// The flags for V8's garbage collector, and their effect in a real process.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { collectorFlags, tunableFlags } from "../../../../runtimes/node/host/collector-flags.ts";

const MIB = 2 ** 20;

function run(...words: string[]): { full: number; youngMiB: number } {
  const child = fileURLToPath(new URL("collector-child.ts", import.meta.url));
  const { stdout, stderr } = spawnSync(process.execPath, [child, ...words], { encoding: "utf8" });
  assert.equal(stderr, "");
  return JSON.parse(stdout);
}

test("large values start fewer full collections on a server", () => {
  const [tuned, untuned] = ["server", "untuned"].map((role) => run(role, "100").full);
  assert.ok(tuned < untuned, `${tuned} and ${untuned}`);
});

test("a client agent's young generation stays small", () => {
  const [tuned, untuned] = ["client", "untuned"].map((role) => run(role).youngMiB);
  assert.ok(tuned <= 32 && tuned < untuned, `${tuned} and ${untuned} MiB`);
});

test("a server's young generation grows only with its store", () => {
  const growth = (objectsMiB: number) =>
    collectorFlags({ objects: objectsMiB * MIB, buffers: 0, young: 32 * MIB, limit: 4096 * MIB }, true)[
      "semi-space-growth-factor"
    ];
  assert.deepEqual([growth(30), growth(800)], [1, 2]);
});

test("many values get a quarter as much garbage, and do not count against a smaller heap", () => {
  const flags = collectorFlags({ objects: 30 * MIB, buffers: 1_000 * MIB, young: 0, limit: 256 * MIB }, true);
  assert.deepEqual([flags["heap-growing-percent"], flags["external-memory-accounted-in-global-limit"]], [25, false]);
});

test("no flag is set on an untried version, or in place of the operator's", () => {
  assert.deepEqual(tunableFlags("14.60.1", ""), []);
  const leftOut = (given: string) =>
    tunableFlags("14.6.202", "").filter((name) => !tunableFlags("14.6.202", given).includes(name));
  assert.deepEqual(leftOut("--heap_growing_percent=50"), ["heap-growing-percent"]);
  assert.deepEqual(leftOut("--max-semi-space-size=64"), ["semi-space-growth-factor"]);
});

test("the heap gets less room only while it is calm on a small machine", () => {
  const sizes = { objects: 25 * MIB, buffers: 9 * MIB, young: 2 * MIB, limit: 256 * MIB };
  const growth = (memoryMiB: number, sinceFullMs: number, isServer = false) =>
    collectorFlags(sizes, isServer, memoryMiB * MIB, sinceFullMs)["heap-growing-percent"];
  assert.deepEqual([growth(100, 60_000), growth(100, 5000), growth(1024, 60_000)], [25, 60, 60]);
  assert.deepEqual([growth(200, 60_000, true), growth(200, 5000, true), growth(1024, 60_000, true)], [25, 75, 100]);
});
