// Cloudflare's caps and list prices for Durable Objects, as of November 2026, and the forecasts made from them. It is
// pure, and `doctor`, the page and the benchmarks share it.
// https://developers.cloudflare.com/durable-objects/platform/pricing/
import type { QuotaReport, SpanUsed, Used } from "../types/usage.ts";

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const MILLION = 1_000_000;
/** An object is billed for 128 MB while it is awake. */
const GB_S_PER_MS = 0.128 / 1000;

/** What a whole account may use in a day on the free plan. The time is 13,000 GB-s. */
export const FREE_CAPS: Readonly<Used> = {
  Requests: 100_000,
  RowsWritten: 100_000,
  RowsRead: 5 * MILLION,
  AwakeMs: 13_000 / GB_S_PER_MS,
};

/** What a whole account may store on the free plan. */
export const FREE_STORED_BYTES: number = 5e9;

/** Each quota in words. */
export const QUOTA_NAMES: Readonly<Record<keyof Used, string>> = {
  Requests: "requests",
  RowsWritten: "rows written",
  RowsRead: "rows read",
  AwakeMs: "time awake",
};

/** The daily quotas. */
export const QUOTAS = Object.keys(QUOTA_NAMES) as readonly (keyof Used)[];

/** What the paid plan includes each month, and the dollars for each further `step` or part of it. */
export interface Price {
  readonly included: number;
  readonly step: number;
  readonly dollars: number;
}

/** The paid plan's own price for a month. */
export const PLAN_DOLLARS = 5;

/** The paid plan's prices. The time is in steps of a million GB-s. */
export const PRICES: Readonly<Record<keyof Used | "StoredBytes", Price>> = {
  Requests: { included: MILLION, step: MILLION, dollars: 0.15 },
  RowsWritten: { included: 50 * MILLION, step: MILLION, dollars: 1 },
  RowsRead: { included: 25_000 * MILLION, step: MILLION, dollars: 0.001 },
  AwakeMs: { included: 400_000 / GB_S_PER_MS, step: MILLION / GB_S_PER_MS, dollars: 12.5 },
  StoredBytes: { included: 5e9, step: 1e9, dollars: 0.2 },
};

/** The dollars that a month's amount adds to the plan. */
export const priceOf = ({ included, step, dollars }: Price, amount: number): number =>
  Math.ceil(Math.max(0, amount - included) / step) * dollars;

/** A month's bill in dollars, with the plan. It leaves out requests to the Worker, and R2. */
export const billOf = (month: Used, storedBytes: number): number =>
  QUOTAS.reduce(
    (sum, quota) => sum + priceOf(PRICES[quota], month[quota]),
    PLAN_DOLLARS + priceOf(PRICES.StoredBytes, storedBytes),
  );

/** Builds a `Used` by calling `amount` for each quota. */
export const eachQuota = (amount: (quota: keyof Used) => number): Used => ({
  Requests: amount("Requests"),
  RowsWritten: amount("RowsWritten"),
  RowsRead: amount("RowsRead"),
  AwakeMs: amount("AwakeMs"),
});

/** Where a datacenter's use is heading. */
export interface UsageForecast {
  readonly today: Used;
  readonly storedBytes: number;
  /** The day's total by 00:00 UTC, at the pace of yesterday and today, or at that of `steady` if it is faster. */
  readonly byMidnight: Used;
  /** A day at the pace between the last two readings. Null if there is only one. */
  readonly present: Used | null;
  /** A day at the slowest pace of the last minutes, which a short job does not raise. Null if they are too few. */
  readonly steady: Used | null;
  /** Thirty days at the pace of the last week, or at the steady one if that is faster. */
  readonly month: Used;
  readonly dollars: number;
  /** True if a day has gone well beyond a free cap, which only the paid plan allows. */
  readonly isPaid: boolean;
}

/** A pace is taken over at least this time, so that a first import does not look like a habit. */
const PACE_MS_MIN = 6 * HOUR_MS;
/**
 * Use above this multiple of a free cap shows that the account is on the paid plan. The margin is there because the
 * counts are estimates, and Cloudflare enforces a cap a little late.
 */
const PAID_SHARE = 1.2;

/** A pace is steady once it has lasted for this many spans. A span is the time between two readings of the counts. */
export const STEADY_SPANS = 5;

const slowestDay = (spans: readonly SpanUsed[]): Used =>
  eachQuota((quota) => Math.min(...spans.map((span) => (span[quota] * DAY_MS) / span.TookMs)));

/** Makes a forecast from an object's counts. */
export function forecast({ Days, TimeMs, SinceMs, WritesRefused, Recent = [] }: QuotaReport): UsageForecast {
  const midnightMs = TimeMs - (TimeMs % DAY_MS);
  const steady = Recent.length >= STEADY_SPANS ? slowestDay(Recent) : null;
  const atPace = (daysBack: number, forMs: number): Used => {
    const fromMs = midnightMs - daysBack * DAY_MS;
    const days = Days.filter(({ Day }) => Date.parse(Day) >= fromMs);
    const tookMs = Math.max(PACE_MS_MIN, TimeMs - Math.max(fromMs, SinceMs));
    const average = (quota: keyof Used): number => days.reduce((sum, day) => sum + day[quota], 0) / tookMs;
    return eachQuota((quota) => forMs * Math.max(average(quota), (steady?.[quota] ?? 0) / DAY_MS));
  };
  const today = eachQuota((quota) => Days.at(-1)?.[quota] ?? 0);
  const storedBytes = Days.at(-1)?.StoredBytes ?? 0;
  const rest = atPace(1, midnightMs + DAY_MS - TimeMs);
  const month = atPace(7, 30 * DAY_MS);
  const isBeyond = (day: Used): boolean => QUOTAS.some((quota) => day[quota] > PAID_SHARE * FREE_CAPS[quota]);
  return {
    today,
    storedBytes,
    byMidnight: eachQuota((quota) => today[quota] + rest[quota]),
    present: Recent.length > 0 ? slowestDay(Recent.slice(-1)) : null,
    steady,
    month,
    dollars: billOf(month, storedBytes),
    isPaid: !WritesRefused && (Days.some(isBeyond) || storedBytes > PAID_SHARE * FREE_STORED_BYTES),
  };
}
