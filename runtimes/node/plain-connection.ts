// HTTP/1.1 without its rarities, straight off a connection. `node:http` spends on a small request several times what its answer
// costs. So a connection is served here for as long as all that comes on it are whole requests in the plainest form: one line,
// a few headers that have no say in how the request is read, a body of a given length. With the first byte of anything else
// (chunks, `Expect`, an upgrade, half a request, a broken one) the connection is handed on to `node:http` for good, which
// reads that request from its beginning. What is taken here is a part of what it takes, and means the same (RFC 9112).
import { STATUS_CODES, validateHeaderValue } from "node:http";
import type { Socket } from "node:net";
import { AgedReply, type Reply } from "../../src/http/reply.ts";
import type { HttpRequest } from "../../src/http/request.ts";
import { tooLarge } from "../../src/http/web-request.ts";
import { pump } from "./stream-body.ts";
import { percentEncoded } from "./raw-targets.ts";

/** What all connections of a listener share. */
export interface PlainOptions {
  readonly handle: (request: HttpRequest) => Reply | Promise<Reply>;
  /** Takes a connection over, from a request's first byte on. */
  readonly others: (socket: Socket) => void;
  /** How long a new connection may say nothing. */
  readonly firstMs: number;
  /** How long one may be silent between requests. */
  readonly idleMs: number;
  readonly lastLines: LastLines;
  /** Those that are served here: to be closed with the listener. */
  readonly open: Set<Socket>;
}

const END_OF_HEAD: Buffer = Buffer.from("\r\n\r\n");
const HEAD_BYTES_MAX = 16 * 1024;
/** What may wait behind a request that is being answered, until no more is read. */
const WAITING_BYTES_MAX = 64 * 1024;

