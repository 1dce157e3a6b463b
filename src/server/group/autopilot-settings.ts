// The autopilot configuration as the server uses it: what operators have written to the store, else what the files say.
import type { StateStore } from "../../state/store.ts";
import { nsPerMs } from "../../util/duration.ts";
import type { HealthThresholds } from "./server-health.ts";
import type { CareSettings } from "./autopilot.ts";

/** When a server counts as healthy. That nothing is heard between two heartbeats is no silence, however short a silence is allowed. */
export function healthThresholds(state: StateStore, files: HealthThresholds, heartbeatMs: number): HealthThresholds {
  const config = state.autopilotConfig().value;
  const lastContactMs = config === null ? files.lastContactMs : config.LastContactThreshold / nsPerMs;
  const maxTrailingLogs = config === null ? files.maxTrailingLogs : config.MaxTrailingLogs;
  return { lastContactMs: Math.max(lastContactMs, 2 * heartbeatMs), maxTrailingLogs };
}

/** What is changed in the group. */
export function careSettings(state: StateStore, files: CareSettings): CareSettings {
  const config = state.autopilotConfig().value;
  if (config === null) return files;
  return {
    cleanupDeadServers: config.CleanupDeadServers,
    minQuorum: config.MinQuorum,
    stabilizationMs: config.ServerStabilizationTime / nsPerMs,
  };
}
