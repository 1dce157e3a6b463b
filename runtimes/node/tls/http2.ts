// The HTTP API over HTTP/2 (RFC 9113), for TLS connections that negotiate it. It uses the stream API of `node:http2`
// directly, because the compatibility layer would add two objects to every request.
import {
  constants,
  createServer,
  type Http2Server,
  type IncomingHttpHeaders,
  type ServerHttp2Stream,
} from "node:http2";
import type { Socket } from "node:net";
import type { HeaderRoom } from "../../../src/http/body-budget.ts";
import { RETRY_AFTER } from "../../../src/http/error-replies.ts";
import { formOf, type Reply, textReply } from "../../../src/http/reply.ts";
import type { HttpRequest } from "../../../src/http/request.ts";
import { joined, tooLarge } from "../../../src/http/web-request.ts";
import { alreadyGone } from "../../../src/rpc/request.ts";
import { ERROR_HEADER } from "../../../src/types/error.ts";
import { ProgressTimeout } from "../../../src/rpc/link/progress-timeout.ts";
import { backgroundClock } from "../../timeout-clocks.ts";
import { bodyChunks, endedEarly, limitFlowing } from "../http/stream-request.ts";
import { WriteTimeout } from "../sockets/connection-limits.ts";
import { connectionOf, connectionOfSession, serveHttp2 } from "../sockets/connection.ts";
import { surviveGoaway } from "../grpc/deno-goaway.ts";
import { addressOf } from "../sockets/open-port.ts";
import { BUSY_TEXT, type Handle, HEADERS_BYTES_MAX, type HttpListenerOptions, IDLE_MS, READ_MS } from "../http.ts";
import { percentEncoded } from "../http/non-ascii-urls.ts";
import { NO_ROOM_TEXT, SMALL_HEADERS_BYTES } from "../http/header-budget.ts";
import { isHeartbeat } from "../http/heartbeats.ts";
import { pump } from "../http/stream-reply.ts";

/** Concurrent requests per connection, as in Go. */
const STREAMS_MAX = 250;
/** A connection refuses new requests while it has this many megabytes of unsent replies. */
const SESSION_MEGABYTES_MAX = 256;
/** How long a client may keep sending a body after its request was answered. */
const DISCARD_MS = 10_000;
const HOP_BY_HOP = new Set(["connection", "keep-alive", "proxy-connection", "te", "transfer-encoding", "upgrade"]);
const NOTHING = new Uint8Array(0);
const NO_ROOM = textReply(429, NO_ROOM_TEXT, [...RETRY_AFTER, ERROR_HEADER, "rate-limited"]);
const ignore = (): void => {};

/** Returns a function that serves a connection whose handshake is complete. */
export function http2Server(handle: Handle, options: HttpListenerOptions): (socket: Socket) => void {
  const serving = serverOf(handle, options);
  const busy = textReply(429, BUSY_TEXT, [...RETRY_AFTER, ERROR_HEADER, "rate-limited"]);
  const refusing = serverOf(
    (request) => (isHeartbeat(request.method, request.target) ? handle(request) : busy),
    options,
  );
  // `refusing` serves the connections that a limit has refused or evicted, and answers all but heartbeats with 429. It
  // closes the session after the first request: without a GOAWAY, the client would try again on the same connection.
  refusing.on("session", (session) =>
    session.once("stream", (stream) => stream.once("close", () => setImmediate(() => session.close()))),
  );
  return (socket) => serveHttp2(connectionOf(socket).isDismissed ? refusing : serving, socket);
}

function serverOf(handle: Handle, options: HttpListenerOptions): Http2Server {
  const { idleTimeoutMs = IDLE_MS, readTimeoutMs = READ_MS, headersMaxBytes = HEADERS_BYTES_MAX } = options;
  const server = createServer({
    maxSessionMemory: SESSION_MEGABYTES_MAX,
    settings: { maxConcurrentStreams: STREAMS_MAX, maxHeaderListSize: headersMaxBytes },
  });
  const writes = new WriteTimeout(options.writeTimeoutMs);
  server.on("sessionError", ignore).on("session", (session) => {
    surviveGoaway(session);
    const from = addressOf(session.socket);
    let active = 0;
    const closeIfIdle = (): void => void (active === 0 && session.destroy());
    const idle = idleTimeoutMs > 0 ? setTimeout(closeIfIdle, idleTimeoutMs).unref() : undefined;
    const finished = (): void => {
      if (--active === 0 && !session.destroyed) idle?.refresh();
    };
    session.once("close", () => clearTimeout(idle));
    session.on("stream", (stream, headers, flags) => {
      active += 1;
      stream.on("error", ignore).on("close", finished);
      writes.watch(stream);
      const hasBody = (flags & constants.NGHTTP2_FLAG_END_STREAM) === 0;
      const request = new Http2Request(stream, headers, from, hasBody ? readTimeoutMs : null);
      const answer = fits(stream, headers, options.headerRoom) ? handle(request) : NO_ROOM;
      if (answer instanceof Promise) void answer.then((reply) => request.reply(reply));
      else request.reply(answer);
    });
  });
  return server;
}

