import assert from "node:assert/strict";
import { test } from "node:test";
import { StatusTimes } from "../../src/state/status-times.ts";
import type { HealthCheck } from "../../src/types/records.ts";
import { check } from "./fixtures.ts";

test("many checks that fail in one write join an earlier trouble, with one search of their node for each status", () => {
  const failing = (id: string, Status: HealthCheck["Status"], index: number): HealthCheck => ({
    ...check(id, { Node: "n", Status }),
    CreateIndex: index,
    ModifyIndex: index,
  });
  const added = (after: HealthCheck) => ({ table: "checks", key: after.CheckID, before: null, after }) as const;
  const first = failing("first", "critical", 1);
  const later = Array.from({ length: 100 }, (_, at) => failing(`c${at}`, at % 2 === 0 ? "critical" : "warning", 2));
  let searches = 0;
  const times = new StatusTimes(null, () => (searches++, [...later, first]));
  times.note([added(first)], 1000);
  searches = 0;
  times.note(later.map(added), 2000);
  assert.equal(searches, 2);
  for (const each of later) assert.equal(times.troubleMs(each), each.Status === "critical" ? 1000 : 2000);
});
