// The HTTP listener of Node, Bun and Deno. It writes replies straight to the socket, because creating a `Request` and a
// `Response` would cost more than answering.
import type { Socket } from "node:net";
import type { HeaderRoom } from "../../src/http/body-budget.ts";
import type { Reply } from "../../src/http/reply.ts";
import type { HttpRequest } from "../../src/http/request.ts";
import { HEAD_SLACK_BYTES, PlainConnection, type PlainOptions } from "./http/fast-path.ts";
import { LastLines } from "./http/fast-reply.ts";
import { HeaderBudget } from "./http/header-budget.ts";
import { beginsHeartbeat } from "./http/heartbeats.ts";
import { Intake } from "./http/intake.ts";
import { lastWords } from "./http/last-words.ts";
import { endWith, serve } from "./http/node-connection.ts";
import { bodyTimeout } from "./http/node-request.ts";
import { encodeTargets } from "./http/non-ascii-urls.ts";
import { httpServer } from "./http/server.ts";
import { ConnectionLimit, type LimitOptions, WriteTimeout } from "./sockets/connection-limits.ts";
import { connectionOf } from "./sockets/connection.ts";
import { HTTP_LIMIT } from "./sockets/limit-report.ts";
import { addressOf, listen, type TlsAcceptor, withoutHandshake } from "./sockets/open-port.ts";
import { PortDrain } from "./sockets/port-drain.ts";
import type { UnixSocket } from "./sockets/unix-socket.ts";

export interface HttpListenerOptions extends LimitOptions {
  address: string;
  port: number;
  /** Listen here instead of on the address and port. */
  unix?: UnixSocket;
  /** Connection limit per client address. A further one takes the place of an idle one, or else gets a 429. */
  connectionsPerClientMax: number;
  headersMaxBytes?: number;
  /** The memory for large headers. If absent, it has no limit. */
  headerRoom?: HeaderRoom;
  /** How long a request's body may stall, or lag behind the lowest rate. */
  readTimeoutMs?: number;
  headersTimeoutMs?: number;
  idleTimeoutMs?: number;
  /** How long a client may take to read a reply. */
  writeTimeoutMs?: number;
  /** Called with the address of a client that attempts TLS, at most once a minute. Only works with `node:http`. */
  spokeTls?: (address: string) => void;
}

export interface HttpListener {
  readonly port: number;
  /** Stops listening and closes all connections. */
  close(): Promise<void>;
  /** Stops listening, ends endless streams, and closes each connection after its next reply. `close` must follow. */
  drain?(): Promise<void>;
  /** After `drain`, true once `close` would cut no request. */
  isDrained?(): boolean;
  /** Applies a changed limit to new connections. */
  limit(connectionsPerClientMax: number): void;
}

export type Handle = (request: HttpRequest) => Reply | Promise<Reply>;

/** Maximum size of a request's headers, as in Go. */
export const HEADERS_BYTES_MAX: number = 1024 * 1024;
/** How long a connection may be silent between requests. */
export const IDLE_MS = 120_000;
/** The default of `readTimeoutMs`. */
export const READ_MS: number = 15 * 60_000;
const BACKLOG = 4096;
const HEADERS_MS = 10_000;
const CHECK_MS_MIN = 50;
const CHECK_MS_MAX = 30_000;
/** The reply to a client that has too many connections. */
export const BUSY_TEXT = "Your IP is issuing too many concurrent connections, please rate limit your calls\n";

const BUSY = lastWords("429 Too Many Requests\r\nRetry-After: 1", BUSY_TEXT);
/** The reply when the agent is running out of descriptors. */
const FULL_TEXT = "This agent has no room for more connections: its limit of open files is reached\n";
const FULL = lastWords("503 Service Unavailable", FULL_TEXT);
const RULES = { from: "client", setting: HTTP_LIMIT, explains: true } as const;
/** The status for a malformed request, by parser error code. */
const BROKEN = new Map([
  ["HPE_HEADER_OVERFLOW", "431 Request Header Fields Too Large"],
  ["HPE_CHUNK_EXTENSIONS_OVERFLOW", "413 Payload Too Large"],
  ["ERR_HTTP_REQUEST_TIMEOUT", "408 Request Timeout"],
]);

/** The first byte of a TLS connection. */
const TLS_HANDSHAKE = 0x16;
const TELL_TLS_MS = 60_000;

const intake = new Intake();

/** Starts the listener. @throws OperationalError with the address if it cannot be bound. */
export const listenHttp = (handle: Handle, options: HttpListenerOptions): Promise<HttpListener> =>
  listenWith(handle, options, true, withoutHandshake);

/** Like `listenHttp`, but uses `node:http` for every request. */
export const listenNodeHttp = (handle: Handle, options: HttpListenerOptions): Promise<HttpListener> =>
  listenWith(handle, options, false);

/** Like `listenHttp`, behind a TLS handshake. All three runtimes use it. */
export const listenHttpWithTls = (
  handle: Handle,
  options: HttpListenerOptions,
  tls: TlsAcceptor,
): Promise<HttpListener> => listenWith(handle, options, true, tls);

/** True for a Unix socket, or with a write timeout. Then every runtime limits a client's connections, as Node does. */
export const countsConnections = ({ unix, writeTimeoutMs = 0 }: HttpListenerOptions): boolean =>
  unix !== undefined || writeTimeoutMs > 0;

