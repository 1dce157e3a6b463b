// Streams between agents on raw sockets. A stream is one HTTP request and response whose chunked bodies last as long as
// the connection. `node:http` costs several times as much for the same bytes. The calling side works with every
// runtime's server. The listening side takes over a connection before `node:http` sees it.
import type { Socket } from "node:net";
import { encodeError } from "../../../src/rpc/wire/envelope.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { borrow, giveBack } from "../../../src/util/spare-buffers.ts";
import { type LinkSink, PeerLink } from "../../peer-link.ts";
import { serveStream, STREAM_PATH, STREAM_TYPE } from "../../peer-stream-server.ts";
import type { OpenPeerStream, OpenStream, StreamOptions } from "../../peer-stream-client.ts";
import type { PeerHandle } from "../../peer-call-limits.ts";
import { BINDING_LINE, channelBinding } from "../tls/channel-binding.ts";
import { callBodies } from "./call-body.ts";
import type { CallSecurity } from "./listener.ts";
import type { Dial } from "./dialler.ts";
import { heardFrom } from "./knock.ts";

const LAST_REPLIES_MS = 500;
const HEAD_BYTES_MAX = 8192;
/** A chunk's length must have fewer hex digits than this. */
const LENGTH_DIGITS_MAX = 8;
/** A longer chunk of few parts is not copied. The socket takes the parts in one system call. */
const JOINED_BYTES_MAX = 16 * 1024;
const GATHERED_PARTS_MAX = 16;
const CR = 13;
const LF = 10;
const SEMICOLON = 59;
const END_OF_HEAD = "\r\n\r\n";
const STREAM_START: Buffer = Buffer.from(`POST ${STREAM_PATH} HTTP/1.1\r\n`);
const STREAM_HEADERS = `${BINDING_LINE}Content-Type: ${STREAM_TYPE}\r\nCache-Control: no-store, no-transform\r\nTransfer-Encoding: chunked\r\n`;
const REFUSED: Buffer = Buffer.from("HTTP/1.1 400 Bad Request\r\nConnection: close\r\nContent-Length: 0\r\n\r\n");

/** Decodes a chunked body. */
class ChunkReader {
  readonly #take: (bytes: Uint8Array) => void;
  /** Bytes left in the current chunk; -1 while reading its length, -2 while reading its trailing CRLF. */
  #left = -1;
  #length = 0;
  #digits = 0;
  #isExtension = false;

  constructor(take: (bytes: Uint8Array) => void) {
    this.#take = take;
  }

