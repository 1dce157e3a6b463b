// What a runtime gives to an agent.
import type { AgentConfig } from "../config/config-types.ts";
import type { Platform } from "../platform.ts";
import type { Configuration } from "../raft/types.ts";

/** The options that the core reads. Features may read more. */
export interface CoreOptions {
  config: AgentConfig;
  platform: Platform;
  /**
   * The servers of a new group, including this one. Every server must get the same list. By default the agent's
   * configuration decides.
   */
  bootstrap?: Configuration;
  /** Called when the agent has stopped by itself. The process should exit with `exitCode`. */
  stopped(exitCode: number): void;
}
