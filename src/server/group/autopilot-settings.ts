// The effective autopilot configuration: the stored one if there is one, and otherwise the config files'.
import type { StateStore } from "../../state/store.ts";
import { nsPerMs } from "../../util/duration.ts";
import type { HealthThresholds } from "./server-health.ts";
import type { MembershipSettings } from "./autopilot.ts";

/** The health thresholds. The contact limit is at least two heartbeats, so a normal gap is never unhealthy. */
export function healthThresholds(state: StateStore, files: HealthThresholds, heartbeatMs: number): HealthThresholds {
  const config = state.autopilotConfig().value;
  const lastContactMs = config === null ? files.lastContactMs : config.LastContactThreshold / nsPerMs;
  const maxTrailingLogs = config === null ? files.maxTrailingLogs : config.MaxTrailingLogs;
  return { lastContactMs: Math.max(lastContactMs, 2 * heartbeatMs), maxTrailingLogs };
}

/** The settings for promoting and removing servers. */
export function membershipSettings(state: StateStore, files: MembershipSettings): MembershipSettings {
  const config = state.autopilotConfig().value;
  if (config === null) return files;
  return {
    cleanupDeadServers: config.CleanupDeadServers,
    minQuorum: config.MinQuorum,
    stabilizationMs: config.ServerStabilizationTime / nsPerMs,
  };
}
