// The view of an agent that this folder has.
import type { Server } from "../../server/server.ts";
import type { AgentBasics } from "../agent-options.ts";
import type { Logger } from "./logger.ts";
import type { Metrics } from "./metrics.ts";

/** The parts of an agent that telemetry uses. */
export interface TelemetryAgent extends AgentBasics {
  readonly metrics: Metrics;
  readonly log: Logger;
  /** Available only on servers. */
  readonly server: Pick<Server, "state">;
}
