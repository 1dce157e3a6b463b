// What a runtime gives to an agent, and what the agent passes on to its parts.
import type { AgentConfig } from "../config/config-types.ts";
import type { Timers } from "../host/timers.ts";
import type { Platform } from "../platform.ts";
import type { Configuration } from "../raft/types.ts";

/** The options that the core reads. Features may read more. */
export interface CoreOptions {
  config: AgentConfig;
  platform: Platform;
  /**
   * The servers of a new group, including this one. Every server must get the same list, and should get the same random
   * `cluster`, by which a later group of the same servers is told apart. By default the agent's configuration decides.
   */
  bootstrap?: Configuration;
  /** Called when the agent has stopped by itself. The process should exit with `exitCode`. */
  stopped(exitCode: number): void;
}

/** What nearly every part of an agent needs. */
export interface AgentBasics {
  readonly config: AgentConfig;
  readonly platform: Platform;
  readonly timers: Timers;
}
