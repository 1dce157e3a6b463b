// What the journal keeps of a change. Token secrets are removed here, before anything is stored.
import type { KeyRange } from "../../../state/command.ts";
import { sameRecord } from "../../../state/equal.ts";
import type { TableName } from "../../../state/schema.ts";
import type { HealthCheck, KVEntry, PreparedQuery } from "../../../types/records.ts";
import type { KeptChange } from "./rows.ts";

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

/** No other table enters the journal. */
export const KEPT_TABLES: readonly TableName[] = [...PAST_TABLES, "aclTokens", "kv"];

/** Returns null for a change that the journal leaves out. */
export function keptChange(change: KeptChange): KeptChange | null {
  const { table, key, before, after } = change;
  if (table === "kv") return change;
  if (!KEPT_TABLES.includes(table as TableName)) return null;
  if (table === "checks" && isRoutine(before as HealthCheck | null, after as HealthCheck | null)) return null;
  return { table, key, before: before && keptRecord(table, before), after: after && keptRecord(table, after) };
}

/** A record without its token secret. */
export function keptRecord(table: string, record: object): object {
  if (table === "aclTokens") return without(record, ["SecretID", "Hash", "CreateTime", "ExpirationTime"]);
  return table === "queries" && (record as PreparedQuery).Token !== "" ? { ...record, Token: "<hidden>" } : record;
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

/** A copy of a record without some fields. */
export function without(record: object, omitted: readonly string[]): object {
  return Object.fromEntries(Object.entries(record).filter(([name]) => !omitted.includes(name)));
}

/** A change to a key, with both values forgotten. */
export function withoutValues<C extends KeptChange>(change: C): C {
  const { before, after } = change;
  return { ...change, before: before && { ...before, Value: null }, after: after && { ...after, Value: null } };
}

/** True if the journal no longer has this entry's value. */
export const isForgotten = (entry: KVEntry): boolean => (entry.Value as Uint8Array | null) === null;

/** The row that records a `history forget`. */
export function forgetEvent({ key, recurse }: KeyRange): KeptChange {
  return { table: "forget", key, before: null, after: { Key: key, Recurse: recurse } };
}

/** The last row of a restore. */
export const RESTORE_EVENT: KeptChange = { table: "restore", key: "", before: null, after: {} };

/** The row of a write that skipped the indexes after `previousIndex`, as a restore or a migration can. */
export function jumpEvent(previousIndex: number): KeptChange {
  return { table: "jump", key: String(previousIndex), before: null, after: {} };
}
