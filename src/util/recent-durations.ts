// Sums up the durations that ended lately, in constant memory.

const BUCKETS = 6;

/** How many durations there were, their sum and the longest. */
export interface Durations {
  count: number;
  totalMs: number;
  longestMs: number;
}

/** Times are monotonic milliseconds. */
export class RecentDurations {
  readonly #bucketMs: number;
  /** Oldest first. */
  #buckets: (Durations & { readonly startMs: number })[] = [];

  /** @param periodMs how long a duration is remembered, at most */
  constructor(periodMs: number) {
    this.#bucketMs = periodMs / BUCKETS;
  }

  add(now: number, ms: number): void {
    let bucket = this.#buckets.at(-1);
    if (bucket === undefined || now - bucket.startMs >= this.#bucketMs) {
      bucket = { startMs: now, count: 0, totalMs: 0, longestMs: 0 };
      this.#buckets = [...this.#buckets.slice(1 - BUCKETS), bucket];
    }
    bucket.count += 1;
    bucket.totalMs += ms;
    bucket.longestMs = Math.max(bucket.longestMs, ms);
  }

  at(now: number): Durations {
    const sum = { count: 0, totalMs: 0, longestMs: 0 };
    for (const { startMs, count, totalMs, longestMs } of this.#buckets) {
      if (now - startMs >= BUCKETS * this.#bucketMs) continue;
      sum.count += count;
      sum.totalMs += totalMs;
      sum.longestMs = Math.max(sum.longestMs, longestMs);
    }
    return sum;
  }
}
