// The size of the next part, for a transfer that sends one part at a time. A part takes a few seconds on any link. So
// the reader sees progress, and the pause between two parts costs little.

/** The smallest part, which is also the first. */
export const PART_BYTES_MIN: number = 32 * 1024;
/** The largest part. */
export const PART_BYTES_MAX: number = 4 * 1024 * 1024;
const PART_MS = 2000;
const PART_ROUND_TRIPS = 12;
const GROWTH_MAX = 4;

/** @param tookMs how long the last part, of `bytes`, has taken */
export function nextPartBytes(bytes: number, tookMs: number, roundTripMs: number): number {
  const aimMs = PART_MS + PART_ROUND_TRIPS * roundTripMs;
  const growth = Math.min(GROWTH_MAX, aimMs / Math.max(1, tookMs));
  return Math.max(PART_BYTES_MIN, Math.min(PART_BYTES_MAX, Math.round(bytes * growth)));
}