/** @param takesPlain whether `PlainConnection` serves simple requests, bypassing `node:http` */
async function listenWith(
  handle: Handle,
  options: HttpListenerOptions,
  takesPlain: boolean,
  tls?: TlsAcceptor,
): Promise<HttpListener> {
  const serving = {
    handle: intake.guard(handle),
    readMs: options.readTimeoutMs ?? READ_MS,
    lastLines: new LastLines(),
  };
  const budgets = new WeakMap<Socket, HeaderBudget>();
  const server = httpServer(
    {
      maxHeaderSize: (options.headersMaxBytes ?? HEADERS_BYTES_MAX) + HEAD_SLACK_BYTES,
      // That would limit the whole request, whatever its progress.
      requestTimeout: 0,
      headersTimeout: options.headersTimeoutMs ?? HEADERS_MS,
      // Node only checks for slow clients at this interval, whatever the timeouts are.
      connectionsCheckingInterval: Math.min(
        CHECK_MS_MAX,
        Math.max(CHECK_MS_MIN, (options.headersTimeoutMs ?? HEADERS_MS) / 4),
      ),
      keepAliveTimeout: options.idleTimeoutMs ?? IDLE_MS,
      noDelay: true,
    },
    (request, response) => {
      intake.accepts.noteReadAhead();
      const over = budgets.get(request.socket)?.beginRequest();
      if (over !== undefined) response.on("close", over);
      serve(serving, request, response);
    },
  );
  // Otherwise `node:http` drops the requests of a client that has closed its sending side.
  Object.assign(server, { httpAllowHalfOpen: true });
  // Closing the port would close these at once, across their next requests.
  server.closeIdleConnections = () => {};
  const open = new Set<Socket>();
  const others = server.listeners("connection") as ((socket: Socket) => void)[];
  const plain = {
    ...serving,
    others: (socket: Socket) => {
      for (const take of others) take.call(server, socket);
      if (options.headerRoom === undefined) return encodeTargets(socket);
      const budget = new HeaderBudget(socket, options.headerRoom);
      budgets.set(socket, budget);
      encodeTargets(socket, (bytes) => budget.admits(bytes));
    },
    headersMaxBytes: options.headersMaxBytes,
    firstMs: options.headersTimeoutMs ?? HEADERS_MS,
    idleMs: options.idleTimeoutMs ?? IDLE_MS,
    bodyTimeout: (socket: Socket) => bodyTimeout(socket, serving.readMs),
    open,
  };
  server.removeAllListeners("connection").on("connection", (socket: Socket) => {
    if (socket.destroyed) return;
    const connection = connectionOf(socket);
    const refusal = connection.lacksDescriptor ? FULL : BUSY;
    connection.refuseRequest = () => void (socket.writable && socket.end(refusal));
    socket.once("end", () => limit.inputEnded(connection));
    if (connection.isDismissed) refuse(socket, connection.refuseRequest, plain);
    else if (takesPlain) void new PlainConnection(socket, plain);
    else plain.others(socket);
  });
  const writes = new WriteTimeout(options.writeTimeoutMs);
  server.on("connection", (socket: Socket) => writes.watch(socket));
  let tellTlsAt = 0;
  server.on("clientError", (error: NodeJS.ErrnoException, socket) => {
    const status = BROKEN.get(error.code ?? "") ?? "400 Bad Request";
    const now = performance.now();
    if ((error as { rawPacket?: Buffer }).rawPacket?.[0] === TLS_HANDSHAKE && now >= tellTlsAt) {
      tellTlsAt = now + TELL_TLS_MS;
      options.spokeTls?.(addressOf(socket as Socket));
    }
    endWith(socket as Socket, lastWords(status, status));
  });
  let max = options.connectionsPerClientMax;
  // A close before the handshake already shows that no request has run.
  const fullReply = tls === undefined || tls === withoutHandshake ? FULL : undefined;
  const limit = new ConnectionLimit(options, { ...RULES, fullReply, perClientMax: () => max });
  const drain = new PortDrain();
  const admit = (socket: Socket): void => {
    // Accepting in rounds delays reading, and an unread connection goes on counting toward its client's limit. So a
    // client that is near the limit does not prolong a round, which would only get it refused.
    if (!intake.hasUnread || !limit.isNearLimit(socket)) intake.accepts.noteAccepted();
    drain.add(connectionOf(socket));
    limit.admit(socket);
  };
  const pace = tls === withoutHandshake ? intake.startInTurn : undefined;
  const listener = await listen(server, { ...options, bothFamilies: true, backlog: BACKLOG, tls, admit, pace });
  return {
    port: listener.port,
    limit: (value) => {
      max = value;
    },
    drain: () => drain.begin(listener),
    isDrained: () => drain.isDone(),
    close: () => {
      const closing = listener.close();
      server.closeAllConnections();
      for (const socket of open) socket.destroy();
      return closing;
    },
  };
}

/** Discards all input, and replies once it begins. A heartbeat is served instead. */
function refuse(socket: Socket, reply: () => void, { open, others }: PlainOptions): void {
  // A burst may open more connections than can wait before it writes on any. A bare close would leave the outcome
  // of their requests unknown. This connection has never been used, so it is in no pool.
  connectionOf(socket).farewell = reply;
  open.add(socket);
  const end = (): void => void socket.end();
  socket.once("end", end).once("data", (bytes: Buffer) => {
    if (!beginsHeartbeat(bytes)) {
      socket.on("data", () => {});
      return reply();
    }
    socket.off("end", end).pause().unshift(bytes);
    others(socket);
    socket.resume();
  });
  socket.once("close", () => open.delete(socket));
}
