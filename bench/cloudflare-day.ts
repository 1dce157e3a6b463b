// Counts what a simulated day uses on Cloudflare: a quiet production, a small one and one of ten times its size, and
// then single operations, idle watchers and expiring keys. The Worker runs in workerd on a virtual clock, so the rows
// are SQLite's own counts (test/system/cloudflare-limits). docs/operating/cloudflare-costs.md is made from these counts.
//
//   node bench/cloudflare-day.ts [--hours 24] [--only small,operations,watchers,expiring] [--version 6c248284] [--evicted]
//
// With fewer hours, the day's work is cut down in proportion, and the counts are scaled up to a day. With
// --evicted, the object loses its memory whenever it is idle, instead of after ten seconds.
import { parseArgs } from "node:util";
import { billOf } from "../src/doctor/cloudflare-costs.ts";
import { bundle } from "../test/runtimes/cloudflare/local-worker.ts";
import { FREE_PLAN, PAID_PLAN } from "../test/system/cloudflare-limits/account.ts";
import { EXPIRING_CASES, expiringCost } from "../test/system/cloudflare-limits/expiring-costs.ts";
import { DAY_VARIABLES, type DaySize, SMALL } from "../test/system/cloudflare-limits/production-day.ts";
import { runStage } from "../test/system/cloudflare-limits/run-stage.ts";
import { releasedWorker } from "../test/system/upgrades/released-worker.ts";
import type { Version } from "../test/system/upgrades/released.ts";

const { values } = parseArgs({
  options: {
    hours: { type: "string", default: "24" },
    only: { type: "string" },
    version: { type: "string" },
    evicted: { type: "boolean" },
  },
});
const hours = Number(values.hours);
const SIZES: Record<string, DaySize> = {
  quiet: { ...SMALL, writes: 0, locks: 0, outages: 0, isolates: 0 },
  small: SMALL,
  tenfold: { urls: 200, keys: 100_000, writes: 10_000, locks: 1000, outages: 40, isolates: 10 },
};
/** Cloudflare bills 128 MB for each second that an object is awake. */
const GB = 0.128;

const isWanted = (name: string): boolean => values.only?.split(",").includes(name) ?? true;
const code = values.version === undefined ? await bundle() : releasedWorker(values.version as Version);
const options = { variables: DAY_VARIABLES, limits: PAID_PLAN, sleepsAfterMs: values.evicted ? 0 : 10_000 };
const table: Record<string, Record<string, string | number>> = {};
for (const [name, size] of Object.entries(SIZES)) {
  if (!isWanted(name)) continue;
  const used = await runStage(code, options, "productionDay", { size, hours });
  const aDay = (count: number): number => Math.round((count * 24) / hours);
  const share = (count: number, cap: number): string => `${aDay(count)} (${Math.round((100 * aDay(count)) / cap)}%)`;
  const month = {
    Requests: 30 * aDay(used.requests),
    RowsWritten: 30 * aDay(used.rowsWritten),
    RowsRead: 30 * aDay(used.rowsRead),
    AwakeMs: 30 * aDay(used.awakeMs),
  };
  const rows = {
    "requests to objects": share(used.requests, FREE_PLAN.requests),
    "of which alarms": aDay(used.alarms),
    "requests to the Worker": share(used.workerRequests, FREE_PLAN.requests),
    "rows written": share(used.rowsWritten, FREE_PLAN.rowsWritten),
    "rows read": share(used.rowsRead, FREE_PLAN.rowsRead),
    "GB-s": aDay((used.awakeMs / 1000) * GB),
    "writes to R2": aDay(used.backupWrites),
    "wake-ups": aDay(used.wakeUps),
    "runs of the rarest check": aDay(used.runsMin),
    "a month on the paid plan": `$${billOf(month, 0).toFixed(2)}`,
  };
  for (const [row, value] of Object.entries(rows)) (table[row] ??= {})[name] = value;
}
console.log("A day, with the share of the free plan's cap:");
console.table(table);
if (isWanted("operations")) {
  console.log("One operation, after the object has slept:");
  console.table(await runStage(code, { ...options, variables: {} }, "operationCosts", null));
}
if (isWanted("watchers")) {
  const costs: Record<string, object> = {};
  for (const by of ["stream", "blocking query"] as const) {
    for (const hasCheck of [false, true]) {
      const name = `${by}, ${hasCheck ? "with a check every 10 s" : "without checks"}`;
      costs[name] = await runStage(code, { ...options, variables: {} }, "idleWatcher", { by, hasCheck });
    }
  }
  console.log("What one idle watcher adds to a day:");
  console.table(costs);
}
if (isWanted("expiring") && values.version === undefined) {
  const costs: Record<string, object> = {};
  for (const [name, each] of Object.entries(EXPIRING_CASES)) costs[name] = await expiringCost(code, each);
  console.log("Rows written by the requests, until the keys have ended, and until their tombstones are reaped:");
  console.table(costs);
}
