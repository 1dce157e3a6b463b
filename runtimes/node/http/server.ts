// Creates the `node:http` server of a port. It does not listen itself: it is handed each connection, with TLS after the
// handshake. Deno needs workarounds to behave as Node does then.
import { createServer, type RequestListener, type Server, type ServerOptions } from "node:http";
import type { Socket } from "node:net";
import { connectionOf } from "../sockets/connection.ts";
import { CLOSES_UNLESS_LISTENING, OVERTAKES_UNSHIFTED_BYTES } from "../workarounds.ts";

/** Like `createServer`. */
export function httpServer(options: ServerOptions, serve: RequestListener): Server {
  const server = createServer(options, (message, response) => {
    connectionOf(message.socket).followRequest(message, response);
    serve(message, response);
  });
  if (OVERTAKES_UNSHIFTED_BYTES) server.on("connection", parseFromStream);
  // Deno closes a connection after each reply unless the server is listening.
  if (CLOSES_UNLESS_LISTENING) Object.defineProperty(server, "listening", { value: true });
  return server;
}

/** Makes `node:http` take a socket's bytes from its "data" events. */
export function parseFromStream(socket: Socket): void {
  (socket as { parser?: { unconsume?(): void } }).parser?.unconsume?.();
}
