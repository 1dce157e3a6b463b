// A fast path for simple HTTP/1.1 requests, where the overhead of `node:http` is several times the cost of answering. A
// plain request has a request line, ordinary headers and a body of known length. On anything else (chunks, `Expect`, an
// upgrade, a partial or malformed head), `node:http` takes over the connection permanently, from the start of that
// request. This parser accepts a subset of what `node:http` does, with the same meaning (RFC 9112).
import type { Socket } from "node:net";
import { isEndless, type Reply } from "../../../src/http/reply.ts";
import type { HttpRequest } from "../../../src/http/request.ts";
import { tooLarge } from "../../../src/http/web-request.ts";
import { alreadyGone } from "../../../src/rpc/request.ts";
import { ArrivingBody, endsConnection, isShed, SHED_LINGER_MS } from "./fast-body.ts";
import type { ProgressTimeout } from "../../../src/rpc/link/progress-timeout.ts";
import { headOf, type LastLines, writeReply } from "./fast-reply.ts";
import { beginsHeartbeat } from "./heartbeats.ts";
import { percentEncoded } from "./non-ascii-urls.ts";
import { type AcceptTime, type Connection, connectionOf, isWrite } from "../sockets/connection.ts";
import { addressOf } from "../sockets/open-port.ts";
import { inBurst } from "./reply-bursts.ts";
import { onEndOfInput } from "./stream-request.ts";
import { pump } from "./stream-reply.ts";

/** Options shared by all connections of a listener. */
export interface PlainOptions {
  /** `http_config.max_header_bytes`, if it is set. */
  readonly headersMaxBytes?: number | undefined;
  readonly handle: (request: HttpRequest) => Reply | Promise<Reply>;
  /** Takes over a connection at the start of a request. */
  readonly others: (socket: Socket) => void;
  /** Timeout for a new connection's first bytes. */
  readonly firstMs: number;
  /** Idle timeout between requests. */
  readonly idleMs: number;
  readonly lastLines: LastLines;
  /** The limit for a client that sends a large body. Without it, `node:http` reads those. */
  readonly bodyTimeout?: (socket: Socket) => ProgressTimeout;
  /** The sockets served here, to be closed with the listener. */
  readonly open: Set<Socket>;
}

const END_OF_HEAD: Buffer = Buffer.from("\r\n\r\n");
const NO_BODY: Buffer = Buffer.alloc(0);
const HEAD_BYTES_MAX = 16 * 1024;
/** Go accepts this much above its limit on headers. */
export const HEAD_SLACK_BYTES = 4096;
/** Reading pauses once this many bytes are queued behind the current request. */
const WAITING_BYTES_MAX = 64 * 1024;

/** Python sends a body just after its head. It is awaited this long, if it is likely to arrive in one piece. */
const BODY_WAIT_MS = 50;
const AWAITED_BYTES_MAX = 16 * 1024;
/** A larger body goes to `node:http`, which can stream it. */
const ARRIVING_BYTES_MAX = 1024 * 1024;

/** Every reply begins so. Sent ahead byte by byte, it shows whether a client still reads: a closed one resets. */
const REPLY_START = "HTTP/1.1";
const FIRST_PROBE_MS = 2;

