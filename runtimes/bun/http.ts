// The HTTP listener on Bun. It is Node's, whose fast path is up to twice as fast as `Bun.serve` and can pipeline.
import { listenWithHeldLimit } from "../held-requests.ts";
import type { Handle, HttpListener, HttpListenerOptions } from "../node/http.ts";
import { countsConnections, listenHttp as listenWithConnectionLimit } from "../node/http.ts";

/** Starts the listener. @throws OperationalError with the address if it cannot be bound. */
export function listenHttp(handle: Handle, options: HttpListenerOptions): Promise<HttpListener> {
  // Bun's own `fetch` opens 256 connections, which is more than the limit for one client. So the limit counts a
  // client's held requests instead, except on a Unix socket or with a write timeout.
  return (countsConnections(options) ? listenWithConnectionLimit : listenWithHeldLimit)(handle, options);
}
