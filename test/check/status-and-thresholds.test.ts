// Table-driven tests of thresholds and aggregation.
import assert from "node:assert/strict";
import { test } from "node:test";
import { aggregateStatus, ResultCounter } from "../../src/check/status-and-thresholds.ts";
import { isMaintenanceId, serviceMaintenanceId } from "../../src/types/maintenance.ts";
import type { CheckStatus } from "../../src/types/records.ts";
import { noTiming } from "../support/check-timing.ts";

const letters: Record<string, CheckStatus> = { p: "passing", w: "warning", c: "critical" };

/**
 * Columns: successes before passing, failures before warning, failures before critical, the results, and the reported
 * statuses (`-` means no change).
 */
const counters: [number, number, number, string, string][] = [
  [0, 0, 0, "pwcp", "pwcp"],
  // The first result applies immediately. Later ones must reach the threshold.
  [3, 0, 0, "pcppp", "pc--p"],
  [0, 3, 3, "cpccc", "cp--c"],
  [2, 2, 3, "ccpcpp", "cc---p"],
  // Below the warning threshold nothing changes, between the two it is a warning.
  [0, 2, 4, "pcccccp", "p-wwccp"],
  [0, 1, 2, "pccpc", "pwcpw"],
  // A success resets the failure count, and a failure resets the success count.
  [0, 2, 2, "pcpcpcc", "p-p-p-c"],
  [2, 0, 0, "cpcpcpp", "c-c-c-p"],
  // A warning counts as a success.
  [2, 0, 0, "cww", "c-w"],
];

for (const [success, warning, critical, results, shown] of counters) {
  test(`with thresholds ${success}/${warning}/${critical}, the results ${results} give the statuses ${shown}`, () => {
    const counter = new ResultCounter({
      ...noTiming,
      successBeforePassing: success,
      failuresBeforeWarning: warning,
      failuresBeforeCritical: critical,
    });
    const said = [...results].map((result) => counter.count(letters[result] as CheckStatus)?.[0] ?? "-").join("");
    assert.equal(said, shown);
  });
}

const aggregates: [string[], string][] = [
  [[], "passing"],
  [["a:passing"], "passing"],
  [["a:passing", "b:warning"], "warning"],
  [["a:critical", "b:warning"], "critical"],
  [["a:warning", "b:critical", "c:passing"], "critical"],
  [["a:passing", "_node_maintenance:critical"], "maintenance"],
  [["a:critical", "_service_maintenance:web:critical"], "maintenance"],
  [["node_maintenance:critical"], "critical"],
];

for (const [checks, worst] of aggregates) {
  test(`the combined status of ${checks.join(", ") || "no checks"} is ${worst}`, () => {
    const records = checks.map((each) => {
      const at = each.lastIndexOf(":");
      return { CheckID: each.slice(0, at), Status: each.slice(at + 1) };
    });
    assert.equal(aggregateStatus(records), worst);
  });
}

test("the IDs of maintenance checks match Consul's", () => {
  assert.equal(serviceMaintenanceId("a/b"), "_service_maintenance:a/b");
  assert.equal(isMaintenanceId("_node_maintenance"), true);
  assert.equal(isMaintenanceId("_service_maintenance:x"), true);
  assert.equal(isMaintenanceId("_node_maintenance:x"), false);
});
