// A request of `node:http`, as the API sees it.
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import type { HttpRequest } from "../../../src/http/request.ts";
import { joined, tooLarge } from "../../../src/http/web-request.ts";
import { alreadyGone } from "../../../src/rpc/request.ts";
import { type AcceptTime, connectionOf } from "../sockets/connection.ts";
import { addressOf } from "../sockets/open-port.ts";
import { lastWords } from "./last-words.ts";
import { ProgressTimeout } from "../../../src/rpc/link/progress-timeout.ts";
import { backgroundClock } from "../../timeout-clocks.ts";
import { bodyChunks, endedEarly, limitFlowing, onEndOfInput } from "./stream-request.ts";

const NOTHING = new Uint8Array(0);
const TOO_SLOW = lastWords("408 Request Timeout", "408 Request Timeout");
/** How long a client that was too slow has to read its 408. */
const TOO_SLOW_LINGER_MS = 500;

/** Reads its body only when asked. */
export class NodeRequest implements HttpRequest {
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

  get arrival(): AcceptTime | undefined {
    return connectionOf(this.#message.socket).arrival;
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
      if (!message.complete) limitFlowing(message, this.#timeout());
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
      this.#timeout(),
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

  #timeout(): ProgressTimeout {
    return bodyTimeout(this.#message.socket, this.#readMs, this.#response);
  }
}

/** Ends a connection whose body is too slow, with a 408 unless its reply has begun. */
export function bodyTimeout(socket: Socket, readMs: number, response?: ServerResponse): ProgressTimeout {
  return new ProgressTimeout(backgroundClock, readMs, () => {
    if (socket.writable && response?.headersSent !== true) socket.end(TOO_SLOW);
    // The client may never close its side.
    setTimeout(() => socket.destroy(), TOO_SLOW_LINGER_MS).unref();
  });
}

/** Takes a half-close for a full one, which looks the same until something is written. Returns how to cancel that. */
export function closeAtEnd(socket: Socket): () => void {
  const close = (): void => void socket.end();
  if (socket.readableEnded) close();
  socket.once("end", close);
  return () => socket.off("end", close);
}