/** Counts large headers against the memory that `room` allows, until their stream closes. False if they do not fit. */
function fits(stream: ServerHttp2Stream, headers: IncomingHttpHeaders, room: HeaderRoom | undefined): boolean {
  let bytes = -SMALL_HEADERS_BYTES;
  for (const name in headers) bytes += name.length + String(headers[name]).length;
  if (bytes <= 0 || room === undefined) return true;
  if (!room.takeForHeaders(bytes)) return false;
  stream.once("close", () => room.freeHeaders(bytes));
  return true;
}

class Http2Request implements HttpRequest {
  readonly method: string;
  readonly target: string;
  readonly remoteAddress: string;
  readonly #stream: ServerHttp2Stream;
  readonly #headers: IncomingHttpHeaders;
  /** How long the body may stall. Null if there is no body. */
  readonly #readMs: number | null;

  constructor(stream: ServerHttp2Stream, headers: IncomingHttpHeaders, from: string, readMs: number | null) {
    this.method = headers[":method"] ?? "";
    this.target = percentEncoded(headers[":path"] ?? "/");
    this.remoteAddress = from;
    this.#stream = stream;
    this.#headers = headers;
    this.#readMs = readMs;
  }

  header(name: string): string | null {
    const value = name === "host" ? (this.#headers[":authority"] ?? this.#headers.host) : this.#headers[name];
    return value === undefined ? null : typeof value === "string" ? value : value.join(", ");
  }

  body(limitBytes: number): Promise<Uint8Array> {
    if (this.#readMs === null) return Promise.resolve(NOTHING);
    const stream = this.#stream;
    const declared = Number(this.#headers["content-length"] ?? 0);
    if (declared > limitBytes) return Promise.reject(tooLarge(declared, limitBytes));
    if (stream.destroyed) return Promise.reject(endedEarly());
    limitFlowing(stream, new ProgressTimeout(backgroundClock, this.#readMs, () => abort(stream)));
    return new Promise((resolve, reject) => {
      const chunks: Uint8Array[] = [];
      let total = 0;
      const take = (chunk: Uint8Array): void => {
        total += chunk.length;
        if (total <= limitBytes) return void chunks.push(chunk);
        stream.off("data", take).off("end", ended);
        reject(tooLarge(total, limitBytes));
      };
      const early = (): void => reject(endedEarly());
      const ended = (): void => {
        stream.off("close", early);
        // A stream that was reset also emits "end".
        if (stream.aborted || stream.closed || stream.destroyed || total < declared) early();
        else resolve(joined(chunks));
      };
      stream.on("data", take).on("end", ended).on("close", early);
    });
  }

  chunks(limitBytes: number): AsyncIterator<Uint8Array> | undefined {
    if (this.#readMs === null) return undefined;
    const stream = this.#stream;
    const timeout = new ProgressTimeout(backgroundClock, this.#readMs, () => abort(stream));
    const isCut = (): boolean => stream.aborted || stream.closed || stream.destroyed;
    return bodyChunks(stream, timeout, Number(this.#headers["content-length"] ?? 0), limitBytes, isCut);
  }

  onHangUp(listener: () => void): () => void {
    return this.onGone(listener);
  }

  onGone(gone: () => void): () => void {
    if (this.#stream.destroyed) return alreadyGone(gone);
    this.#stream.once("close", gone);
    return () => this.#stream.off("close", gone);
  }

  reply(reply: Reply): void {
    const stream = this.#stream;
    const { body } = reply;
    const endStream = body === null || this.method === "HEAD" || reply.status === 204 || reply.status === 304;
    const isSent = this.#respond(reply, endStream);
    if (!isSent || endStream) {
      if (body instanceof ReadableStream) void body.cancel().catch(ignore);
    } else if (body instanceof ReadableStream)
      void pump(body, stream, connectionOfSession(stream.session), (piece) => stream.write(piece), abort).then(
        (isWhole) => isWhole && stream.end(),
      );
    else stream.end(body);
  }

  #respond(reply: Reply, endStream: boolean): boolean {
    const stream = this.#stream;
    if (stream.destroyed || stream.closed) return false;
    // Some clients read the reply only after they have sent the whole body.
    if (this.#readMs !== null && !stream.readableEnded) this.#limitBodyTime(DISCARD_MS);
    stream.resume();
    try {
      stream.respond(formOf(reply, headersOf), { endStream });
      return true;
    } catch {
      // The connection has just closed, or a configured response header is not valid in HTTP/2.
      abort(stream);
      return false;
    }
  }

  #limitBodyTime(ms: number): void {
    const timer = setTimeout(abort, ms, this.#stream);
    const cancel = (): void => clearTimeout(timer);
    this.#stream.once("end", cancel).once("close", cancel);
  }
}

/** Resets a stream with an error code. Without one, the client would take a partial body for a whole one. */
const abort = (stream: { destroy(error: Error): void }): void => stream.destroy(new Error("aborted"));

type Fields = Record<string, string | number | string[]>;

function headersOf({ status, headers, body }: Reply): Fields {
  const fields: Fields = { ":status": status };
  for (let at = 0; at < headers.length; at += 2) {
    const name = (headers[at] as string).toLowerCase();
    const value = headers[at + 1] as string;
    if (!HOP_BY_HOP.has(name))
      fields[name] = Object.hasOwn(fields, name) ? [fields[name] as string, value].flat() : value;
  }
  if (!(body instanceof ReadableStream)) fields["content-length"] = body === null ? 0 : Buffer.byteLength(body);
  return fields;
}
