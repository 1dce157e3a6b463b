// What the scenarios are replayed against: an agent's process, or something that stands in for one, such as a Worker.
import type { AgentProcess, AgentProcessOptions } from "../../support/process.ts";
import type { Ended } from "./cli-step.ts";
import type { Step } from "./scenario.ts";

export interface Target extends Pick<AgentProcess, "base" | "ports" | "dir" | "log" | "stop"> {
  /**
   * True if the server closes a connection after replying without reading the body (RFC 9112, 9.6). The close can race
   * with the next request on that connection.
   */
  readonly hangsUp?: boolean;
  /** Answers a DNS message, for targets that do not use UDP. */
  dns?(query: Uint8Array<ArrayBuffer>): Promise<Buffer>;
  /** Runs a command line, for targets whose command is not a separate process. */
  cli?(words: readonly string[], step: Step): Promise<Ended>;
}

/** Starts a target, as `startAgentProcess` does. */
export type StartTarget = (command: readonly string[], options?: AgentProcessOptions) => Promise<Target>;
