// The table that holds the autopilot configuration in a single row.

import type { AutopilotConfig, Unindexed } from "../../types/records.ts";
import { flag, type Validator, integer, number, optional, record, text } from "../../util/shape-check.ts";
import { SingleRowTable } from "../storage/row-table.ts";
import { type TableDescriptor, withIndexes } from "../table-descriptor.ts";

/** The autopilot configuration. */
export const AUTOPILOT_TOPIC = "autopilot";

/** The form of the autopilot configuration in a command. */
export const autopilotForm: Validator<Unindexed<AutopilotConfig>> = record<Unindexed<AutopilotConfig>>({
  CleanupDeadServers: flag,
  LastContactThreshold: number,
  MaxTrailingLogs: integer,
  MinQuorum: integer,
  ServerStabilizationTime: number,
  RedundancyZoneTag: optional(text),
  DisableUpgradeMigration: optional(flag),
  UpgradeVersionTag: optional(text),
});

/** The format version from which the row holds the settings of Consul Enterprise. */
export const ENTERPRISE_FORMAT = 3;

type Enterprise = Pick<AutopilotConfig, "RedundancyZoneTag" | "DisableUpgradeMigration" | "UpgradeVersionTag">;

/** Those of the Enterprise settings that have a value, or null if none has. A row omits the others. */
export function enterpriseSettings(config: Enterprise = {}): Enterprise | null {
  const names = ["RedundancyZoneTag", "DisableUpgradeMigration", "UpgradeVersionTag"] as const;
  const given = names.filter((name) => config[name]).map((name) => [name, config[name]]);
  return given.length === 0 ? null : (Object.fromEntries(given) as Enterprise);
}

/** The descriptor of the `autopilot` table. */
export const autopilot: TableDescriptor<AutopilotConfig, SingleRowTable<AutopilotConfig>> = {
  formatVersion: 1,
  position: 8,
  label: "Autopilot",
  form: withIndexes(autopilotForm),
  key: () => "",
  create: () => new SingleRowTable(),
  topics: () => [AUTOPILOT_TOPIC],
};
