// Writes a reply through `node:http`.
import type { IncomingMessage, ServerResponse } from "node:http";
import { formOf, isEndless, type Reply } from "../../../src/http/reply.ts";
import { connectionOf } from "../sockets/connection.ts";
import { DISCARDED_MS_MAX, endsConnection, isShed, SHED_LINGER_MS } from "./fast-body.ts";
import { closeAtEnd } from "./node-request.ts";
import { pump } from "./stream-reply.ts";

const NOTHING = new Uint8Array(0);

/** Also disposes of a body that the handler has not read. */
export function write(reply: Reply, message: IncomingMessage, response: ServerResponse): void {
  if (response.destroyed || message.socket.writableEnded) {
    if (reply.body instanceof ReadableStream) void reply.body.cancel().catch(() => {});
    return;
  }
  const { body } = reply;
  const connection = connectionOf(message.socket);
  connection.hasLastReply = connection.isDraining || endsConnection(reply);
  if (connection.hasLastReply) response.shouldKeepAlive = false;
  const isUnread =
    !message.complete &&
    (message.headers["content-length"] !== undefined || message.headers["transfer-encoding"] !== undefined);
  if (isUnread && isShed(reply)) {
    response.shouldKeepAlive = false;
    setTimeout(() => message.socket.destroy(), SHED_LINGER_MS).unref();
  } else if (isUnread) discard(message);
  const { headers, whole } = formOf(reply, wireForm);
  // Given this header, `node:http` adds no `Keep-Alive`. In HTTP/1.0, only a close can end a stream.
  const isKept = response.shouldKeepAlive && (whole !== undefined || message.httpVersion !== "1.0");
  response.writeHead(reply.status, isKept ? [...headers, "Connection", "keep-alive"] : headers);
  if (whole !== undefined) {
    // The encoding is given, because server.ts makes Latin-1 the socket's default on Bun.
    // Ending the last response closes the connection, so drain the request first.
    if (isUnread && !response.shouldKeepAlive) {
      if (whole !== null) response.write(whole, "utf8");
      message.once("close", () => response.end());
    } else response.end(whole ?? undefined, "utf8");
    return;
  }
  // Send the headers now. `flushHeaders` would encode them as UTF-8, turning each non-ASCII byte into two.
  response.write(NOTHING);
  if (isEndless(body as ReadableStream<Uint8Array>)) response.once("close", closeAtEnd(message.socket));
  void pump(body as ReadableStream<Uint8Array>, response, connection, (piece) => response.write(piece)).then(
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

/** Adds Content-Length, so that the body is sent in one piece without chunking. */
function wireForm(reply: Reply): WireForm {
  const { body } = reply;
  if (body instanceof ReadableStream) return { headers: reply.headers as string[] };
  // Headers are sent in the encoding of a string body, and UTF-8 would corrupt their non-ASCII bytes.
  const isLatin = typeof body === "string" && reply.headers.some((text) => /[\u0080-\u00ff]/.test(text));
  const whole = isLatin ? Buffer.from(body) : body;
  const length = whole === null ? 0 : typeof whole === "string" ? Buffer.byteLength(whole) : whole.length;
  return { headers: [...reply.headers, "Content-Length", String(length)], whole };
}
