// `limits.rpc_max_conns_per_client`: limits the connections from one address to the server port.
import type { Agent } from "../../../src/agent/agent.ts";
import { splitAddress } from "./dialler.ts";

/** Returns the server port's `perClientMax`. @param running returns the agent once it has started */
export function serverPortLimit(max: number, running: () => Agent | undefined): (from: string) => number {
  return (from) => {
    // The group's servers are exempt, or the requests that they forward could lock out Raft.
    const servers = running()?.server.raft.configuration.servers ?? [];
    return servers.some(({ address, witness }) => witness !== true && splitAddress(address).host === from) ? 0 : max;
  };
}
