// Reads one HTTP/1 reply (RFC 9112). It takes what Go's client takes, and what the runtimes' lenient parser does.
// Leniency is safe here, because the connection carries no second reply.
import type { Readable } from "node:stream";
import { quote } from "../../../src/util/quote.ts";
import { chunksOf } from "./socket-chunks.ts";

/** Go's limit for all heads of a reply. Only the lines that matter are kept, so this costs time and no memory. */
const HEAD_BYTES_MAX = 10 << 20;
/** What is kept of one line, and of one header with its repetitions. */
const LINE_BYTES_MAX = 1 << 20;
const SHORT_BYTES_MAX = 1024;
/** The least that a line counts for, which limits the time that a flood of short ones takes. */
const LINE_COST = 32;
const LF = 10;
const CR = 13;
const KEPT = /^(?:location|retry-after|content-length|content-encoding|transfer-encoding)$/;
const STATUS_LINE = /^(?:HTTP|RTSP|ICE)\/(\d\.\d) +(\d{3})(?:[ \r](.*))?$/s;
const NAME = /^([\w!#$%&'*+.^`|~ -]*):/;

/** A reply's status and the headers that a check needs, in Latin-1. */
export interface ReplyHead {
  version: string;
  status: number;
  reason: string;
  /** The values by name, in lower case. */
  headers: Map<string, string[]>;
}

/** Reads from a connection only as fast as it is asked to. */
export class ReplyReader {
  readonly #read: () => Promise<Buffer | null>;
  #rest: Buffer = Buffer.alloc(0);
  /** How many more bytes may be read as lines. */
  #allowance = HEAD_BYTES_MAX;

  constructor(connection: Readable) {
    this.#read = chunksOf(connection);
  }

  /** Reads up to the body, past any interim replies. @throws Error if that is not HTTP, or is cut short. */
  async head(): Promise<ReplyHead> {
    for (;;) {
      const line = (await this.#line()).replace(/^\r+/, "");
      if (line === "") continue;
      const [, version, code, reason = ""] = STATUS_LINE.exec(line) ?? [];
      if (version === undefined) throw malformed("response", line);
      const status = Number(code);
      const headers = await this.#headers();
      if (status >= 100 && status < 200 && status !== 101) continue;
      checkLengths(headers.get("content-length") ?? []);
      return { version, status, reason: reason.slice(0, SHORT_BYTES_MAX), headers };
    }
  }

  /** The body without its transfer coding. @throws Error if it is cut short. */
  async *body({ version, headers }: ReplyHead): AsyncGenerator<Buffer> {
    const coding = headers.get("transfer-encoding")?.at(-1);
    if (coding === undefined) return yield* this.#bytes(Number(headers.get("content-length")?.[0] ?? Infinity));
    if (version === "1.0" || !/chunked$/i.test(coding)) return yield* this.#bytes(Infinity);
    for (;;) {
      this.#allowance = LINE_BYTES_MAX;
      const line = (await this.#line()) || (await this.#line());
      const size = /^([\da-f]+)[ \t]*(?:;|$)/i.exec(line)?.[1];
      if (size === undefined) throw malformed("chunk", line);
      if (/^0+$/.test(size)) return;
      yield* this.#bytes(Number.parseInt(size, 16));
    }
  }

  async #headers(): Promise<ReplyHead["headers"]> {
    const headers = new Map<string, string[]>();
    /** The values of the previous line's header, if it is kept. */
    let values: string[] | undefined;
    while (!(await this.#skip(CR))) {
      const line = await this.#line();
      if (line === "") return headers;
      if (line.startsWith(" ") || line.startsWith("\t")) {
        const last = values?.at(-1);
        // Joining on and on would take quadratic time.
        if (last !== undefined && last.length < SHORT_BYTES_MAX) values?.splice(-1, 1, `${last} ${line.trim()}`.trim());
        continue;
      }
      const name = NAME.exec(line)?.[1]?.toLowerCase();
      if (name === undefined) throw malformed("header", line);
      values = undefined;
      if (!KEPT.test(name)) continue;
      const value = line.slice(name.length + 1).replace(/^[ \t\r]+/, "");
      // Two different values are enough to show a conflict.
      const known = headers.get(name) ?? [];
      if (known.length === 2 && known[0] === known[1]) known.pop();
      if (known.length < 2) headers.set(name, (values = [...known, withoutFinalBlanks(value)]));
    }
    await this.#skip(LF);
    return headers;
  }

  /** Drops the next byte if it is this one. */
  async #skip(byte: number): Promise<boolean> {
    if (this.#rest.length === 0) await this.#fill();
    const isNext = this.#rest[0] === byte;
    if (isNext) this.#take(1);
    return isNext;
  }

  /** The next line without its end. A very long one loses its tail. */
  async #line(): Promise<string> {
    for (let line = ""; ;) {
      if (this.#rest.length === 0 && !(await this.#fill())) throw cutShort();
      const end = this.#rest.indexOf(LF);
      const piece = this.#take(end < 0 ? Infinity : end + 1);
      this.#allowance -= end < 0 ? piece.length : Math.max(piece.length, LINE_COST);
      if (this.#allowance < 0) throw new Error("the reply's headers are too long");
      line += piece.toString("latin1", 0, LINE_BYTES_MAX - line.length);
      if (end >= 0) return line.replace(/\r?\n$/, "");
    }
  }

  /** @param count Infinity reads to the end of the connection. */
  async *#bytes(count: number): AsyncGenerator<Buffer> {
    for (let left = count; left > 0;) {
      if (this.#rest.length === 0 && !(await this.#fill())) {
        if (count === Infinity) return;
        throw cutShort();
      }
      const piece = this.#take(left);
      left -= piece.length;
      yield piece;
    }
  }

  #take(count: number): Buffer {
    const piece = this.#rest.subarray(0, Math.min(count, this.#rest.length));
    this.#rest = this.#rest.subarray(piece.length);
    return piece;
  }

  async #fill(): Promise<boolean> {
    const chunk = await this.#read();
    if (chunk !== null) this.#rest = chunk;
    return chunk !== null;
  }
}

/** `trimEnd` would also take 0xa0, which is the last byte of "à" in UTF-8. */
function withoutFinalBlanks(value: string): string {
  let end = value.length;
  while (end > 0 && " \t\r".includes(value.charAt(end - 1))) end--;
  return value.slice(0, end);
}

function checkLengths(lengths: readonly string[]): void {
  if (lengths.some((each) => each !== lengths[0] || !/^\d+$/.test(each)))
    throw malformed("Content-Length", lengths.join(", "));
}

const malformed = (what: string, text: string): Error =>
  new Error(`malformed HTTP ${what} ${quote(text.slice(0, 100))}`);

const cutShort = (): Error => new Error("the connection was closed before the end of the reply");
