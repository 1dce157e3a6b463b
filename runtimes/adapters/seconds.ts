// Converts the TTLs of other libraries, which count in seconds.

/** Ten years, which is the most that a server allows. */
const SECONDS_MAX = 3653 * 86_400;

/**
 * Returns whole milliseconds, and at least the second that a server needs.
 * @throws RangeError unless `ttl` is a number above 0 and at most ten years
 */
export function ttlMsOf(ttl: unknown): number {
  if (typeof ttl === "number" && ttl > 0 && ttl <= SECONDS_MAX) return Math.max(1000, Math.round(ttl * 1000));
  const shown = typeof ttl === "string" ? JSON.stringify(ttl) : String(ttl);
  throw new RangeError(`Invalid ttl ${shown}: give a positive number of seconds, up to ten years`);
}
