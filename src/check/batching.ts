// Which checks may run a little early, to share the wake-up of another. On an idle machine, most of a probe's CPU time
// goes into waking up with cold caches. Checks that have run together stay together.
import type { CheckSpec } from "./spec.ts";

/** The most checks that a batch is filled up to. */
const BATCH_MAX = 8;
const EARLY_SHARE = 0.1;
/** Slower checks might wait for each other at one server, or keep a starved agent busy. */
const QUICK_MS = 200;

/** How early a check may run after a passing run. Programs never do, because two of them may share a file. */
export function leewayMs({ kind, intervalMs, timeoutMs }: CheckSpec, tookMs: number): number {
  const isQuick = tookMs < Math.min(QUICK_MS, timeoutMs / 4);
  return isQuick && kind !== "script" && kind !== "docker" ? EARLY_SHARE * intervalMs : 0;
}

/** Whether a check may join those of the services in `batch`. A service may take only one connection at a time. */
export const mayJoin = (batch: readonly string[], serviceId: string): boolean =>
  batch.length > 0 && batch.length < BATCH_MAX && !batch.includes(serviceId);
