// The HTTP listener on `node:http`, for Node and for other runtimes when they have nothing better. It writes replies
// straight to the socket, because creating a `Request` and a `Response` would cost more than answering.
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { isEndless, type Reply } from "../../src/http/reply.ts";
import type { HttpRequest } from "../../src/http/request.ts";
import { joined, tooLarge } from "../../src/http/web-request.ts";
import { alreadyGone } from "../../src/rpc/request.ts";
import { beginsHeartbeat, isHeartbeat } from "./http/heartbeats.ts";
import { Intake } from "./http/intake.ts";
import { Patience } from "./http/patience.ts";
import { bodyChunks, endedEarly, limitFlowing, onEndOfInput, pauseWhenFull } from "./http/stream-request.ts";
import { ConnectionLimit, type LimitOptions, WriteTimeout } from "./sockets/connection-limits.ts";
import { connectionOf } from "./sockets/connection.ts";
import { HTTP_LIMIT } from "./sockets/limit-report.ts";
import { addressOf, listen, type TlsAcceptor, withoutHandshake } from "./sockets/open-port.ts";
import { DISCARDED_MS_MAX, isShed, SHED_LINGER_MS } from "./http/fast-body.ts";
import { HEAD_SLACK_BYTES, PlainConnection, type PlainOptions } from "./http/fast-path.ts";
import { LastLines } from "./http/fast-reply.ts";
import { pump } from "./http/stream-reply.ts";
import { encodeTargets } from "./http/non-ascii-urls.ts";
import { httpServer } from "./http/server.ts";
import type { UnixSocket } from "./sockets/unix-socket.ts";
import { BUFFERS_UNREAD_BODIES, MISSES_TRUNCATED_BODIES } from "./workarounds.ts";

