// DNS over TCP (RFC 1035 §4.2.2, RFC 7766) using `node:net`, on Node, Bun and Deno. Messages have a two-byte length
// prefix and may be pipelined; answers go out as they become ready. A client that sends slowly or does not read is
// dropped, and its memory use is bounded until then.

import { createServer, type Socket } from "node:net";
import type { Awaitable, DnsTransport } from "../../../src/dns/source.ts";
import { ConnectionLimit, type LimitOptions } from "../sockets/connection-limits.ts";
import { connectionOf } from "../sockets/connection.ts";
import { addressOf, listen, type TlsAcceptor } from "../sockets/open-port.ts";
import { every } from "../../shared-tick.ts";

/** A client must complete a message or read its answers at least this often. */
const IDLE_MS = 10_000;
const SWEEP_MS = 1000;
const CONNECTIONS_MAX = 1024;
const CONNECTIONS_PER_ADDRESS_MAX = 128;
/** Reading pauses while a connection has this many unanswered queries. */
const WAITING_MAX = 64;
/** Reading pauses while a connection has more unsent bytes than this. */
const UNSENT_BYTES_MAX = 256 * 1024;

/** Options of every DNS listener. */
export interface DnsListenOptions extends LimitOptions {
  address: string;
  port: number;
  /** Called when the handler throws, which is a bug. The query gets no answer. */
  onError?(error: unknown): void;
  /** Overrides `IDLE_MS` in tests. */
  idleMs?: number;
}

/** Listens on TCP, or on TLS (RFC 7858). @throws OperationalError if the address cannot be bound. */
export async function listenDnsTcp(
  handle: DnsHandle,
  options: DnsListenOptions,
  tls?: TlsAcceptor,
): Promise<DnsListener> {
  const open = new Set<DnsConnection>();
  const server = createServer({ noDelay: true, allowHalfOpen: true }).on("connection", (socket) => {
    if (socket.destroyed) return;
    const connection = new DnsConnection(socket, addressOf(socket), handle, options);
    open.add(connection);
    socket.once("close", () => open.delete(connection));
  });
  const { admit } = new ConnectionLimit(options, {
    from: "client",
    perClientMax: () => CONNECTIONS_PER_ADDRESS_MAX,
    totalMax: CONNECTIONS_MAX,
  });
  const { address, port } = options;
  const listener = await listen(server, { address, port, bothFamilies: true, backlog: 1024, tls, admit });
  const idleMs = options.idleMs ?? IDLE_MS;
  const stopSweeping = every(Math.min(SWEEP_MS, idleMs), () => {
    const now = performance.now();
    for (const connection of open) if (connection.isIdle(now, idleMs)) connection.destroy();
  });
  return {
    port: listener.port,
    close: () => {
      stopSweeping();
      const closing = listener.close();
      for (const connection of open) connection.destroy();
      return closing;
    },
  };
}

/** "D", the lowest first byte of the HTTP methods below. */
const HTTP_BYTE_MIN = 0x44;
const HTTP_METHOD = /^(?:GET |PUT |POST|HEAD|DELE|OPTI)$/;
const NO_HTTP =
  "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: close\r\n\r\n" +
  "This port is for DNS. The HTTP API has a port of its own: 8500, unless ports.http says otherwise.\n";

/** One client. Its unparsed input never exceeds one message plus one chunk. */
class DnsConnection {
  readonly #socket: Socket;
  readonly #from: string;
  readonly #handle: DnsHandle;
  readonly #onError: ((error: unknown) => void) | undefined;
  #unread: Uint8Array = new Uint8Array(0);
  /** Questions being answered. */
  #waiting = 0;
  #ended = false;
  /** When a message was last completed or the send buffer last drained. */
  #active: number = performance.now();

  constructor(socket: Socket, from: string, handle: DnsHandle, options: DnsListenOptions) {
    this.#socket = socket;
    this.#from = from;
    this.#handle = handle;
    this.#onError = options.onError;
    socket.on("error", () => socket.destroy());
    socket.on("data", (chunk: Uint8Array) => {
      this.#unread = this.#unread.length === 0 ? chunk : Buffer.concat([this.#unread, chunk]);
      this.#read();
    });
    socket.on("drain", () => {
      this.#active = performance.now();
      this.#read();
    });
    socket.on("end", () => {
      this.#ended = true;
      this.#endWhenDone();
    });
  }

  /** True if the client has been inactive for too long, unless it is only waiting for an answer. */
  isIdle(now: number, idleMs: number): boolean {
    const owed = this.#waiting > 0 && this.#socket.writableLength === 0;
    return !owed && now - this.#active > idleMs;
  }

  destroy(): void {
    this.#socket.destroy();
  }

  #isFull(): boolean {
    return this.#waiting >= WAITING_MAX || this.#socket.writableLength > UNSENT_BYTES_MAX;
  }

  /** Handles each complete message in the buffer, until a limit is reached. */
  #read(): void {
    if (this.#socket.destroyed) return;
    const bytes = this.#unread;
    // Read as a length prefix, an HTTP method means over 17,000 bytes, far more than any query.
    if ((bytes[0] ?? 0) >= HTTP_BYTE_MIN && HTTP_METHOD.test(String.fromCharCode(...bytes.subarray(0, 4)))) {
      this.#unread = new Uint8Array(0);
      this.#socket.end(NO_HTTP);
      return;
    }
    let at = 0;
    this.#socket.cork();
    while (bytes.length - at >= 2 && !this.#isFull()) {
      const end = at + 2 + ((bytes[at]! << 8) | bytes[at + 1]!);
      if (end > bytes.length) break;
      this.#answer(bytes.subarray(at + 2, end));
      at = end;
    }
    this.#socket.uncork();
    if (at > 0) {
      this.#unread = bytes.subarray(at);
      this.#active = performance.now();
    }
    if (this.#waiting === 0 && this.#unread.length === 0) connectionOf(this.#socket).idle();
    else connectionOf(this.#socket).busy();
    if (this.#isFull()) this.#socket.pause();
    else if (this.#socket.isPaused()) this.#socket.resume();
    this.#endWhenDone();
  }

  #answer(packet: Uint8Array): void {
    try {
      const answer = this.#handle(packet, "tcp", this.#from);
      if (!(answer instanceof Promise)) {
        this.#send(answer);
        return;
      }
      this.#waiting += 1;
      answer.then(
        (later) => this.#answered(later),
        (error: unknown) => {
          this.#onError?.(error);
          this.#answered(null);
        },
      );
    } catch (error) {
      this.#onError?.(error);
    }
  }

  #answered(answer: Uint8Array | null): void {
    this.#waiting -= 1;
    this.#active = performance.now();
    this.#send(answer);
    this.#read();
  }

  #send(answer: Uint8Array | null): void {
    if (answer === null || this.#socket.destroyed || answer.length > 0xffff) return;
    const message = Buffer.allocUnsafe(answer.length + 2);
    message.writeUInt16BE(answer.length);
    message.set(answer, 2);
    this.#socket.write(message);
  }

  /** A client that has half-closed the connection still gets its pending answers. */
  #endWhenDone(): void {
    if (this.#ended && this.#waiting === 0 && !this.#socket.isPaused()) this.#socket.end();
  }
}

/** `DnsService.handle`. The packet's buffer may be reused after the call returns. */
export type DnsHandle = (packet: Uint8Array, transport: DnsTransport, from: string) => Awaitable<Uint8Array | null>;

export interface DnsListener {
  readonly port: number;
  /** Stops listening and closes all connections. */
  close(): Promise<void>;
}
