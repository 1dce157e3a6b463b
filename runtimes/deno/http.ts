// The HTTP listener on Deno. It is Node's, whose fast path costs no more than `Deno.serve`. That has no timeouts and no
// connection limit, and does not answer a client that has closed its sending side.
import { listenWithHeldLimit } from "../held-requests.ts";
import type { Handle, HttpListener, HttpListenerOptions } from "../node/http.ts";
import { countsConnections, listenHttp as listenWithConnectionLimit } from "../node/http.ts";

const LOOPBACK = /^(?:127\.\d+\.\d+\.\d+|::1|localhost)$/;

/** Starts the listener. @throws OperationalError with the address if it cannot be bound. */
export function listenHttp(handle: Handle, options: HttpListenerOptions): Promise<HttpListener> {
  const { address, connectionsPerClientMax, room } = options;
  // A client on loopback may open any number of connections, unless it could exhaust the descriptors.
  const isTight = room !== undefined && room.complaint(connectionsPerClientMax) !== null;
  const isLenient = LOOPBACK.test(address) && !isTight && !countsConnections(options);
  return (isLenient ? listenWithHeldLimit : listenWithConnectionLimit)(handle, options);
}
