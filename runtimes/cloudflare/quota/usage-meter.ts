// Counts what one object uses, by day. To save the counts after each request would cost more than most requests. So
// they stay in the isolate, which usually outlives the object's sleep, and are saved in steps of a small share of the
// free caps. The isolate may end at any time, without notice. To make up for that, a step is saved in full at a random
// point on the way through it: what is saved too early equals, on average, what is lost (systematic sampling).
import { eachQuota, FREE_CAPS, QUOTAS, STEADY_SPANS } from "../../../src/doctor/cloudflare-costs.ts";
import type { DayUsed, QuotaReport, SpanUsed, Used } from "../../../src/types/usage.ts";
import type { SqlStorage } from "../object-state.ts";
import { readMeta, writeMeta } from "../storage/schema.ts";
import { unlessOverQuota } from "./quota-error.ts";

const USAGE = "usage";
const DAYS_MAX = 35;
/** A step is this share of a cap, such as 250 requests. */
const STEP_SHARE = 1 / 400;
/** On a busy day, a step is this part of the day's use instead. So a day saves a few hundred times, at any size. */
const STEPS_A_DAY = 100;
const SPAN_MS = 60_000;
const COVERS =
  "Only this datacenter's Durable Object, as estimated by itself. Cloudflare's caps and bill cover the whole account: " +
  "also the Worker's own requests, checkers, replicas, other datacenters and other projects.";

type Saved = Pick<QuotaReport, "SinceMs" | "Days">;

const nothing = (): Used => eachQuota(() => 0);
/** The sum of the shares of the free caps. */
const sizeOf = (used: Used): number => QUOTAS.reduce((sum, quota) => sum + used[quota] / FREE_CAPS[quota], 0);
const dayOf = (ms: number): string => new Date(ms).toISOString().slice(0, 10);

const meters = new Map<string, UsageMeter>();

/** The meter of an object in this isolate. */
export function meterOf(id: string): UsageMeter {
  const meter = meters.get(id) ?? new UsageMeter(1 - Math.random());
  meters.set(id, meter);
  return meter;
}

/** What one isolate has counted of one object. */
export class UsageMeter {
  /** How far into a step the counts are saved, above 0 and up to 1. */
  #phase: number;
  /** Null until the saved counts have been read. */
  #step: number | null = null;
  #day = dayOf(Date.now());
  /** This isolate's use on that day, and how much of it the saved counts include. */
  #used = nothing();
  #credited = nothing();
  /** The use since the last reading, and that between the readings before. They give the present pace. */
  #span = { fromMs: Date.now(), used: nothing() };
  #recent: SpanUsed[] = [];

  constructor(phase: number) {
    this.#phase = phase;
  }

  count(quota: keyof Used, amount: number): void {
    this.#used[quota] += amount;
    this.#span.used[quota] += amount;
  }

  /** Saves the counts if that is due. If the storage refuses, they wait for a later call. */
  save(sql: SqlStorage): void {
    this.#takeReading();
    unlessOverQuota(() => {
      this.#step ??= this.#begin(sql);
      if (this.#day !== dayOf(Date.now())) this.#endDay(sql);
      const used = sizeOf(this.#used);
      const credited = sizeOf(this.#credited);
      const steps = Math.floor((used - credited) / this.#step + 1 - this.#phase);
      if (steps <= 0) return;
      const scale = (credited + steps * this.#step) / used;
      this.#credit(
        sql,
        eachQuota((quota) => this.#used[quota] * scale),
      );
    });
  }

  /** The counts so far. This isolate's part is exact. */
  report(sql: SqlStorage, WritesRefused: boolean): QuotaReport {
    this.save(sql);
    const { SinceMs, Days } = this.#savedWith(sql, this.#used);
    const TimeMs = Date.now();
    if (this.#day !== dayOf(TimeMs)) Days.push({ Day: dayOf(TimeMs), ...nothing(), StoredBytes: sql.databaseSize });
    const whole = (day: DayUsed): DayUsed => ({ ...day, ...eachQuota((quota) => Math.max(0, Math.round(day[quota]))) });
    return { Covers: COVERS, TimeMs, SinceMs, WritesRefused, Days: Days.map(whole), Recent: this.#recent };
  }

  #takeReading(): void {
    const TookMs = Date.now() - this.#span.fromMs;
    if (TookMs < SPAN_MS) return;
    this.#recent = [...this.#recent, { ...this.#span.used, TookMs }].slice(-STEADY_SPANS);
    this.#span = { fromMs: Date.now(), used: nothing() };
  }

  /** Returns the first step. */
  #begin(sql: SqlStorage): number {
    if (readMeta(sql, USAGE) !== undefined) return stepAfter(this.#savedWith(sql, this.#credited));
    // The very first isolate saves at once, so it has no need to save early.
    this.#phase = 1;
    return this.#credit(sql, { ...this.#used });
  }

  #endDay(sql: SqlStorage): void {
    this.#credit(sql, { ...this.#used });
    this.#day = dayOf(Date.now());
    this.#used = nothing();
    this.#credited = nothing();
    this.#step = STEP_SHARE;
  }

  /** Saves `used` as this isolate's part of the day. Returns the next step. */
  #credit(sql: SqlStorage, used: Used): number {
    const saved = this.#savedWith(sql, used);
    writeMeta(sql, USAGE, JSON.stringify(saved));
    this.#credited = used;
    return (this.#step = stepAfter(saved));
  }

  #savedWith(sql: SqlStorage, used: Used): Saved {
    const text = readMeta(sql, USAGE) as string | undefined;
    const { SinceMs, Days } = text === undefined ? { SinceMs: Date.now(), Days: [] } : (JSON.parse(text) as Saved);
    const Day = this.#day;
    const before = Days.find((day) => day.Day === Day) ?? nothing();
    const sums = eachQuota((quota) => before[quota] + used[quota] - this.#credited[quota]);
    const days = [...Days.filter((day) => day.Day !== Day), { Day, ...sums, StoredBytes: sql.databaseSize }];
    return { SinceMs, Days: days.sort((a, b) => (a.Day < b.Day ? -1 : 1)).slice(-DAYS_MAX) };
  }
}

const stepAfter = ({ Days }: Saved): number => Math.max(STEP_SHARE, sizeOf(Days.at(-1) as DayUsed) / STEPS_A_DAY);
