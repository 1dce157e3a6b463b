// Bounds on real time, for what the virtual clock cannot run, such as sockets and workerd. A bound that holds on a busy
// machine is proven. One that is missed there proves nothing, so the test goes on, and the runner decides it alone.
import assert from "node:assert/strict";
import { appendFileSync } from "node:fs";

/** While other jobs run too, this variable names the file for missed bounds. */
export const MISSED_BOUNDS = "PROCONSUL_TEST_MISSED_BOUNDS";

/** Asserts what a busy machine may break, such as "there was no election". Never use it for safety. */
export function assertUnlessBusy(holds: boolean, message: string): void {
  if (holds) return;
  const file = process.env[MISSED_BOUNDS];
  if (!file) assert.fail(message);
  appendFileSync(file, `${message.split("\n")[0]}\n`);
}

/** No load explains a longer time. */
const EXCUSED_MS_MAX = 100_000;

export function assertInTime(what: string, tookMs: number, limitMs: number): void {
  const message = `${what}: ${Math.round(tookMs)} ms, and the bound is ${limitMs}`;
  assert.ok(tookMs <= Math.max(limitMs, EXCUSED_MS_MAX), message);
  assertUnlessBusy(tookMs <= limitMs, message);
}

/** Waits for `work` however long it takes, and then checks the bound. */
export async function inTime<T>(limitMs: number, what: string, work: Promise<T>): Promise<T> {
  const fromMs = performance.now();
  const result = await work;
  assertInTime(what, performance.now() - fromMs, limitMs);
  return result;
}
