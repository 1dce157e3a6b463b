// Writes the autopilot configuration.
import type { AutopilotConfig, Uint64, Unindexed } from "../../types/records.ts";
import { nullable, uint64 } from "../../util/shape-check.ts";
import type { CommandDescriptor } from "./descriptor.ts";
import { sameRecord } from "../deep-equal.ts";
import { autopilotForm, ENTERPRISE_FORMAT, enterpriseSettings } from "../tables/autopilot.ts";

interface AutopilotSet {
  type: "autopilot.set";
  config: Unindexed<AutopilotConfig>;
  cas: Uint64 | null;
}

/** Writes the autopilot configuration. The result is false if `cas` is set and does not match an existing row. */
export const autopilotSetCommand: CommandDescriptor<AutopilotSet, boolean> = {
  type: "autopilot.set",
  formatVersion: 1,
  ignoresFreeze: true,
  metric: ["autopilot"],
  fields: { config: autopilotForm, cas: nullable(uint64) },
  apply(tx, { config: input, cas }) {
    const before = tx.tables.autopilot.record;
    if (cas !== null && (before === null || before.ModifyIndex !== cas)) return false;
    if (before !== null && sameRecord(before, input)) return true;
    const after: AutopilotConfig = {
      CleanupDeadServers: input.CleanupDeadServers,
      LastContactThreshold: input.LastContactThreshold,
      MaxTrailingLogs: input.MaxTrailingLogs,
      MinQuorum: input.MinQuorum,
      ServerStabilizationTime: input.ServerStabilizationTime,
      // In logs from below that format version, they were dropped.
      ...(tx.tables.formatVersion >= ENTERPRISE_FORMAT && enterpriseSettings(input)),
      CreateIndex: before?.CreateIndex ?? tx.index,
      ModifyIndex: tx.index,
    };
    tx.write({ table: "autopilot", key: "", before, after });
    return true;
  },
};