  /** @throws Error on a malformed chunk or the final chunk. */
  push(bytes: Uint8Array): void {
    let at = 0;
    while (at < bytes.length) {
      if (this.#left > 0) {
        const end = Math.min(bytes.length, at + this.#left);
        this.#take(at === 0 && end === bytes.length ? bytes : bytes.subarray(at, end));
        this.#left -= end - at;
        at = end;
        if (this.#left === 0) this.#left = -2;
        continue;
      }
      const byte = bytes[at++] as number;
      if (this.#left === -2) {
        if (byte === LF) this.#left = -1;
        else if (byte !== CR) throw new Error("a chunk is longer than it says");
      } else this.#lengthByte(byte);
    }
  }

  #lengthByte(byte: number): void {
    if (byte === LF) {
      if (this.#length === 0) throw new Error(this.#digits === 0 ? "a chunk without a length" : "the stream has ended");
      this.#left = this.#length;
      this.#length = 0;
      this.#digits = 0;
      this.#isExtension = false;
      return;
    }
    if (byte === CR || this.#isExtension) return;
    if (byte === SEMICOLON) {
      this.#isExtension = true;
      return;
    }
    const digit =
      byte >= 48 && byte <= 57
        ? byte - 48
        : byte >= 97 && byte <= 102
          ? byte - 87
          : byte >= 65 && byte <= 70
            ? byte - 55
            : -1;
    if (digit < 0 || (this.#digits += 1) >= LENGTH_DIGITS_MAX) throw new Error("invalid chunk length");
    this.#length = this.#length * 16 + digit;
  }
}

/** Writes chunks to a socket, each in one write. */
class ChunkSink implements LinkSink {
  readonly #socket: Socket;

  constructor(socket: Socket) {
    this.#socket = socket;
  }

  write(parts: readonly Uint8Array[], bytes: number): boolean {
    const length = bytes.toString(16);
    const isLarge = bytes > JOINED_BYTES_MAX;
    // TLS would join the parts itself, in new memory.
    if (isLarge && parts.length <= GATHERED_PARTS_MAX && !("encrypted" in this.#socket))
      return this.#gather(length, parts);
    const size = length.length + bytes + 4;
    const chunk = isLarge ? borrow(size) : Buffer.allocUnsafe(size);
    let at = 0;
    for (; at < length.length; at++) chunk[at] = length.charCodeAt(at);
    chunk[at++] = CR;
    chunk[at++] = LF;
    for (const part of parts) {
      chunk.set(part, at);
      at += part.length;
    }
    chunk[at++] = CR;
    chunk[at] = LF;
    if (!isLarge) return this.#socket.write(chunk);
    return this.#socket.write(chunk, (error) => {
      if (!error) giveBack(chunk);
    });
  }

  #gather(length: string, parts: readonly Uint8Array[]): boolean {
    const socket = this.#socket;
    socket.cork();
    socket.write(`${length}\r\n`, "latin1");
    for (const part of parts) socket.write(part);
    const hasRoom = socket.write("\r\n", "latin1");
    socket.uncork();
    return hasRoom;
  }

  close(): void {
    this.#socket.destroy();
  }
}

/** Feeds a socket's data to its link until either closes. @param rest bytes already read after the headers */
function connectLink(socket: Socket, link: PeerLink, rest: Uint8Array): void {
  const chunks = new ChunkReader((bytes) => link.chunk(bytes));
  const { remoteAddress = "" } = socket;
  const took = (bytes: Uint8Array): void => {
    heardFrom(remoteAddress);
    try {
      chunks.push(bytes);
    } catch (error) {
      link.close((error as Error).message);
    }
  };
  socket.setTimeout(0);
  socket.setNoDelay(true);
  socket.on("data", took);
  socket.on("drain", () => link.drained());
  socket.on("error", (error) => link.close(error.message));
  socket.on("end", () => link.close("the connection was ended"));
  socket.on("close", () => link.close("the connection was closed"));
  if (rest.length > 0) took(rest);
}

/** Opens streams with `connect`, in the background. Calls use single requests until the stream is open. */
export const peerSocketOpener =
  (connect: Dial): OpenPeerStream =>
  async (address, options) => {
    const { timeoutMs, measured } = options;
    return startStream(await connect(address, { timeoutMs, measured, isBackground: true }), address, options);
  };

const startStream = (socket: Socket, address: string, options: StreamOptions): Promise<OpenStream> =>
  new Promise((resolve, reject) => {
    let head: Buffer = Buffer.alloc(0);
    const fail = (why: string): void => {
      clearTimeout(timer);
      socket.destroy();
      reject(new OperationalError("unreachable", `${address}: ${why}`));
    };
    const timer = setTimeout(() => fail("timed out opening a stream"), options.timeoutMs);
    const startedMs = performance.now();
    const failed = (error: Error): void => fail(error.message);
    const closed = (): void => fail("the connection was closed");
    const headCame = (bytes: Buffer): void => {
      head = Buffer.concat([head, bytes]);
      const end = head.indexOf(END_OF_HEAD);
      if (end === -1 && head.length < HEAD_BYTES_MAX) return;
      const said = head.subarray(0, Math.max(0, end)).toString("latin1");
      if (!said.startsWith("HTTP/1.1 200 ") || !/\r\ntransfer-encoding: *chunked/i.test(said)) {
        fail("the reply is not a stream");
        return;
      }
      clearTimeout(timer);
      socket.off("data", headCame).off("error", failed).off("close", closed);
      options.measured(performance.now() - startedMs);
      const link = new PeerLink(new ChunkSink(socket), options, options.isOrdered);
      connectLink(socket, link, head.subarray(end + END_OF_HEAD.length));
      resolve({
        link,
        binding: channelBinding(socket, "caller", said),
        hold: (isHeld) => void (isHeld ? socket.ref() : socket.unref()),
      });
    };
    socket.on("data", headCame).on("error", failed).on("close", closed);
    socket.write(`${STREAM_START.toString("latin1")}Host: ${address}\r\n${STREAM_HEADERS}\r\n`);
    timer.unref();
  });

/**
 * Inspects a new connection's first bytes. Serves a stream here, and passes anything else to `others` unchanged.
 * @param open the sockets served here, to be closed with the listener
 */
export function takeStreams(
  handle: PeerHandle,
  socket: Socket,
  others: (socket: Socket) => void,
  open: Set<Socket>,
  security?: CallSecurity,
): void {
  let head: Buffer = Buffer.alloc(0);
  const closed = (): void => void open.delete(socket);
  const failed = (): void => void socket.destroy();
  open.add(socket);
  socket.setTimeout(HEAD_MS, failed);
  const came = (bytes: Buffer): void => {
    head = head.length === 0 ? bytes : Buffer.concat([head, bytes]);
    const known = Math.min(head.length, STREAM_START.length);
    const isStream = head.compare(STREAM_START, 0, known, 0, known) === 0;
    if (isStream && head.length < STREAM_START.length) return;
    const end = isStream ? head.indexOf(END_OF_HEAD) : -1;
    if (isStream && end === -1 && head.length < HEAD_BYTES_MAX) return;
    socket.off("data", came).off("error", failed).off("close", closed).off("timeout", failed);
    socket.setTimeout(0);
    if (!isStream) {
      open.delete(socket);
      // Put the bytes back so that the parser reads them first.
      socket.pause();
      socket.unshift(head);
      others(socket);
      socket.resume();
      return;
    }
    const isAllowed = security === undefined || security.refusal(socket, STREAM_PATH) === null;
    const said = head.subarray(0, Math.max(0, end)).toString("latin1");
    if (!isAllowed || !/\r\ntransfer-encoding: *chunked/i.test(said)) {
      // A peer that never closes its side would otherwise keep the connection and the listener open forever.
      socket.on("error", failed).on("close", closed).end(REFUSED);
      socket.destroySoon();
      return;
    }
    socket.on("close", closed);
    socket.write(`HTTP/1.1 200 OK\r\n${STREAM_HEADERS}\r\n`, "latin1");
    const serve = security === undefined ? handle : guarded(handle, socket, security, said);
    const caller = { from: socket.remoteAddress ?? "", budget: callBodies.budget };
    const link = serveStream(serve, caller, new ChunkSink(socket));
    connectLink(socket, link, head.subarray(end + END_OF_HEAD.length));
  };
  socket.on("data", came).on("error", failed).on("close", closed);
}
/** Idle timeout for a connection whose kind is not known yet. */
const HEAD_MS = 10_000;

/** Checks every call on a stream, since each has its own path and a reload can change the rules. */
function guarded(handle: PeerHandle, socket: Socket, security: CallSecurity, head: string): PeerHandle {
  const binding = channelBinding(socket, "listener", head);
  const connection = binding === null ? undefined : { binding };
  return (path, body, from) => {
    const why = security.refusal(socket, path);
    if (why === null) return handle(path, body, from, connection);
    security.refused(socket, why);
    // If the connection itself is now refused too, close it after this reply so that the caller reconnects.
    if (security.refusal(socket, STREAM_PATH) !== null) setTimeout(() => socket.destroy(), LAST_REPLIES_MS).unref();
    return Promise.resolve(encodeError(new OperationalError("unreachable", why, { subcode: "own-certificate" })));
  };
}
