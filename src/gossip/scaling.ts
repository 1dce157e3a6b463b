// Scales timeouts and counts with the pool size, using memberlist's formulas.
import { ceilLog10, ceilLog2, log10Thousandths } from "./logarithm.ts";

/** Above this pool size, push-pull runs less often. */
const PUSH_PULL_SCALE_FROM = 32;

/**
 * A pool with more members than this is large. Its push-pull compares hashes before it sends rows, and a burst of news,
 * such as many joins, spreads by push-pull instead of gossip.
 */
export const LARGE_POOL = 200;

/** The minimum suspicion timeout in milliseconds: mult × max(1, log10(members)) × the probe interval. */
export function suspicionTimeoutMs(mult: number, members: number, probeIntervalMs: number): number {
  const thousandths = Math.max(1000, log10Thousandths(members));
  return Math.floor((mult * thousandths * probeIntervalMs) / 1000);
}

/** The number of members that each update is sent to. */
export function retransmitLimit(mult: number, members: number): number {
  return mult * ceilLog10(members + 1);
}

/** The push-pull interval. It grows by `intervalMs` for each doubling above 32 members. */
export function pushPullScale(intervalMs: number, members: number): number {
  return members <= PUSH_PULL_SCALE_FROM ? intervalMs : intervalMs * (ceilLog2(members / PUSH_PULL_SCALE_FROM) + 1);
}
