// What the listeners for calls of other agents have in common (servers, gossip, gateways): how one is opened and closed, and how a call is
// refused and answered.
import type { Server, ServerResponse } from "node:http";
import type { DescriptorBudget } from "./descriptors.ts";
import { apiIsElsewhere } from "../peer-handle.ts";
import { listen } from "./http.ts";
import type { PeerListener } from "./peers.ts";

const CONNECTIONS_MAX = 8192;
const BACKLOG = 1024;

/** Where a listener for calls of other agents listens. */
export interface CallListenerOptions {
  address: string;
  port: number;
  /** What is left of the process's descriptors; nobody is refused for want of them when absent. */
  room?: DescriptorBudget;
}

/** @param closed called when it is closed. @throws OperationalError naming the address when it cannot be listened on. */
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

/** Ends a call that is not taken, and its connection. */
export function refuseCall(response: ServerResponse, status: number): void {
  response.writeHead(status, { "Content-Length": 0, Connection: "close" }).end();
}

/** Ends what is no call; who takes the port for that of the API is told so. */
export function refuseOther(response: ServerResponse, path: string): void {
  const why = apiIsElsewhere(path);
  if (why === "") return refuseCall(response, 404);
  response.writeHead(400, { "Content-Type": "text/plain; charset=utf-8", Connection: "close" }).end(why);
}

/** Ends a call with its answer. */
export function answerCall(response: ServerResponse, answer: Uint8Array): void {
  response.writeHead(200, { "Content-Type": "application/octet-stream", "Content-Length": answer.length });
  response.end(answer);
}
