// Creates the `node:http` server of a port. With TLS, the server does not listen itself: it is handed each connection
// after the handshake. In that case, Bun and Deno need workarounds to behave as Node does.
import { createServer, type RequestListener, type Server, type ServerOptions } from "node:http";
import type { Socket } from "node:net";
import { connectionOf } from "../sockets/connection.ts";
import { CLOSES_UNLESS_LISTENING, NEGLECTS_HANDED_SOCKETS, OVERTAKES_UNSHIFTED_BYTES } from "../workarounds.ts";

/** Like `createServer`. @param isBehindTls whether `listen` will be given a TLS acceptor */
export function httpServer(options: ServerOptions, serve: RequestListener, isBehindTls: boolean): Server {
  const server = createServer(options, (message, response) => {
    connectionOf(message.socket).followRequest(message, response);
    serve(message, response);
  });
  if (OVERTAKES_UNSHIFTED_BYTES) server.on("connection", parseFromStream);
  if (!isBehindTls) return server;
  // Deno closes a connection after each reply unless the server is listening.
  if (CLOSES_UNLESS_LISTENING) Object.defineProperty(server, "listening", { value: true });
  if (!NEGLECTS_HANDED_SOCKETS) return server;
  enforceTimeouts(server, options);
  // Bun writes a reply's head as a string without an encoding, and its body as bytes.
  server.on("connection", (socket: Socket) => socket.setDefaultEncoding("latin1"));
  return server;
}

/** Makes `node:http` take a socket's bytes from its "data" events. */
export function parseFromStream(socket: Socket): void {
  (socket as { parser?: { unconsume?(): void } }).parser?.unconsume?.();
}

/** Bun applies no timeouts to a connection that it did not accept. */
function enforceTimeouts(
  server: Server,
  { headersTimeout = 0, requestTimeout = 0, keepAliveTimeout = 0 }: ServerOptions,
): void {
  const connections = new WeakMap<Socket, { active: number; timer: NodeJS.Timeout | undefined }>();
  const after = (ms: number, fire: () => void) => (ms > 0 ? setTimeout(fire, ms).unref() : undefined);
  server.on("connection", (socket: Socket) => {
    const connection = { active: 0, timer: after(headersTimeout, () => socket.destroy()) };
    connections.set(socket, connection);
    socket.once("close", () => clearTimeout(connection.timer));
  });
  server.prependListener("request", (message, response) => {
    const { socket } = message;
    const connection = connections.get(socket);
    if (connection === undefined) return;
    clearTimeout(connection.timer);
    connection.active += 1;
    const reading = after(requestTimeout, () => message.complete || socket.destroy());
    response.once("close", () => {
      clearTimeout(reading);
      if (--connection.active === 0 && !socket.destroyed)
        connection.timer = after(keepAliveTimeout, () => socket.destroy());
    });
  });
}