const METHODS: ReadonlySet<string> = new Set(["GET", "PUT", "POST", "DELETE"]);
const VERSION = " HTTP/1.1";
const TARGET = /^\/[!"$-~]*$/;
const HEADER = /^([!#$%&'*+.^_`|~0-9A-Za-z-]+):[\t ]*([\t -~]*)$/;
const LENGTH = /^\d{1,8}$/;
/** Headers that change how a request is parsed or answered. */
const SPECIAL: ReadonlySet<string> = new Set([
  "transfer-encoding",
  "expect",
  "upgrade",
  "http2-settings",
  "proxy-connection",
  "trailer",
  "te",
]);

/** The headers of a request, by lower-case name. */
interface Headers {
  readonly values: ReadonlyMap<string, string>;
  readonly bodyBytes: number;
  /** `Connection: close`: nothing after this request is read. */
  readonly isLast: boolean;
}

/** Parses headers. Returns null if they are not plain. */
function readHeaders(lines: string): Headers | null {
  const values = new Map<string, string>();
  for (const line of lines.split("\r\n")) {
    const header = HEADER.exec(line);
    if (header === null) return null;
    const name = (header[1] as string).toLowerCase();
    if (SPECIAL.has(name) || values.has(name)) return null;
    values.set(name, (header[2] as string).trimEnd());
  }
  const length = values.get("content-length") ?? "0";
  const connection = (values.get("connection") ?? "keep-alive").toLowerCase();
  const isLast = connection === "close";
  const isPlain = values.has("host") && (isLast || connection === "keep-alive") && LENGTH.test(length);
  return isPlain ? { values, bodyBytes: Number(length), isLast } : null;
}

type Body = Uint8Array | ArrivingBody;

class PlainRequest implements HttpRequest {
  readonly method: string;
  readonly target: string;
  readonly #headers: ReadonlyMap<string, string>;
  readonly #body: Body;
  readonly #connection: PlainConnection;

  constructor(method: string, target: string, headers: Headers["values"], body: Body, from: PlainConnection) {
    this.method = method;
    this.target = target;
    this.#headers = headers;
    this.#body = body;
    this.#connection = from;
  }

  get remoteAddress(): string {
    return this.#connection.remoteAddress;
  }

  get arrival(): AcceptTime | undefined {
    return this.#connection.arrival;
  }

  get bufferedBytes(): number {
    return this.#body instanceof ArrivingBody ? this.#body.bufferedBytes : this.#body.length;
  }

  header(name: string): string | null {
    return this.#headers.get(name) ?? null;
  }

  body(limitBytes: number): Promise<Uint8Array> {
    const body = this.#body;
    if (body.length > limitBytes) return Promise.reject(tooLarge(body.length, limitBytes));
    return body instanceof ArrivingBody ? body.read() : Promise.resolve(body);
  }

  async *chunks(limitBytes: number): AsyncGenerator<Uint8Array> {
    yield await this.body(limitBytes);
  }

  onHangUp(listener: () => void): () => void {
    return this.#connection.onHangUp(listener);
  }

  onGone(gone: () => void, isHint = false): () => void {
    return this.#connection.onGone(gone, isHint);
  }
}

/** Serves one connection until it closes or is handed to `node:http`. */
export class PlainConnection {
  readonly #socket: Socket;
  readonly #connection: Connection;
  readonly #options: PlainOptions;
  readonly #headBytesMax: number;
  /** The previous request's headers, raw and parsed. Clients tend to repeat them exactly. */
  #lines = "";
  #headers: Headers | null = null;
  /** A reply is pending or not yet flushed. Later requests wait, since they may depend on this one. */
  #isBusy = false;
  #waiting: Buffer | null = null;
  /** The client has half-closed the connection and is still reading. */
  #isHalf = false;
  /** The reply is a stream that ends only when the client leaves. */
  #isEndless = false;
  /** The listeners of `onGone`, and whether each takes a hint. */
  #gone: Map<() => void, boolean> | null = null;
  /** A request has been handed over, and no byte of its reply is written, except `#sentBytes` of `REPLY_START`. */
  #isAwaited = false;
  #sentBytes = 0;
  #probe: NodeJS.Timeout | undefined;
  /** A request whose body is awaited. */
  #begun: { readonly bytes: Buffer; readonly timer: NodeJS.Timeout } | null = null;
  /** The large body that the next bytes belong to. */
  #arriving: ArrivingBody | null = null;

  constructor(socket: Socket, options: PlainOptions) {
    this.#socket = socket;
    this.#connection = connectionOf(socket);
    this.#options = options;
    this.#headBytesMax = Math.min(HEAD_BYTES_MAX, (options.headersMaxBytes ?? Infinity) + HEAD_SLACK_BYTES);
    options.open.add(socket);
    socket.setTimeout(options.firstMs);
    socket.once("data", this.#began);
    socket.on("data", this.#came).on("end", this.#ended).on("timeout", this.#silent);
    socket.on("error", this.#failed).on("close", this.#closed);
  }

  get remoteAddress(): string {
    return addressOf(this.#socket);
  }

  get arrival(): AcceptTime | undefined {
    return this.#connection.arrival;
  }

  /** Calls `gone` if the client goes away before it has its answer. */
  onGone(gone: () => void, isHint: boolean): () => void {
    if (this.#socket.destroyed) return alreadyGone(gone);
    if (this.#isHalf) this.#startProbes();
    const listeners = (this.#gone ??= new Map());
    listeners.set(gone, isHint);
    return () => listeners.delete(gone);
  }

  onHangUp(listener: () => void): () => void {
    return onEndOfInput(this.#socket, listener);
  }

  readonly #began = (): void => void this.#socket.setTimeout(this.#options.idleMs);

  readonly #came = (bytes: Buffer): void => {
    if (this.#arriving !== null) return this.#addToBody(this.#arriving, bytes);
    const begun = this.#takeBegun();
    if (begun !== null) return this.#serve(Buffer.concat([begun, bytes]));
    if (!this.#isBusy) return this.#serve(bytes);
    this.#waiting = this.#waiting === null ? bytes : Buffer.concat([this.#waiting, bytes]);
    if (this.#waiting.length > WAITING_BYTES_MAX) this.#socket.pause();
  };

  #addToBody(body: ArrivingBody, bytes: Buffer): void {
    const { missingBytes } = body;
    body.add(bytes.subarray(0, missingBytes));
    if (bytes.length > missingBytes) this.#waiting = bytes.subarray(missingBytes);
    if (bytes.length >= missingBytes) this.#endBody();
  }

  #endBody(): void {
    const body = this.#arriving;
    this.#arriving = null;
    body?.end();
  }

  /**
   * After a half-close, ordinary requests are still answered. Blocking queries and endless streams are not, because
   * the client may be gone: a full close looks the same until something is written.
   */
  readonly #ended = (): void => {
    this.#takeBegun();
    if (this.#isEndless) this.#socket.destroy();
    else if (this.#isBusy && [...(this.#gone?.values() ?? [])].every(Boolean)) {
      this.#isHalf = true;
      if (this.#gone?.size) this.#startProbes();
    } else this.#socket.end();
    this.#endBody();
  };

  /** Long work is under way for a client that may be gone. The pauses grow, because a reset takes a round trip. */
  #startProbes(): void {
    const probe = (): void => {
      if (!this.#isAwaited || !this.#socket.writable || this.#sentBytes === REPLY_START.length) return;
      this.#probe = setTimeout(probe, FIRST_PROBE_MS * 4 ** this.#sentBytes);
      this.#socket.write(REPLY_START[this.#sentBytes++] as string);
    };
    this.#probe ??= setTimeout(probe, 0);
  }

  /** Ends the probes. Returns how many bytes of the reply they have sent. */
  #endProbes(): number {
    const sentBytes = this.#sentBytes;
    if (this.#probe !== undefined) clearTimeout(this.#probe);
    this.#probe = undefined;
    this.#sentBytes = 0;
    this.#isAwaited = false;
    return sentBytes;
  }

  /** After a process stall, the timer may fire before pending data is read. Read first, then decide. */
  readonly #silent = (): void => {
    const socket = this.#socket;
    const { bytesRead } = socket;
    setImmediate(() => {
      if (!this.#isBusy && socket.bytesRead === bytesRead) socket.destroy();
    });
  };

  readonly #failed = (): void => void this.#socket.destroy();

  readonly #closed = (): void => {
    this.#options.open.delete(this.#socket);
    this.#takeBegun();
    this.#endProbes();
    this.#isBusy = true;
    this.#waiting = null;
    this.#endBody();
    const gone = this.#gone;
    this.#gone = null;
    for (const tell of gone?.keys() ?? []) tell();
  };

  /** Answers the requests in `bytes`, in order. */
  #serve(bytes: Buffer): void {
    this.#connection.busy();
    if (this.#connection.isDismissed)
      return beginsHeartbeat(bytes) ? this.#handOn(bytes) : this.#connection.refuseRequest?.();
    let at = 0;
    while (at < bytes.length) {
      const end = bytes.indexOf(END_OF_HEAD, at);
      const request = end === -1 || end - at > this.#headBytesMax ? null : this.#read(bytes, at, end);
      // The connection has had its last reply, so its requests must not run.
      if (this.#socket.writableEnded) return;
      if (request === "head only" && at === 0 && !this.#isHalf) return this.#awaitBody(bytes);
      if (request === null || request === "head only") return this.#handOn(bytes.subarray(at));
      at = end + END_OF_HEAD.length + (this.#headers as Headers).bodyBytes;
      this.#connection.isWriting = isWrite(request.method);
      const answer = this.#options.handle(request);
      const isPipelined = at < bytes.length;
      const isLast = this.#isLast || this.#connection.isDraining;
      if (
        answer instanceof Promise ||
        !isPipelined ||
        isLast ||
        endsConnection(answer) ||
        answer.body instanceof ReadableStream
      ) {
        this.#isBusy = true;
        this.#isAwaited = true;
        if (isPipelined) this.#waiting = bytes.subarray(at);
        if (answer instanceof Promise) void answer.then(this.#answerInBurst);
        else this.#answerInBurst(answer);
        return;
      }
      this.#write(answer);
      if (!this.#socket.writableNeedDrain) continue;
      this.#isBusy = true;
      this.#waiting = bytes.subarray(at);
      this.#socket.once("drain", () => this.#next());
      return;
    }
  }

  /** Parses the request whose head spans `at` to `end`. Returns null unless it is plain. */
  #read(bytes: Buffer, at: number, end: number): PlainRequest | "head only" | null {
    const head = bytes.toString("latin1", at, end);
    const lineEnd = head.indexOf("\r\n");
    const methodEnd = head.indexOf(" ");
    if (lineEnd === -1 || !head.startsWith(VERSION, lineEnd - VERSION.length)) return null;
    const method = head.slice(0, methodEnd);
    let target = head.slice(methodEnd + 1, lineEnd - VERSION.length);
    if (!METHODS.has(method)) return null;
    if (!TARGET.test(target)) {
      target = percentEncoded(target);
      if (!TARGET.test(target)) return null;
    }
    const lines = head.slice(lineEnd + 2);
    if (lines !== this.#lines) {
      this.#headers = readHeaders(lines);
      this.#lines = lines;
    }
    const headers = this.#headers;
    const bodyAt = end + END_OF_HEAD.length;
    if (headers === null) return null;
    const { bodyBytes, values } = headers;
    const body = bodyBytes === 0 ? NO_BODY : bytes.subarray(bodyAt, bodyAt + bodyBytes);
    if (body.length === bodyBytes) return new PlainRequest(method, target, values, body, this);
    if (bodyBytes <= AWAITED_BYTES_MAX) return body.length === 0 ? "head only" : null;
    const { bodyTimeout } = this.#options;
    if (bodyTimeout === undefined || bodyBytes > ARRIVING_BYTES_MAX || method === "GET" || this.#isHalf) return null;
    this.#arriving = new ArrivingBody(this.#socket, body, bodyBytes, bodyTimeout(this.#socket));
    return new PlainRequest(method, target, values, this.#arriving, this);
  }

  /** Waits once for more bytes. A slow body goes to `node:http`, which enforces the timeouts. */
  #awaitBody(bytes: Buffer): void {
    this.#begun = { bytes, timer: setTimeout(() => this.#handOn(this.#takeBegun() as Buffer), BODY_WAIT_MS) };
  }

  #takeBegun(): Buffer | null {
    const begun = this.#begun;
    if (begun === null) return null;
    clearTimeout(begun.timer);
    this.#begun = null;
    return begun.bytes;
  }

  /** Hands the connection to `node:http`, putting `bytes` back to be read first. */
  #handOn(bytes: Buffer): void {
    const socket = this.#socket;
    if (this.#isHalf) {
      // The stream has already ended, so `node:http` could not read from it.
      socket.end();
      return;
    }
    this.#options.open.delete(socket);
    socket.off("data", this.#came).off("end", this.#ended).off("timeout", this.#silent);
    socket.off("error", this.#failed).off("close", this.#closed);
    socket.setTimeout(0);
    socket.pause();
    socket.unshift(bytes);
    this.#options.others(socket);
    socket.resume();
  }

  readonly #answerInBurst = (reply: Reply): void => inBurst(() => this.#answer(reply));

  /** Writes a reply, then continues with the queued requests. */
  #answer(reply: Reply): void {
    const socket = this.#socket;
    this.#gone = null;
    const { body } = reply;
    if (!socket.writable) {
      if (body instanceof ReadableStream) void body.cancel().catch(() => {});
    } else if (body instanceof ReadableStream) void this.#pump(reply, body);
    else if (this.#arriving !== null && isShed(reply)) this.#shed(reply);
    else {
      this.#write(reply);
      if (socket.writableNeedDrain) socket.once("drain", () => this.#next());
      else this.#next();
    }
  }

  /** Refuses a body without reading it. */
  #shed(reply: Reply): void {
    this.#arriving?.drop();
    writeReply(this.#socket, reply, this.#options.lastLines.text(true), this.#endProbes());
    setTimeout(this.#failed, SHED_LINGER_MS).unref();
  }

  get #isLast(): boolean {
    return this.#headers?.isLast === true || this.#connection.hasLastReply;
  }

  /** A stop closes the connection only after a reply that has said so. */
  #lastLines(reply: Reply): string {
    this.#connection.hasLastReply = this.#connection.isDraining || endsConnection(reply);
    return this.#options.lastLines.text(this.#isLast);
  }

  /** Closes the connection once the reply is flushed to the kernel. The client need not close its side first. */
  #close(): void {
    const socket = this.#socket;
    if (socket.writableLength === 0 && !("encrypted" in socket)) socket.destroy();
    else socket.destroySoon();
  }

  #next(): void {
    if (this.#arriving !== null) return this.#arriving.discard(() => this.#next());
    if (this.#isLast) return this.#close();
    const waiting = this.#waiting;
    this.#isBusy = false;
    this.#waiting = null;
    if (waiting === null) this.#connection.idle();
    else this.#serve(waiting);
    if (this.#isBusy) return;
    if (this.#isHalf) this.#socket.end();
    else if (this.#socket.isPaused()) this.#socket.resume();
  }

  /** Sends a streamed body with chunked encoding. */
  async #pump(reply: Reply, body: ReadableStream<Uint8Array>): Promise<void> {
    const socket = this.#socket;
    const head = `${headOf(reply)}Transfer-Encoding: chunked\r\n${this.#lastLines(reply)}`;
    socket.write(head.slice(this.#endProbes()), "latin1");
    this.#isEndless = isEndless(body);
    if (this.#isEndless && this.#isHalf) socket.destroySoon();
    const isWhole = await pump(body, socket, this.#connection, (piece) => {
      // An empty chunk would end the body.
      if (piece.length === 0) return true;
      socket.cork();
      socket.write(`${piece.length.toString(16)}\r\n`, "latin1");
      socket.write(piece);
      const isTaken = socket.write("\r\n", "latin1");
      socket.uncork();
      return isTaken;
    });
    this.#isEndless = false;
    if (!isWhole) return;
    socket.write("0\r\n\r\n", "latin1");
    this.#next();
  }

  #write(reply: Reply): void {
    writeReply(this.#socket, reply, this.#lastLines(reply), this.#endProbes());
  }
}
