// A multi-process datacenter for replaying scenarios: three servers and a client agent. The client agent stands in for
// the single recorded agent and receives all requests.
import { type AgentProcessOptions, type RuntimeName, startAgentProcess } from "../../support/process.ts";
import { GroupProcesses } from "../clusters/group.ts";
import type { Target } from "./target.ts";

/** Starts all four agents. @throws Error with their logs if they do not find each other. */
export async function startDatacenterProcess(
  command: readonly string[],
  runtime: RuntimeName,
  options: AgentProcessOptions,
): Promise<Target> {
  const { dc = "dc1", config = {} } = options;
  const group = await GroupProcesses.start([runtime, runtime, runtime], { words: [`-datacenter=${dc}`] });
  try {
    const seeds = group.servers.map(({ serfAddress }) => `-retry-join=${serfAddress}`);
    const client = await startAgentProcess(command, {
      ...options,
      config,
      role: "client",
      args: [...(options.args ?? []), ...seeds],
    });
    const leader = await group.leader();
    const server = Number(leader.serverAddress.split(":").at(-1));
    return {
      base: client.base,
      dir: client.dir,
      // The leader's port stands in for the recorded server's port.
      ports: { ...client.ports, server },
      log: () => `${client.log()}\n${group.logs()}`,
      stop: async () => {
        await client.stop();
        await group.stop();
      },
    };
  } catch (error) {
    await group.stop();
    throw error;
  }
}