export interface HttpListenerOptions extends LimitOptions {
  address: string;
  port: number;
  /** Listen here instead of on the address and port. */
  unix?: UnixSocket;
  /** Connection limit per client address. A further one takes the place of an idle one, or else gets a 429. */
  connectionsPerClientMax: number;
  headersMaxBytes?: number;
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

/** A final response, sent just before the connection is closed. */
const lastWords = (status: string, body: string): string =>
  `HTTP/1.1 ${status}\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: close\r\nContent-Length: ${body.length}\r\n\r\n${body}`;
const BUSY = lastWords("429 Too Many Requests\r\nRetry-After: 1", BUSY_TEXT);
/** The reply when the agent is running out of descriptors. */
export const FULL_TEXT = "This agent has no room for more connections: its limit of open files is reached\n";
const FULL = lastWords("503 Service Unavailable", FULL_TEXT);
const TOO_SLOW = lastWords("408 Request Timeout", "408 Request Timeout");
const RULES = { from: "client", setting: HTTP_LIMIT, explains: true } as const;
/** How long a client that was too slow has to read its 408. */
const TOO_SLOW_LINGER_MS = 500;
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

/** The name under which Bun and Deno import `listenHttp`, beside their own. */
export const listenHttpOnSockets: typeof listenHttp = (handle, options) => listenHttp(handle, options);

/** Whether the options ask for something that the native servers of Bun and Deno cannot do. */
export const needsSockets = ({ unix, writeTimeoutMs = 0 }: HttpListenerOptions): boolean =>
  unix !== undefined || writeTimeoutMs > 0;

/** @param takesPlain whether `PlainConnection` serves simple requests, bypassing `node:http` */
async function listenWith(
  handle: Handle,
  options: HttpListenerOptions,
  takesPlain: boolean,
  tls?: TlsAcceptor,
): Promise<HttpListener> {
  const inTurn = intake.guard(handle);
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
      serve(inTurn, request, response, options.readTimeoutMs ?? READ_MS);
    },
    tls !== undefined,
  );
  // Otherwise `node:http` drops the requests of a client that has closed its sending side.
  Object.assign(server, { httpAllowHalfOpen: true });
  const open = new Set<Socket>();
  const others = server.listeners("connection") as ((socket: Socket) => void)[];
  const plain = {
    handle: inTurn,
    others: (socket: Socket) => {
      for (const take of others) take.call(server, socket);
      encodeTargets(socket);
    },
    headersMaxBytes: options.headersMaxBytes,
    firstMs: options.headersTimeoutMs ?? HEADERS_MS,
    idleMs: options.idleTimeoutMs ?? IDLE_MS,
    lastLines: new LastLines(options.idleTimeoutMs ?? IDLE_MS),
    patience: (socket: Socket) => bodyPatience(socket, options.readTimeoutMs ?? READ_MS),
    open,
  };
  server.removeAllListeners("connection").on("connection", (socket: Socket) => {
    if (socket.destroyed) return;
    const connection = connectionOf(socket);
    const refusal = connection.lacksDescriptor ? FULL : BUSY;
    connection.refuseRequest = () => void (socket.writable && socket.end(refusal));
    if (connection.isDismissed) refuse(socket, connection.refuseRequest, plain);
    else if (takesPlain) void new PlainConnection(socket, plain);
    else plain.others(socket);
  });
  const writes = new WriteTimeout(options.writeTimeoutMs);
  server.on("connection", (socket: Socket) => writes.watch(socket));
  let tellTlsAt = 0;
  server.on("clientError", (error: NodeJS.ErrnoException, socket) => {
    const status = BROKEN.get(error.code ?? "") ?? "400 Bad Request";
    const words = lastWords(status, status);
    const now = performance.now();
    if ((error as { rawPacket?: Buffer }).rawPacket?.[0] === TLS_HANDSHAKE && now >= tellTlsAt) {
      tellTlsAt = now + TELL_TLS_MS;
      options.spokeTls?.(addressOf(socket as Socket));
    }
    const turns = (socket as ServedSocket)[TURNS];
    // Answer a complete pending request first. A request with a broken body will never be answered.
    if (turns?.served?.complete) turns.lastWords = words;
    else if (socket.writable) socket.end(words);
  });
  let max = options.connectionsPerClientMax;
  // A close before the handshake already shows that no request has run.
  const fullReply = tls === undefined || tls === withoutHandshake ? FULL : undefined;
  const limit = new ConnectionLimit(options, { ...RULES, fullReply, perClientMax: () => max });
  const admit = (socket: Socket): void => {
    intake.accepts.noteAccepted();
    limit.admit(socket);
  };
  const pace = tls === withoutHandshake ? intake.startInTurn : undefined;
  const listener = await listen(server, { ...options, bothFamilies: true, backlog: BACKLOG, tls, admit, pace });
  return {
    port: listener.port,
    limit: (value) => {
      max = value;
    },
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

class NodeRequest implements HttpRequest {
  readonly method: string;
  readonly target: string;
  readonly #message: IncomingMessage;
  readonly #response: ServerResponse;
  readonly #readMs: number;

  constructor(message: IncomingMessage, response: ServerResponse, readMs: number) {
    this.#readMs = readMs;
    this.#message = message;
    this.#response = response;
    this.method = message.method as string;
    this.target = message.url as string;
  }

  get remoteAddress(): string {
    return addressOf(this.#message.socket);
  }

  header(name: string): string | null {
    const value = this.#message.headers[name];
    return value === undefined ? null : typeof value === "string" ? value : value.join(", ");
  }

  body(limitBytes: number): Promise<Uint8Array> {
    const message = this.#message;
    const declared = Number(message.headers["content-length"] ?? Number.NaN);
    if (declared > limitBytes) return Promise.reject(tooLarge(declared, limitBytes));
    if (Number.isNaN(declared) && message.headers["transfer-encoding"] === undefined) return Promise.resolve(NOTHING);
    // It may have waited for memory.
    if (message.destroyed) return Promise.reject(endedEarly());
    return new Promise((resolve, reject) => {
      if (!message.complete) limitFlowing(message, this.#patience());
      let chunks: Uint8Array[] = [];
      let total = 0;
      message.on("data", (chunk: Uint8Array) => {
        total += chunk.length;
        if (total <= limitBytes) chunks.push(chunk);
        else {
          chunks = [];
          reject(tooLarge(total, limitBytes));
        }
      });
      message.on("end", () => resolve(joined(chunks)));
      // Every request emits "close". Only pay for an error and its stack if the request was cut short.
      const early = (): void => {
        if (!message.complete) reject(endedEarly());
      };
      message.on("error", early);
      message.on("close", early);
    });
  }

  chunks(limitBytes: number): AsyncIterator<Uint8Array> {
    const message = this.#message;
    return bodyChunks(
      message,
      this.#patience(),
      Number(message.headers["content-length"] ?? 0),
      limitBytes,
      () => !message.complete,
    );
  }

  onGone(gone: () => void, isHint = false): () => void {
    const response = this.#response;
    if (response.destroyed) return alreadyGone(gone);
    // A client that wants no further request has a reason to half-close, and still reads.
    const forget = isHint && !response.shouldKeepAlive ? null : closeAtEnd(this.#message.socket);
    // The socket outlives the request, and not every listener is cancelled.
    const closed = (): void => {
      forget?.();
      gone();
    };
    response.once("close", closed);
    return () => {
      response.off("close", closed);
      forget?.();
    };
  }

  onHangUp(listener: () => void): () => void {
    return onEndOfInput(this.#message.socket, listener);
  }

  #patience(): Patience {
    return bodyPatience(this.#message.socket, this.#readMs, this.#response);
  }
}

/** Ends a connection whose body is too slow, with a 408 unless its reply has begun. */
function bodyPatience(socket: Socket, readMs: number, response?: ServerResponse): Patience {
  return new Patience(readMs, () => {
    if (socket.writable && response?.headersSent !== true) socket.end(TOO_SLOW);
    // The client may never close its side.
    setTimeout(() => socket.destroy(), TOO_SLOW_LINGER_MS).unref();
  });
}

/** Takes a half-close for a full one, which looks the same until something is written. Returns how to cancel that. */
function closeAtEnd(socket: Socket): () => void {
  const close = (): void => void socket.end();
  if (socket.readableEnded) close();
  socket.once("end", close);
  return () => socket.off("end", close);
}

const NOTHING = new Uint8Array(0);

const TURNS = Symbol("turns");
type ServedSocket = Socket & { [TURNS]?: Turns };

function serve(handle: Handle, message: IncomingMessage, response: ServerResponse, readMs: number): void {
  const socket: ServedSocket = message.socket;
  // The connection has had its last reply, so its requests must not run.
  if (socket.writableEnded) return void message.resume();
  if (MISSES_TRUNCATED_BODIES) closeIfCutShort(message);
  if (BUFFERS_UNREAD_BODIES) pauseWhenFull(message);
  const before = socket[TURNS];
  if (before !== undefined && before.served !== null) {
    before.queue(() => serve(handle, message, response, readMs));
    return;
  }
  const connection = connectionOf(socket);
  if (connection.isDismissed) {
    if (!isHeartbeat(message.method, message.url)) {
      connection.refuseRequest?.();
      return void message.resume();
    }
    response.shouldKeepAlive = false;
  }
  const answer = handle(new NodeRequest(message, response, readMs));
  if (!(answer instanceof Promise)) {
    write(answer, message, response);
    return;
  }
  const turns = (socket[TURNS] ??= new Turns(socket));
  turns.served = message;
  answer.then((reply) => {
    write(reply, message, response);
    turns.next();
  });
}

/** Deno's parser does not notice that the input has ended in the middle of a body, so the connection would stay. */
function closeIfCutShort(message: IncomingMessage): void {
  const { socket, headers } = message;
  if (headers["content-length"] === undefined && headers["transfer-encoding"] === undefined) return;
  const ended = (): void => void (message.complete || socket.destroy());
  socket.once("end", ended);
  message.once("close", () => socket.off("end", ended));
}

/** Reading pauses while this many requests are queued on one connection. */
const WAITING_MAX = 64;

/**
 * Serves a connection's requests one at a time, as Go does. A pipelined request may depend on the previous one, and a
 * connection holds at most one blocking query.
 */
class Turns {
  /** The request that is being served and not answered yet. */
  served: IncomingMessage | null = null;
  /** The final response to malformed input, sent after the earlier requests have been answered. */
  lastWords: string | null = null;
  readonly #socket: Socket;
  readonly #waiting: (() => void)[] = [];
  #paused = false;

  constructor(socket: Socket) {
    this.#socket = socket;
  }

  queue(serveIt: () => void): void {
    this.#waiting.push(serveIt);
    if (this.#waiting.length < WAITING_MAX || this.#paused) return;
    this.#paused = true;
    this.#socket.pause();
  }

  /** Called when the current request has been answered. */
  next(): void {
    this.served = null;
    while (this.served === null && this.#waiting.length > 0) (this.#waiting.shift() as () => void)();
    if (this.#paused && this.#waiting.length < WAITING_MAX / 2) {
      this.#paused = false;
      this.#socket.resume();
    }
    if (this.served === null && this.lastWords !== null && this.#socket.writable) this.#socket.end(this.lastWords);
  }
}

function write(reply: Reply, message: IncomingMessage, response: ServerResponse): void {
  if (response.destroyed || message.socket.writableEnded) {
    if (reply.body instanceof ReadableStream) void reply.body.cancel().catch(() => {});
    return;
  }
  const { body } = reply;
  const isUnread =
    !message.complete &&
    (message.headers["content-length"] !== undefined || message.headers["transfer-encoding"] !== undefined);
  if (isUnread && isShed(reply)) {
    response.shouldKeepAlive = false;
    setTimeout(() => message.socket.destroy(), SHED_LINGER_MS).unref();
  } else if (isUnread) discard(message);
  const { headers, whole } = wireForm(reply);
  response.writeHead(reply.status, headers);
  if (whole !== undefined) {
    // Ending the last response closes the connection, so drain the request first.
    if (isUnread && !response.shouldKeepAlive) {
      if (whole !== null) response.write(whole);
      message.once("close", () => response.end());
    } else response.end(whole === null ? undefined : whole);
    return;
  }
  // Send the headers now. `flushHeaders` would encode them as UTF-8, turning each non-ASCII byte into two.
  response.write(NOTHING);
  if (isEndless(body as ReadableStream<Uint8Array>)) response.once("close", closeAtEnd(message.socket));
  void pump(body as ReadableStream<Uint8Array>, response, (piece) => response.write(piece)).then(
    (isWhole) => isWhole && response.end(),
  );
}

/**
 * Drains an unread request body so that the client can read the reply, which closing the connection would discard.
 * Gives up and closes if the body is too large or too slow.
 */
function discard(message: IncomingMessage): void {
  const { socket } = message;
  let bytes = 0;
  message.on("data", (chunk: Uint8Array) => {
    bytes += chunk.length;
    if (bytes > DISCARDED_BYTES_MAX) socket.destroy();
  });
  message.resume();
  const timer = setTimeout(() => socket.destroy(), DISCARDED_MS_MAX);
  message.once("close", () => clearTimeout(timer));
}
const DISCARDED_BYTES_MAX = 64 * 1024 * 1024;

/** A reply in the form that `node:http` needs. */
interface WireForm {
  readonly headers: string[];
  /** The body; undefined when it is a stream. */
  readonly whole?: string | Uint8Array | null;
}

/** Cached, because many requests can share one reply. */
const forms = new WeakMap<Reply, WireForm>();

/** Adds Content-Length, so that the body is sent in one piece without chunking. */
function wireForm(reply: Reply): WireForm {
  const { body } = reply;
  if (body instanceof ReadableStream) return { headers: reply.headers as string[] };
  let form = forms.get(reply);
  if (form === undefined) {
    // Headers are sent in the encoding of a string body, and UTF-8 would corrupt their non-ASCII bytes.
    const isLatin = typeof body === "string" && reply.headers.some((text) => /[\u0080-\u00ff]/.test(text));
    const whole = isLatin ? Buffer.from(body) : body;
    const length = whole === null ? 0 : typeof whole === "string" ? Buffer.byteLength(whole) : whole.length;
    form = { headers: [...reply.headers, "Content-Length", String(length)], whole };
    forms.set(reply, form);
  }
  return form;
}
