/** The pause before a retry: `firstMs`, doubled once for each earlier retry, up to `maxMs`. Callers add the jitter. */
export const backoffMs = (retries: number, firstMs: number, maxMs: number = Infinity): number =>
  Math.min(maxMs, firstMs * 2 ** Math.min(retries, 30));
