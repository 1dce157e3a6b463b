// Compares sizes with those of the last release, which test/sizes.json records.
import assert from "node:assert/strict";
import { appendFileSync, readFileSync } from "node:fs";
import type { TestContext } from "node:test";

/** Each name ends with its unit. */
export interface SizeTable {
  release: string;
  sizes: Record<string, number>;
}

export const TABLE_FILE: URL = new URL("../sizes.json", import.meta.url);
const GROWTH_PERCENT_MAX = 10;

export const readSizes = (): SizeTable => JSON.parse(readFileSync(TABLE_FILE, "utf8")) as SizeTable;

/** Prints a size's growth, and fails above a tenth. Under record-sizes.ts, it only notes the size. */
export function checkSize(t: Pick<TestContext, "diagnostic">, name: string, size: number): void {
  assert.ok(size > 0, `${name}: nothing was measured`);
  const recording = process.env.PROCONSUL_TEST_SIZES;
  if (recording !== undefined) return appendFileSync(recording, `${JSON.stringify([name, size])}\n`);
  const { release, sizes } = readSizes();
  const recorded = sizes[name];
  assert.ok(recorded !== undefined, `add "${name}": ${size} to test/sizes.json`);
  const percent = (100 * (size - recorded)) / recorded;
  const line = `${name}: ${size}, ${percent < 0 ? "" : "+"}${percent.toFixed(1)}% from ${recorded} in ${release}`;
  t.diagnostic(`size of ${line}`);
  assert.ok(percent <= GROWTH_PERCENT_MAX, `${line}. The limit is ${GROWTH_PERCENT_MAX}%: see test/README.md#sizes`);
}

/** What `checkSize` printed in a job's output. */
export const sizesIn = (output: string): string[] => output.match(/(?<=^size of ).+/gm) ?? [];
