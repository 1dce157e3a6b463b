// Writes config entries (https://developer.hashicorp.com/consul/api-docs/config) and the autopilot configuration. The
// endpoint validates an entry's content before it is proposed.

import type { AutopilotConfig, ConfigEntry, ConfigEntryInput, Uint64, Unindexed } from "../types/records.ts";
import type { Refusal } from "./command-descriptor.ts";
import { sameRecord } from "./equal.ts";
import { configKey, isKeyPart } from "./key.ts";
import { casMatches } from "./kv.ts";
import { ENTERPRISE_LEVEL, enterpriseSettings } from "./tables/autopilot.ts";
import type { Transaction } from "./transaction.ts";

/** Writes an entry unless it is unchanged. Returns false if `cas` does not match. */
export function configSet(tx: Transaction, input: ConfigEntryInput, cas: Uint64 | null): boolean | Refusal {
  if (!isKeyPart(input.Kind) || !isKeyPart(input.Name)) {
    return { code: "invalid-request", message: "invalid config entry: a name must not contain a NUL character" };
  }
  const before = tx.tables.config.get(input.Kind, input.Name) ?? null;
  if (cas !== null && !casMatches(before, cas)) return false;
  if (before !== null && sameRecord(before, input)) return true;
  const after: ConfigEntry = { ...input, CreateIndex: before?.CreateIndex ?? tx.index, ModifyIndex: tx.index };
  tx.write({ table: "config", key: configKey(input.Kind, input.Name), before, after });
  return true;
}

/** Deletes an entry. Returns false if `cas` is set and the entry is missing or has a different ModifyIndex. */
export function configDelete(tx: Transaction, kind: string, name: string, cas: Uint64 | null): boolean {
  const before = tx.tables.config.get(kind, name);
  if (cas !== null && (before === undefined || before.ModifyIndex !== cas)) return false;
  if (before !== undefined) {
    tx.write({ table: "config", key: configKey(kind, name), before, after: null });
  }
  return true;
}

/** Writes the autopilot configuration. Returns false if `cas` is set and does not match an existing row. */
export function autopilotSet(tx: Transaction, input: Unindexed<AutopilotConfig>, cas: Uint64 | null): boolean {
  const before = tx.tables.autopilot.record;
  if (cas !== null && (before === null || before.ModifyIndex !== cas)) return false;
  if (before !== null && sameRecord(before, input)) return true;
  const after: AutopilotConfig = {
    CleanupDeadServers: input.CleanupDeadServers,
    LastContactThreshold: input.LastContactThreshold,
    MaxTrailingLogs: input.MaxTrailingLogs,
    MinQuorum: input.MinQuorum,
    ServerStabilizationTime: input.ServerStabilizationTime,
    // Older servers drop them, and one of those may be the leader that proposed them.
    ...(tx.tables.level >= ENTERPRISE_LEVEL && enterpriseSettings(input)),
    CreateIndex: before?.CreateIndex ?? tx.index,
    ModifyIndex: tx.index,
  };
  tx.write({ table: "autopilot", key: "", before, after });
  return true;
}

/** A `cas` of null writes unconditionally. A `cas` of 0 writes only if there is no entry. */
export interface ConfigSet {
  type: "config.set";
  entry: ConfigEntryInput;
  cas: Uint64 | null;
}

export interface ConfigDelete {
  type: "config.delete";
  kind: string;
  name: string;
  cas: Uint64 | null;
}
