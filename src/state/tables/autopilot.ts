// The table that holds the autopilot configuration in a single row.

import type { AutopilotConfig } from "../../types/records.ts";
import { flag, type Form, integer, number, record } from "../../util/shape-check.ts";
import type { Unindexed } from "../command.ts";
import { SingleRowTable } from "../row-table.ts";
import { type TableDescriptor, withIndexes } from "../table-descriptor.ts";

/** The autopilot configuration. */
export const AUTOPILOT_TOPIC = "autopilot";

/** The form of the autopilot configuration in a command. */
export const autopilotForm: Form<Unindexed<AutopilotConfig>> = record<Unindexed<AutopilotConfig>>({
  CleanupDeadServers: flag,
  LastContactThreshold: number,
  MaxTrailingLogs: integer,
  MinQuorum: integer,
  ServerStabilizationTime: number,
});

/** The descriptor of the `autopilot` table. */
export const autopilot: TableDescriptor<AutopilotConfig, SingleRowTable<AutopilotConfig>> = {
  level: 1,
  position: 8,
  label: "Autopilot",
  form: withIndexes(autopilotForm),
  key: () => "",
  create: () => new SingleRowTable(),
  topics: () => [AUTOPILOT_TOPIC],
};
