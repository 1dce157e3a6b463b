// Which changes count when a person names a moment, as in "the state at 14:05". Features must agree on that.
import type { HealthCheck } from "../types/records.ts";
import { sameRecord } from "./deep-equal.ts";
import type { TableName } from "./schema.ts";
import type { StoredAlert } from "./tables/alerts.ts";

/** The tables besides `kv` that can be read at an earlier moment. */
export const PAST_TABLES: readonly TableName[] = [
  "nodes",
  "services",
  "checks",
  "sessions",
  "queries",
  "config",
  "autopilot",
  "federation",
  "aclPolicies",
  "aclRoles",
  "aclBindingRules",
  "virtualIpRange",
  "virtualIps",
];

/** The changes of other tables never count. */
export const KEPT_TABLES: readonly TableName[] = [...PAST_TABLES, "aclTokens", "alerts", "kv"];

/** True if the change counts. */
export function isNoteworthy({
  table,
  before,
  after,
}: {
  table: string;
  before: object | null;
  after: object | null;
}): boolean {
  if (table === "checks") return !isRoutine(before as HealthCheck | null, after as HealthCheck | null);
  // An alert counts when it opens, closes or changes its severity.
  if (table === "alerts") return (before as StoredAlert | null)?.Severity !== (after as StoredAlert | null)?.Severity;
  return KEPT_TABLES.includes(table as TableName);
}

/** Passing checks report new output all the time, which would crowd out everything else. */
function isRoutine(before: HealthCheck | null, after: HealthCheck | null): boolean {
  if (before?.Status !== "passing" || after === null) return false;
  return (
    after.ModifyIndex > before.ModifyIndex &&
    after.CreateIndex === before.CreateIndex &&
    sameRecord(before, { ...after, Output: before.Output })
  );
}
