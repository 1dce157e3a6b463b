// Starts the two agents that a comparison asks: one of this project, and one of the `consul` on the PATH.
import { spawnSync } from "node:child_process";
import {
  type AgentProcess,
  type AgentProcessOptions,
  type RuntimeName,
  startAgentProcess,
  toolCommand,
} from "../../test/support/process.ts";

/** What the command line says. */
export interface Settings {
  /** The runtime of our agent. */
  readonly runtime: RuntimeName;
  readonly seed: number;
  /** How many random steps to take. */
  readonly steps: number;
}

/** Prints what it finds, and returns the number of differences. */
export type Comparison = (settings: Settings) => Promise<number>;

/** Two dev agents on loopback, with the same configuration and the node name `n1`. */
export interface Agents {
  readonly ours: AgentProcess;
  readonly consul: AgentProcess;
}

/** The first line of `consul version`, such as "Consul v1.7.3". Null if there is no `consul` on the PATH. */
export function consulOnPath(): string | null {
  const { status, stdout } = spawnSync("consul", ["version"], { encoding: "utf8" });
  return status === 0 ? stdout.split("\n")[0]! : null;
}

/** Runs `use` with both agents, and then stops them. @throws Error with the log of an agent that does not start. */
export async function withAgents<T>(
  runtime: RuntimeName,
  options: Pick<AgentProcessOptions, "config" | "token">,
  use: (agents: Agents) => Promise<T>,
): Promise<T> {
  const ours = await startAgentProcess(toolCommand(runtime), options);
  try {
    // A newer dev agent would also listen on the fixed port 8503. Older ones refuse the setting.
    const hasGrpcTls = Number(/ v1\.(\d+)/.exec(consulOnPath() ?? "")?.[1] ?? Infinity) >= 14;
    const consul = await startAgentProcess(["consul"], {
      ...options,
      config: { ...options.config, disable_update_check: true, ...(hasGrpcTls && { ports: { grpc_tls: -1 } }) },
      args: ["-log-level=warn"],
    });
    try {
      return await use({ ours, consul });
    } finally {
      await consul.stop();
    }
  } finally {
    await ours.stop();
  }
}
