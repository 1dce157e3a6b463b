// Percent-encodes non-ASCII bytes in request lines before `node:http` sees them. curl and nginx send keys and filters
// as typed; Go's server accepts that, but `node:http` returns 400. The same goes for a head whose lines end with a bare
// LF, as from `printf | nc`, so those get their CR. This parses just enough to find where each request starts (RFC
// 9112, sections 6 and 7), and leaves the rest to `node:http`.
import type { Socket } from "node:net";
import { parseFromStream } from "./server.ts";

// oxlint-disable-next-line no-control-regex -- all but ASCII
const ABOVE_ASCII = /[^\u0000-\u007f]/g;
const LINE_FEED = 10;
const CARRIAGE_RETURN = 13;
const BARE_LINE_FEED = /(?<!\r)\n/;
const END_OF_HEAD = Buffer.from("\r\n\r\n");
const PLAIN_LINE = /^[!-~][ -~]*(?:\r\n|$)/;
/** Matches headers that determine the body's length, and folded header lines. */
const BODY_HEADERS = /\n(?:content-length:|transfer-encoding:|[\t ])/i;
const PLAIN_LENGTH = /^\ncontent-length: ?(\d{1,15})(?:\r|$)/i;
/** Only this much of a line is inspected. Framing headers and chunk sizes are shorter. */
const LINE_CHARS_MAX = 256;

/** Percent-encodes the non-ASCII bytes of a Latin-1 string (one character per byte). */
export const percentEncoded = (bytes: string): string =>
  bytes.replace(ABOVE_ASCII, (byte) => `%${byte.charCodeAt(0).toString(16)}`);

/**
 * Inserts the encoder in front of `node:http`, which must already have taken over the socket.
 * @param admits hears how many bytes of each read are headers. If it returns false, they are dropped.
 */
export function encodeTargets(socket: Socket, admits?: (headerBytes: number) => boolean): void {
  const [read] = socket.listeners("data") as ((bytes: Buffer) => void)[];
  if (read === undefined) return;
  // The parser bypasses the stream until another listener is added, or on Deno until this call.
  parseFromStream(socket);
  const targets = new TargetEncoder();
  socket.off("data", read);
  socket.on("data", (bytes: Buffer) => {
    const encoded = targets.encode(bytes);
    if (admits?.(encoded.length - targets.bodyBytesSeen) !== false) read.call(socket, encoded);
  });
}

/** The kind of line expected next. "rest" means unknown, and all further bytes pass through unchanged. */
type Part = "request" | "header" | "chunk" | "trailer" | "rest";

/** Encodes the bytes of one connection, starting at a request boundary. */
export class TargetEncoder {
  /** How many bytes of the last call belong to a body, with the sizes of its chunks. */
  bodyBytesSeen = 0;
  #part: Part = "request";
  #line = "";
  /** Body bytes to skip before the next line. */
  #skip = 0;
  #bodyBytes = 0;
  #isChunked = false;
  /** The last byte of the previous call. */
  #lastByte: number | undefined;

  /** Encodes the next bytes. Returns the same buffer if nothing needs encoding. */
  encode(bytes: Buffer): Buffer {
    const pieces: Buffer[] = [];
    let copied = 0;
    let at = 0;
    this.bodyBytesSeen = 0;
    while (at < bytes.length && this.#part !== "rest") {
      if (this.#skip > 0) {
        const skipped = Math.min(this.#skip, bytes.length - at);
        this.#skip -= skipped;
        this.bodyBytesSeen += skipped;
        at += skipped;
        continue;
      }
      const headEnd = this.#part === "request" && this.#line === "" ? this.#wholeHead(bytes, at) : 0;
      if (headEnd > 0) {
        at = headEnd;
        continue;
      }
      const feed = bytes.indexOf(LINE_FEED, at);
      const end = feed === -1 ? bytes.length : feed + 1;
      const isBare = feed !== -1 && (bytes[feed - 1] ?? this.#lastByte) !== CARRIAGE_RETURN;
      if (this.#part === "request" || (this.#part === "header" && isBare)) {
        const line = bytes.toString("latin1", at, end);
        const ended = isBare ? `${line.slice(0, -1)}\r\n` : line;
        const encoded = this.#part === "request" ? percentEncoded(ended) : ended;
        if (encoded !== line) {
          pieces.push(bytes.subarray(copied, at), Buffer.from(encoded, "latin1"));
          copied = end;
        }
      }
      if (this.#line.length < LINE_CHARS_MAX)
        this.#line += bytes.toString("latin1", at, Math.min(end, at + LINE_CHARS_MAX - this.#line.length));
      if (this.#part === "chunk") this.bodyBytesSeen += end - at;
      at = end;
      if (feed === -1) break;
      this.#part = this.#after(this.#line.trimEnd());
      this.#line = "";
    }
    this.#lastByte = bytes.at(-1) ?? this.#lastByte;
    return pieces.length === 0 ? bytes : Buffer.concat([...pieces, bytes.subarray(copied)]);
  }

  /** Fast path: returns the end of a complete, ordinary head that starts at `at`, or 0 to parse line by line. */
  #wholeHead(bytes: Buffer, at: number): number {
    const end = bytes.indexOf(END_OF_HEAD, at);
    if (end === -1) return 0;
    const head = bytes.toString("latin1", at, end);
    if (!PLAIN_LINE.test(head) || BARE_LINE_FEED.test(head)) return 0;
    const found = head.search(BODY_HEADERS);
    if (found !== -1) {
      const length = PLAIN_LENGTH.exec(head.slice(found));
      if (length === null || head.slice(found + 1).search(BODY_HEADERS) !== -1) return 0;
      this.#skip = Number(length[1]);
    }
    return end + END_OF_HEAD.length;
  }

  /** Returns the kind of line expected after this one. */
  #after(line: string): Part {
    switch (this.#part) {
      case "request":
        // There may be empty lines before a request.
        return line === "" ? "request" : "header";
      case "header":
        return this.#afterHeader(line);
      case "chunk": {
        const size = /^[\da-f]{1,12}(?![\da-f])/i.exec(line);
        if (size === null) return "rest";
        const bytes = Number.parseInt(size[0], 16);
        // The chunk is followed by CRLF.
        if (bytes > 0) this.#skip = bytes + 2;
        return bytes > 0 ? "chunk" : "trailer";
      }
      case "trailer":
        return line === "" ? "request" : "trailer";
      default:
        return "rest";
    }
  }

  #afterHeader(line: string): Part {
    if (line === "") {
      const isChunked = this.#isChunked;
      this.#skip = isChunked ? 0 : this.#bodyBytes;
      this.#isChunked = false;
      this.#bodyBytes = 0;
      return isChunked ? "chunk" : "request";
    }
    // A folded header line.
    if (line.startsWith(" ") || line.startsWith("\t")) return "rest";
    if (/^transfer-encoding:/i.test(line)) this.#isChunked = true;
    else if (/^content-length:/i.test(line)) {
      const length = /^[^:]*:[\t ]*(\d{1,15})$/.exec(line);
      if (length === null) return "rest";
      this.#bodyBytes = Number(length[1]);
    }
    return "header";
  }
}
