// A new leader writes the autopilot settings of its configuration files.
import type { AgentConfig } from "../../config/config-types.ts";
import type { Server } from "../../server/server.ts";
import { nsPerMs } from "../../util/duration.ts";
import type { Logger } from "../telemetry/logger.ts";

/** Does nothing if the store already has some. */
export function writeFirstAutopilot(server: Server, { autopilot }: AgentConfig, log: Logger): void {
  if (server.state.autopilotConfig().value !== null) return;
  const config = {
    CleanupDeadServers: autopilot.cleanupDeadServers,
    LastContactThreshold: autopilot.lastContactThresholdMs * nsPerMs,
    MaxTrailingLogs: autopilot.maxTrailingLogs,
    MinQuorum: autopilot.minQuorum,
    ServerStabilizationTime: autopilot.serverStabilizationTimeMs * nsPerMs,
  };
  server
    .write({ type: "autopilot.set", config, cas: null })
    .catch((error: unknown) => log.error("failed to initialise autopilot", { error }));
}
