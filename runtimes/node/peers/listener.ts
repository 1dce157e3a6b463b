// Code shared by the server, gossip and gateway listeners: opening and closing, and refusing or answering a call.
import type { IncomingMessage, RequestListener, Server, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { CERTIFICATE_REQUIRED } from "../../../src/rpc/seal/tls-policy.ts";
import { apiIsElsewhere, type PeerHandle } from "../../peer-call-limits.ts";
import { httpServer } from "../http/server.ts";
import { requirePace } from "./body-pace.ts";
import { callBodies } from "./call-body.ts";
import { ConnectionLimit, type LimitOptions } from "../sockets/connection-limits.ts";
import { listen, type TlsAcceptor, withoutHandshake } from "../sockets/open-port.ts";

/**
 * All of 5,000 client agents may use one server. Each has a stream and one more connection, and after a reboot the two
 * old ones linger.
 */
const CONNECTIONS_MAX = 32_768;
const BACKLOG = 1024;
const HEADERS_MS = 10_000;

/** TLS on a port for calls between agents. */
export interface CallSecurity {
  readonly accept: TlsAcceptor;
  /** Returns why this connection may not call `path`, or null. */
  refusal(socket: Socket, path: string): string | null;
  /** Logs a refused call. */
  refused(socket: Socket, why: string): void;
}

/** Options for a listener that accepts calls from other agents. */
export interface CallListenerOptions extends LimitOptions {
  address: string;
  port: number;
  /** The most connections from this address; 0 for no limit. */
  perClientMax?: (address: string) => number;
  security?: CallSecurity | undefined;
  /** Returns false for a new connection that must be closed. */
  admit?(socket: Socket): boolean;
  /** True if the agent refuses every call that begins with these bytes. The rest of such a call is not kept. */
  refuses?: (start: Uint8Array) => boolean;
}

/** How long a port waits for its callers. */
export interface CallTimeouts {
  /** Between two calls on a connection. */
  readonly idleMs: number;
  /** How far a body may fall behind the lowest rate. */
  readonly bodyMs: number;
}

/** Creates the HTTP server of a port. `serve` gets the calls that `options.security` admits. */
export function callServer(
  options: CallListenerOptions,
  { idleMs, bodyMs }: CallTimeouts,
  serve: RequestListener,
): Server {
  return httpServer(
    { keepAliveTimeout: idleMs, requestTimeout: 0, headersTimeout: HEADERS_MS, noDelay: true },
    (message, response) => {
      requirePace(message, bodyMs);
      if (admitCall(options.security, message, response)) serve(message, response);
    },
  );
}

/**
 * Starts the listener.
 * @param closed called when it is closed
 * @throws OperationalError with the address if it cannot be bound.
 */
export async function openCallListener(
  server: Server,
  options: CallListenerOptions,
  closed: () => void = () => {},
): Promise<PeerListener> {
  const { address, port, security, admit, perClientMax = () => 0 } = options;
  const setting = "limits.rpc_max_conns_per_client";
  const limit = new ConnectionLimit(options, { from: "agent", perClientMax, setting, totalMax: CONNECTIONS_MAX });
  const listener = await listen(server, {
    address,
    port,
    backlog: BACKLOG,
    tls: security?.accept ?? withoutHandshake,
    admit: (socket) => {
      if (admit === undefined || admit(socket)) limit.admit(socket);
      else socket.destroy();
    },
  });
  return {
    port: listener.port,
    close: () => {
      const closing = listener.close();
      server.closeAllConnections();
      closed();
      return closing;
    },
  };
}

/** Checks the caller's certificate before the body is read. If this returns false, the call has been refused. */
function admitCall(security: CallSecurity | undefined, message: IncomingMessage, response: ServerResponse): boolean {
  const why = security?.refusal(message.socket, message.url as string) ?? null;
  if (why === null) return true;
  security?.refused(message.socket, why);
  const headers = { "Content-Type": "text/plain", "Content-Length": Buffer.byteLength(why), Connection: "close" };
  response.writeHead(CERTIFICATE_REQUIRED, headers).end(why);
  return false;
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

/** Reads a call within its limits, and answers it. Never rejects. */
export async function serveCall(
  handle: PeerHandle,
  message: IncomingMessage,
  response: ServerResponse,
  refuses?: CallListenerOptions["refuses"],
): Promise<void> {
  try {
    const call = { path: message.url ?? "", bytes: Number(message.headers["content-length"]), refuses };
    const from = message.socket.remoteAddress ?? "";
    const answer = await callBodies.answer(message, call, (body) => handle(call.path, body, from));
    if (typeof answer === "number") refuseCall(response, answer);
    else answerCall(response, answer);
  } catch {
    // The caller disconnected or exceeded a limit.
    response.destroy();
  }
}

/** Sends the reply to a call. */
export function answerCall(response: ServerResponse, answer: Uint8Array): void {
  response.writeHead(200, { "Content-Type": "application/octet-stream", "Content-Length": answer.length });
  response.end(answer);
}

/** A listener for calls from other agents. */
export interface PeerListener {
  readonly port: number;
  /** Stops listening and closes all connections. */
  close(): Promise<void>;
}
