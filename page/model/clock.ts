// How far the agent's clock is ahead of the browser's.

/**
 * Corrects an estimate as little as a reply's `Date` header demands, so it stays zero while the clocks agree. The
 * header has whole seconds, and was written between `sentMs` and `receivedMs`.
 */
export function skewAfter(skewMs: number, date: string | null, sentMs: number, receivedMs: number): number {
  const dateMs = Date.parse(date ?? "");
  return dateMs ? Math.min(Math.max(skewMs, dateMs - receivedMs), dateMs + 1000 - sentMs) : skewMs;
}
