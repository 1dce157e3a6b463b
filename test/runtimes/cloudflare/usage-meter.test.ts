// The counts of an object whose isolate may end at any time, and what `doctor` makes of them.
import assert from "node:assert/strict";
import { test } from "node:test";
import { UsageMeter } from "../../../runtimes/cloudflare/quota/usage-meter.ts";
import { createTables } from "../../../runtimes/cloudflare/storage/schema.ts";
import { billOf, forecast } from "../../../src/doctor/cloudflare-costs.ts";
import { quotaFindings, usageSummary } from "../../../src/doctor/quota-checks.ts";
import type { DayUsed, QuotaReport } from "../../../src/types/usage.ts";
import { random } from "../../state/fixtures.ts";
import { FakeStorage } from "./fake-storage.ts";

const DAY_MS = 86_400_000;
const MIDNIGHT_MS = Date.parse("2026-12-10");

/** Runs with the wall clock at the time that `now` returns. */
function withClock(now: () => number, run: (storage: FakeStorage) => void): void {
  const { now: before } = Date;
  const storage = new FakeStorage();
  createTables(storage.sql);
  Date.now = now;
  try {
    run(storage);
  } finally {
    Date.now = before;
  }
}

for (const [life, errorMax] of [
  [1, 0.2],
  [100, 0.2],
  [Infinity, 0.001],
] as const)
  test(`usage: 30,000 requests are counted with few rows, if an isolate lasts for ${life} of them`, (t) => {
    withClock(
      () => MIDNIGHT_MS,
      (storage) => {
        const next = random(5);
        let meter = new UsageMeter(1);
        for (let request = 1; request <= 30_000; request++) {
          meter.count("Requests", 1);
          meter.count("RowsRead", 40);
          meter.save(storage.sql);
          if (request % life === 0) meter = new UsageMeter((1 + next(10_000)) / 10_000);
        }
        const [{ Requests, RowsRead }] = meter.report(storage.sql, false).Days as [DayUsed];
        t.diagnostic(`${Requests} requests counted, with ${storage.written} rows`);
        assert.ok(Math.abs(Requests / 30_000 - 1) < errorMax && Math.abs(RowsRead / 1_200_000 - 1) < errorMax);
        assert.ok(storage.written < 300);
      },
    );
  });

test("usage: each day has its own counts, and 35 are kept", () => {
  let day = 0;
  withClock(
    () => MIDNIGHT_MS + day * DAY_MS,
    ({ sql }) => {
      const meter = new UsageMeter(1);
      for (; day < 40; day++) {
        meter.save(sql);
        meter.count("RowsWritten", day);
      }
      const { Days, SinceMs } = meter.report(sql, false);
      assert.deepEqual(
        Days.map(({ RowsWritten }) => RowsWritten),
        [...Array.from({ length: 34 }, (_, at) => at + 6), 0],
      );
      assert.deepEqual([Days.at(-1)?.Day, SinceMs], ["2027-01-19", MIDNIGHT_MS]);
    },
  );
});

/** A report at noon, with the rows written of each day up to today. */
const atNoon = (...written: number[]): QuotaReport => ({
  Covers: "",
  TimeMs: MIDNIGHT_MS + (written.length - 0.5) * DAY_MS,
  SinceMs: MIDNIGHT_MS,
  WritesRefused: false,
  Days: written.map((RowsWritten, day) => ({
    Day: new Date(MIDNIGHT_MS + day * DAY_MS).toISOString().slice(0, 10),
    Requests: 1000,
    RowsRead: 0,
    RowsWritten,
    AwakeMs: 0,
    StoredBytes: 0,
  })),
});

test("doctor: it warns before a cap, but not an account that has been beyond one", () => {
  assert.deepEqual(quotaFindings(atNoon(30_000, 15_000)), []);
  const [warning, ...others] = quotaFindings(atNoon(90_000, 45_000));
  assert.match(warning?.Problem ?? "", /45% of the free plan's daily rows written, and is heading for 90%/);
  assert.deepEqual([warning?.Severity, others], ["warning", []]);
  assert.deepEqual(quotaFindings(atNoon(300_000, 90_000, 45_000)), []);
  assert.equal(quotaFindings({ ...atNoon(300_000, 10), WritesRefused: true })[0]?.Severity, "critical");
  assert.match(usageSummary(atNoon(30_000, 15_000)), /rows written 15% \(30%\).*about \$5\.00.*not the whole account/);
});

/** The report of a new object after some minutes, with the requests of each. */
function afterMinutes(...minutes: number[]): QuotaReport {
  let nowMs = MIDNIGHT_MS + DAY_MS - 90_000;
  let report: QuotaReport | undefined;
  withClock(
    () => nowMs,
    ({ sql }) => {
      const meter = new UsageMeter(1);
      for (const requests of minutes)
        for (let request = 0; request < requests; request++) {
          nowMs += 60_000 / requests;
          meter.count("Requests", 1);
          meter.save(sql);
        }
      report = meter.report(sql, false);
    },
  );
  return report!;
}

test("doctor: it shows the present pace after a minute, also across midnight", () => {
  assert.match(usageSummary(afterMinutes()), /not known yet, so ask again in a minute/);
  assert.match(usageSummary(afterMinutes(30)), /requests 0% \(0%\).*at the present pace.*: requests 43%/);
  assert.match(usageSummary(afterMinutes(600, 30)), /at the present pace.*: requests 43%/);
  assert.doesNotMatch(usageSummary(atNoon(1)), /present pace/, "a Worker of 0.8.0 never knows it");
});

test("doctor: it warns of a pace that has lasted for five minutes, and not of a short job", () => {
  assert.deepEqual(quotaFindings(afterMinutes(150, 150, 150, 150)), []);
  assert.deepEqual(quotaFindings(afterMinutes(6, 6, 6, 6, 6, 600, 600)), []);
  const [warning, ...others] = quotaFindings(afterMinutes(6, 150, 150, 150, 150, 150));
  assert.match(
    warning?.Problem ?? "",
    /daily requests, and is heading for 21\d% by 00:00 UTC.*would use at least 216%/,
  );
  assert.deepEqual(others, []);
  // That is 6.5 million requests, of which the paid plan includes one.
  assert.equal(forecast(afterMinutes(150, 150, 150, 150, 150)).dollars, 5.9);
});

test("costs: what is beyond the plan is rounded up to whole millions", () => {
  const month = { Requests: 10_760_000, RowsWritten: 2e6, RowsRead: 0, AwakeMs: 30 * DAY_MS };
  assert.equal(billOf(month, 1e9), 6.5);
  assert.equal(billOf({ ...month, AwakeMs: 60 * DAY_MS }, 1e9), 19);
  assert.equal(forecast(atNoon(2e6, 1e6)).dollars, 15);
});
