// Parses the HTTP/1 reply to a call (RFC 9112). An agent always sends a Content-Length. A proxy in front of it may
// instead send chunks, or end the body by closing the connection, and may send interim replies first.
import { CERTIFICATE_REQUIRED } from "../../../src/rpc/seal/tls-policy.ts";

/** For a head, and for each line between chunks. */
const TEXT_BYTES_MAX = 16 * 1024;
const START = "HTTP/1.";
const NOTHING = Buffer.alloc(0);

/**
 * `done` means that `status` and `body` are there. `bad` means that the bytes are not a reply, or that it is too large.
 */
export type Parsed = "more" | "done" | "bad";

/** One reply. Only the bodies of statuses 200 and `CERTIFICATE_REQUIRED` are read: any other is done after its head. */
export class ReplyParser {
  hasBegun = false;
  status = 0;
  /** How long the connection may wait for another call after this reply; 0 if it must be closed. */
  idleMs = 0;
  readonly #bytesMax: number;
  /** What comes next, after `#leftBytes` of the body. */
  #next: "head" | "chunk-size" | "chunk-end" | "trailer" | "nothing" = "head";
  /** Infinite for a body that ends with the connection. */
  #leftBytes = 0;
  /** The start of a head or a line whose end has not arrived. */
  #unread: Buffer = NOTHING;
  readonly #parts: Uint8Array[] = [];
  #bodyBytes = 0;

  /** @param bytesMax the limit on the body */
  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  get body(): Uint8Array {
    return this.#parts.length === 1 ? (this.#parts[0] as Uint8Array) : Buffer.concat(this.#parts);
  }

  /** True if the body has no stated length, so that a clean end of the connection completes it. */
  get endsWithConnection(): boolean {
    return this.#leftBytes === Infinity;
  }

  /** Takes the next bytes of the connection. */
  push(chunk: Buffer): Parsed {
    this.hasBegun = true;
    let rest = this.#unread.length === 0 ? chunk : Buffer.concat([this.#unread, chunk]);
    this.#unread = NOTHING;
    for (;;) {
      rest = this.#takeBody(rest);
      if (this.#bodyBytes > this.#bytesMax) return "bad";
      if (this.#leftBytes > 0) return "more";
      if (this.#next === "nothing") return rest.length === 0 ? "done" : "bad";
      const isHead = this.#next === "head";
      if (isHead && !START.startsWith(rest.toString("latin1", 0, START.length))) return "bad";
      const ending = isHead ? "\r\n\r\n" : "\r\n";
      const end = rest.indexOf(ending);
      if (end < 0) {
        this.#unread = rest;
        return rest.length > TEXT_BYTES_MAX ? "bad" : "more";
      }
      const text = rest.toString("latin1", 0, end);
      const parsed = isHead ? this.#head(text) : this.#line(text);
      if (parsed !== "more") return parsed;
      rest = rest.subarray(end + ending.length);
    }
  }

  /** Keeps the bytes that belong to the body, and returns the others. */
  #takeBody(bytes: Buffer): Buffer {
    const length = Math.min(bytes.length, this.#leftBytes);
    if (length === 0) return bytes;
    this.#parts.push(bytes.subarray(0, length));
    this.#bodyBytes += length;
    this.#leftBytes -= length;
    return bytes.subarray(length);
  }

  #head(head: string): Parsed {
    const [, minor, status] = /^HTTP\/1\.([01]) (\d{3})/.exec(head) ?? [];
    if (status === undefined) return "bad";
    if (status.startsWith("1") && status !== "101") return "more";
    this.status = Number(status);
    if (this.status !== 200 && this.status !== CERTIFICATE_REQUIRED) return "done";
    const closes = minor === "0" || /^connection:.*\bclose\b/im.test(head);
    // A second less than the peer allows, so that it does not close the connection just as the next call goes out.
    const allowedS = Number(/^keep-alive:.*\btimeout=(\d+)/im.exec(head)?.[1] ?? Infinity);
    this.idleMs = closes ? 0 : Math.max(0, allowedS - 1) * 1000;
    if (/^transfer-encoding:[ \t]*chunked[ \t]*$/im.test(head)) {
      this.#next = "chunk-size";
      return "more";
    }
    const stated = /^content-length:[ \t]*(\d+)[ \t]*$/im.exec(head)?.[1];
    if (stated === undefined ? !closes : Number(stated) > this.#bytesMax) return "bad";
    this.#leftBytes = Number(stated ?? Infinity);
    this.#next = "nothing";
    return "more";
  }

  /** Reads a line of a chunked body. Each chunk is a line with its size, its bytes, and an empty line. */
  #line(line: string): Parsed {
    if (this.#next === "trailer") {
      if (line === "") this.#next = "nothing";
      return "more";
    }
    if (this.#next === "chunk-end") {
      this.#next = "chunk-size";
      return line === "" ? "more" : "bad";
    }
    if (!/^[\da-f]{1,16}[ \t]*(?:;|$)/i.test(line)) return "bad";
    this.#leftBytes = Number.parseInt(line, 16);
    this.#next = this.#leftBytes === 0 ? "trailer" : "chunk-end";
    return this.#bodyBytes + this.#leftBytes > this.#bytesMax ? "bad" : "more";
  }
}
