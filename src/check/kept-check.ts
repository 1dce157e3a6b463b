// What an agent that sleeps keeps of a check, and the rules that make writing it rare. The agent follows the same rules
// while it is awake, so that sleep does not show.
import type { CheckStatus } from "../types/records.ts";
import type { CheckKind } from "./spec.ts";
import type { ResultCounts } from "./status-and-thresholds.ts";

/** The state of a check. Times are on the scheduler's clock. */
export interface KeptCheck extends Partial<ResultCounts> {
  readonly kind: CheckKind;
  readonly status: CheckStatus;
  readonly output: string;
  /** The output of the last TTL update. */
  readonly pushed: string;
  /** Its last run failed after holding a connection for long. */
  readonly isSlow: boolean;
  readonly expiresAt: number | null;
  readonly criticalSince: number | null;
  /** When the catalog gets the output. */
  readonly deferredUntil: number | null;
  /** See `outputPaidAt`. */
  readonly outputPaidAt: number | null;
  /** See `reasonPaidAt`. A stored row may lack it. */
  readonly reasonPaidAt?: number | null;
  /** When the last run that changed anything ended. Null before the first result. */
  readonly ranAt: number | null;
}

/** The fields of `KeptCheck` that are times. */
export const KEPT_TIMES = [
  "expiresAt",
  "criticalSince",
  "deferredUntil",
  "outputPaidAt",
  "reasonPaidAt",
  "ranAt",
] as const;

/** True if storing `b` in place of `a` would tell nothing new. */
export function isSameKept(a: KeptCheck, b: KeptCheck): boolean {
  return (Object.keys(b) as (keyof KeptCheck)[]).every((field) =>
    field === "ranAt" ? (a.ranAt === null) === (b.ranAt === null) : a[field] === b[field],
  );
}

/** Twelve times the default `check_update_interval` is an hour. */
const UPDATE_INTERVALS = 12;
const OUTPUTS_AT_ONCE = 3;
const REASONS_AT_ONCE = 10;

/**
 * Rations the results that change only the output, such as a body with a timestamp: three at once, then one an hour.
 * @param paidAt when the earlier ones are paid off.
 * @returns the new `paidAt`, or null if this output must be dropped.
 */
export const outputPaidAt = (now: number, paidAt: number | null, updateIntervalMs: number): number | null =>
  paidAfter(now, paidAt, UPDATE_INTERVALS * updateIntervalMs, OUTPUTS_AT_ONCE);

/** Likewise for a failing check's new reasons, which may be random words: ten at once, then one in each interval. */
export const reasonPaidAt = (now: number, paidAt: number | null, updateIntervalMs: number): number | null =>
  paidAfter(now, paidAt, updateIntervalMs, REASONS_AT_ONCE);

function paidAfter(now: number, paidAt: number | null, costMs: number, atOnce: number): number | null {
  const next = Math.max(now, paidAt ?? now) + costMs;
  return next - now > atOnce * costMs ? null : next;
}

/**
 * When a TTL expires after a renewal that changed nothing else. It is never early. A client that renews often gets up
 * to half a TTL more, so that its next renewal need not move the time.
 */
export function renewedExpiry(now: number, expiresAt: number, ttlMs: number): number {
  const leftMs = expiresAt - now;
  if (leftMs >= ttlMs) return expiresAt;
  return now + (leftMs >= ttlMs / 2 ? 1.5 * ttlMs : ttlMs);
}
