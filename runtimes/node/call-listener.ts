// Code shared by the server, gossip and gateway listeners: opening and closing, and refusing or answering a call.
import type { Server, ServerResponse } from "node:http";
import type { DescriptorBudget } from "./descriptors.ts";
import { apiIsElsewhere } from "../peer-handle.ts";
import { listen } from "./http.ts";
import type { PeerListener } from "./peers.ts";

const CONNECTIONS_MAX = 8192;
const BACKLOG = 1024;

/** Options for a listener that accepts calls from other agents. */
export interface CallListenerOptions {
  address: string;
  port: number;
  /** The process's descriptor budget. If absent, no connection is refused for lack of descriptors. */
  room?: DescriptorBudget;
}

/**
 * Starts the listener.
 * @param closed called when it is closed
 * @throws OperationalError with the address if it cannot be bound.
 */
export async function openCallListener(
  server: Server,
  { address, port, room }: CallListenerOptions,
  closed: () => void = () => {},
): Promise<PeerListener> {
  server.maxConnections = CONNECTIONS_MAX;
  room?.guard(server, "agent");
  const listening = await listen(server, address, port, BACKLOG);
  return {
    port: listening,
    close: () =>
      new Promise((resolve) => {
        server.close(() => resolve());
        server.closeAllConnections();
        closed();
      }),
  };
}

/** Refuses a call and closes its connection. */
export function refuseCall(response: ServerResponse, status: number): void {
  response.writeHead(status, { "Content-Length": 0, Connection: "close" }).end();
}

/** Refuses a request that is not a call. API requests get a hint about the right port. */
export function refuseOther(response: ServerResponse, path: string): void {
  const why = apiIsElsewhere(path);
  if (why === "") return refuseCall(response, 404);
  response.writeHead(400, { "Content-Type": "text/plain; charset=utf-8", Connection: "close" }).end(why);
}

/** Sends the reply to a call. */
export function answerCall(response: ServerResponse, answer: Uint8Array): void {
  response.writeHead(200, { "Content-Type": "application/octet-stream", "Content-Length": answer.length });
  response.end(answer);
}
