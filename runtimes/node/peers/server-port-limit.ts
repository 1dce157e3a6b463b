// `limits.rpc_max_conns_per_client`: limits the connections from one address to the server port.
import type { Socket } from "node:net";
import type { Agent } from "../../../src/agent/agent.ts";
import { RefusalLog } from "../../../src/rpc/refusal-log.ts";
import { ConnectionCounts } from "../sockets/connection-limits.ts";
import { splitAddress } from "./dialler.ts";

/** Returns the server port's `admit`. @param running returns the agent once it has started */
export function serverPortLimit(max: number, running: () => Agent | undefined): (socket: Socket) => boolean {
  const counts = new ConnectionCounts();
  const log = new RefusalLog(
    () => performance.now(),
    (message, fields) => running()?.log.warn(message, fields),
  );
  return (socket) => {
    if (counts.admit(socket, max)) return true;
    const from = (socket.remoteAddress ?? "").replace(/^::ffff:/, "");
    // The group's servers are exempt, or the requests that they forward could lock out Raft.
    const servers = running()?.server.raft.configuration.servers ?? [];
    if (servers.some(({ address, witness }) => witness !== true && splitAddress(address).host === from)) return true;
    log.note(from, "it has too many connections (limits.rpc_max_conns_per_client)");
    return false;
  };
}
