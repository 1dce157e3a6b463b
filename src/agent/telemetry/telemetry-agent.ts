// The view of an agent that this folder has.
import type { AgentConfig } from "../../config/config-types.ts";
import type { Timers } from "../../host/timers.ts";
import type { Platform } from "../../platform.ts";
import type { Server } from "../../server/server.ts";
import type { Logger } from "./logs.ts";
import type { Metrics } from "./metrics.ts";

/** The parts of an agent that telemetry uses. */
export interface TelemetryAgent {
  readonly config: AgentConfig;
  readonly platform: Platform;
  readonly timers: Timers;
  readonly metrics: Metrics;
  readonly log: Logger;
  /** Available only on servers. */
  readonly server: Pick<Server, "state">;
}