const METHODS: ReadonlySet<string> = new Set(["GET", "PUT", "POST", "DELETE"]);
const VERSION = " HTTP/1.1";
const TARGET = /^\/[!"$-~]*$/;
const HEADER = /^([!#$%&'*+.^_`|~0-9A-Za-z-]+):[\t ]*([\t -~]*)$/;
const LENGTH = /^\d{1,8}$/;
/** Headers that say how a request is to be read or answered. */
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
}

/** Null when they are not plain. */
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
  const isKept = (values.get("connection") ?? "keep-alive").toLowerCase() === "keep-alive";
  return values.has("host") && isKept && LENGTH.test(length) ? { values, bodyBytes: Number(length) } : null;
}

class PlainRequest implements HttpRequest {
  readonly method: string;
  readonly target: string;
  readonly #headers: ReadonlyMap<string, string>;
  readonly #body: Uint8Array;
  readonly #connection: PlainConnection;

  constructor(method: string, target: string, headers: Headers["values"], body: Uint8Array, from: PlainConnection) {
    this.method = method;
    this.target = target;
    this.#headers = headers;
    this.#body = body;
    this.#connection = from;
  }

  get remoteAddress(): string {
    return this.#connection.remoteAddress;
  }

  header(name: string): string | null {
    return this.#headers.get(name) ?? null;
  }

  body(limitBytes: number): Promise<Uint8Array> {
    const body = this.#body;
    return body.length > limitBytes ? Promise.reject(tooLarge(body.length, limitBytes)) : Promise.resolve(body);
  }

  onGone(gone: () => void): () => void {
    return this.#connection.onGone(gone);
  }
}

/** One connection, until it ends or is handed on. */
export class PlainConnection {
  readonly #socket: Socket;
  readonly #options: PlainOptions;
  /** The headers that came last, as text and read: a client sends the same ones again and again. */
  #lines = "";
  #headers: Headers | null = null;
  /** A request is being answered, or its answer not taken yet: what comes behind it waits, as it may rely on it. */
  #isBusy = false;
  #waiting: Buffer | null = null;
  /** The client says no more, and still reads. */
  #isHalf = false;
  #gone: Set<() => void> | null = null;

  constructor(socket: Socket, options: PlainOptions) {
    this.#socket = socket;
    this.#options = options;
    options.open.add(socket);
    socket.setTimeout(options.firstMs);
    socket.once("data", this.#began);
    socket.on("data", this.#came).on("end", this.#ended).on("timeout", this.#silent);
    socket.on("error", this.#failed).on("close", this.#closed);
  }

  get remoteAddress(): string {
    return this.#socket.remoteAddress ?? "";
  }

  /** Calls `gone` if the client goes away before it has its answer. */
  onGone(gone: () => void): () => void {
    const listeners = (this.#gone ??= new Set());
    listeners.add(gone);
    return () => listeners.delete(gone);
  }

  readonly #began = (): void => void this.#socket.setTimeout(this.#options.idleMs);

  readonly #came = (bytes: Buffer): void => {
    if (!this.#isBusy) {
      this.#serve(bytes);
      return;
    }
    this.#waiting = this.#waiting === null ? bytes : Buffer.concat([this.#waiting, bytes]);
    if (this.#waiting.length > WAITING_BYTES_MAX) this.#socket.pause();
  };

  /** Who waits for a change may have gone for good: only what is on its way is still answered. */
  readonly #ended = (): void => {
    if (this.#isBusy && (this.#gone === null || this.#gone.size === 0)) this.#isHalf = true;
    else this.#socket.end();
  };

  /** The timer may be the first thing that this process does after a stall: what came meanwhile is read before it is believed. */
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
    this.#isBusy = true;
    this.#waiting = null;
    const gone = this.#gone;
    this.#gone = null;
    for (const tell of gone ?? []) tell();
  };

  /** Answers what came, one request after the other. */
  #serve(bytes: Buffer): void {
    let at = 0;
    while (at < bytes.length) {
      const end = bytes.indexOf(END_OF_HEAD, at);
      const request = end === -1 || end - at > HEAD_BYTES_MAX ? null : this.#read(bytes, at, end);
      // The connection was refused as it opened; what it sent all the same must not happen.
      if (this.#socket.writableEnded) return;
      if (request === null) {
        this.#handOn(at === 0 ? bytes : bytes.subarray(at));
        return;
      }
      at = end + END_OF_HEAD.length + (this.#headers as Headers).bodyBytes;
      const answer = this.#options.handle(request);
      if (answer instanceof Promise || answer.body instanceof ReadableStream) {
        this.#isBusy = true;
        if (at < bytes.length) this.#waiting = bytes.subarray(at);
        if (answer instanceof Promise) void answer.then((reply) => this.#answer(reply));
        else this.#answer(answer);
        return;
      }
      this.#write(answer);
      if (!this.#socket.writableNeedDrain) continue;
      this.#isBusy = true;
      if (at < bytes.length) this.#waiting = bytes.subarray(at);
      this.#socket.once("drain", () => this.#next());
      return;
    }
  }

  /** The request whose head is from `at` to `end`; null when it is not plain, or not whole. */
  #read(bytes: Buffer, at: number, end: number): PlainRequest | null {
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
    if (headers === null || bytes.length - bodyAt < headers.bodyBytes) return null;
    return new PlainRequest(method, target, headers.values, bytes.subarray(bodyAt, bodyAt + headers.bodyBytes), this);
  }

  /** `node:http` reads what is put back before what comes. */
  #handOn(bytes: Buffer): void {
    const socket = this.#socket;
    if (this.#isHalf) {
      // Nobody can read on where the end was read already.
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

  /** Writes the answer that was waited for, and goes on with what came meanwhile. */
  #answer(reply: Reply): void {
    const socket = this.#socket;
    this.#gone = null;
    const { body } = reply;
    if (!socket.writable) {
      if (body instanceof ReadableStream) void body.cancel().catch(() => {});
    } else if (body instanceof ReadableStream) void this.#pump(reply, body);
    else {
      this.#write(reply);
      if (socket.writableNeedDrain) socket.once("drain", () => this.#next());
      else this.#next();
    }
  }

  #next(): void {
    const waiting = this.#waiting;
    this.#isBusy = false;
    this.#waiting = null;
    if (waiting !== null) this.#serve(waiting);
    if (this.#isBusy) return;
    if (this.#isHalf) this.#socket.end();
    else if (this.#socket.isPaused()) this.#socket.resume();
  }

  /** A body that comes piece by piece goes out in chunks. */
  async #pump(reply: Reply, body: ReadableStream<Uint8Array>): Promise<void> {
    const socket = this.#socket;
    socket.write(`${headOf(reply)}Transfer-Encoding: chunked\r\n${this.#options.lastLines.text}`, "latin1");
    const isWhole = await pump(body, socket, (piece) => {
      // An empty chunk would be the last one.
      if (piece.length === 0) return true;
      socket.cork();
      socket.write(`${piece.length.toString(16)}\r\n`, "latin1");
      socket.write(piece);
      const isTaken = socket.write("\r\n", "latin1");
      socket.uncork();
      return isTaken;
    });
    if (!isWhole) return;
    socket.write("0\r\n\r\n", "latin1");
    this.#next();
  }

  #write(reply: Reply): void {
    const socket = this.#socket;
    const head = wholeHeadOf(reply);
    const lines = head.text + this.#options.lastLines.text;
    const body = reply.body as Whole;
    if (body === null || body.length === 0) socket.write(lines, "latin1");
    else if (typeof body === "string" && head.isAscii) socket.write(lines + body, "utf8");
    else {
      socket.cork();
      socket.write(lines, "latin1");
      socket.write(body);
      socket.uncork();
    }
  }
}

/** The lines that end every head: they are the same for a second. */
export class LastLines {
  readonly #kept: string;
  #second = 0;
  #text = "";

  /** @param idleMs what clients are told of how long a connection may be silent */
  constructor(idleMs: number) {
    this.#kept = `Connection: keep-alive\r\nKeep-Alive: timeout=${Math.floor(idleMs / 1000)}\r\n\r\n`;
  }

  get text(): string {
    const nowMs = Date.now();
    const second = Math.floor(nowMs / 1000);
    if (second !== this.#second) {
      this.#second = second;
      this.#text = `Date: ${new Date(nowMs).toUTCString()}\r\n${this.#kept}`;
    }
    return this.#text;
  }
}

/** A body that is no stream. */
type Whole = string | Uint8Array | null;

/** A head without the lines that end it. */
interface Head {
  readonly text: string;
  readonly isAscii: boolean;
}

/** A reply given to many is given the same head each time. */
const heads = new WeakMap<Reply, Head>();

function wholeHeadOf(reply: Reply): Head {
  if (reply instanceof AgedReply) return agedHeadOf(reply);
  let head = heads.get(reply);
  if (head === undefined) heads.set(reply, (head = newHeadOf(reply)));
  return head;
}

/** The head of what it was made from, with the other value in its place. */
function agedHeadOf({ origin, at, headers }: AgedReply): Head {
  const { text, isAscii } = wholeHeadOf(origin);
  const line = `\r\n${headers[at - 1]}: `;
  const from = text.indexOf(line) + line.length;
  return { text: text.slice(0, from) + headers[at] + text.slice(text.indexOf("\r\n", from)), isAscii };
}

function newHeadOf(reply: Reply): Head {
  const body = reply.body as Whole;
  const length = body === null ? 0 : typeof body === "string" ? Buffer.byteLength(body) : body.length;
  const text = `${headOf(reply)}Content-Length: ${length}\r\n`;
  return { text, isAscii: Buffer.byteLength(text) === text.length };
}

function headOf({ status, headers }: Reply): string {
  let text = `HTTP/1.1 ${status} ${STATUS_CODES[status] ?? "unknown"}\r\n`;
  for (let at = 0; at < headers.length; at += 2) {
    const [name, value] = [headers[at] as string, headers[at + 1] as string];
    validateHeaderValue(name, value);
    text += `${name}: ${value}\r\n`;
  }
  return text;
}
