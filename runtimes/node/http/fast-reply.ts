// Writes HTTP/1.1 replies for `fast-path.ts`. Many clients can share one reply, so its bytes are prepared once.
import { STATUS_CODES, validateHeaderValue } from "node:http";
import type { Socket } from "node:net";
import { AgedReply, formOf, type Reply } from "../../../src/http/reply.ts";
import { LACKS_LATIN1_SHORTCUT } from "../workarounds.ts";

/** A body up to this length is copied into one buffer with the headers. A longer body is written without a copy. */
const PREPARED_BYTES_MAX = 64 * 1024;
/** The compressed health of a few instances fits. */
const SHORT_BYTES_MAX = 1024;

/** The most recently written reply. Blocking queries that wake together get the same reply and share its buffer. */
const last: { head: Head | null; lastLines: string; bytes: Buffer | null } = { head: null, lastLines: "", bytes: null };

/** Writes a reply whose body is not a stream. @param sentBytes how much of its status line has gone ahead */
export function writeReply(socket: Socket, reply: Reply, lastLines: string, sentBytes: number): void {
  const head = wholeHeadOf(reply);
  const body = (reply.body as Whole) ?? "";
  if (sentBytes === 0 && head === last.head && lastLines === last.lastLines && body.length <= PREPARED_BYTES_MAX) {
    last.bytes ??= Buffer.concat([Buffer.from(head.text + lastLines, "latin1"), Buffer.from(body)]);
    socket.write(last.bytes);
    return;
  }
  last.head = head;
  last.lastLines = lastLines;
  last.bytes = null;
  const lines = head.text.slice(sentBytes) + lastLines;
  if (body.length === 0) socket.write(lines, "latin1");
  else if (typeof body === "string" && head.isAscii) socket.write(lines + body, head.encoding);
  else if (head.shortBody !== null) socket.write(lines + head.shortBody, "latin1");
  else {
    socket.cork();
    socket.write(lines, "latin1");
    socket.write(body);
    socket.uncork();
  }
}

/** The final header lines of every reply, cached for one second. */
export class LastLines {
  #second = 0;
  #keeping = "";
  #closing = "";

  /** @param isLast the connection is closed after this reply. */
  text(isLast: boolean): string {
    const nowMs = Date.now();
    const second = Math.floor(nowMs / 1000);
    if (second !== this.#second) {
      this.#second = second;
      const date = `Date: ${new Date(nowMs).toUTCString()}\r\n`;
      this.#keeping = `${date}Connection: keep-alive\r\n\r\n`;
      this.#closing = `${date}Connection: close\r\n\r\n`;
    }
    return isLast ? this.#closing : this.#keeping;
  }
}

/** A body that is not a stream. */
type Whole = string | Uint8Array | null;

/** The status line and headers, without `LastLines`. */
interface Head {
  readonly text: string;
  readonly isAscii: boolean;
  /** For a body that is a string. Node copies ASCII as Latin-1, but would measure and convert it as UTF-8. */
  readonly encoding: "latin1" | "utf8";
  /** A short body of bytes, with a character for each. One write of a text costs less than two corked ones. */
  readonly shortBody: string | null;
}

const wholeHeadOf = (reply: Reply): Head => (reply instanceof AgedReply ? agedHeadOf(reply) : formOf(reply, newHeadOf));

/** Reuses the original reply's head, replacing the one value that differs. */
function agedHeadOf({ origin, at, headers }: AgedReply): Head {
  const head = wholeHeadOf(origin);
  const { text } = head;
  const line = `\r\n${headers[at - 1]}: `;
  const from = text.indexOf(line) + line.length;
  return { ...head, text: text.slice(0, from) + headers[at] + text.slice(text.indexOf("\r\n", from)) };
}

function newHeadOf(reply: Reply): Head {
  const body = reply.body as Whole;
  const length = body === null ? 0 : typeof body === "string" ? Buffer.byteLength(body) : body.length;
  const encoding = length === body?.length && !LACKS_LATIN1_SHORTCUT ? "latin1" : "utf8";
  const isShort = body instanceof Uint8Array && length <= SHORT_BYTES_MAX;
  const shortBody = isShort ? Buffer.from(body.buffer, body.byteOffset, length).toString("latin1") : null;
  const read = headOfRead(reply);
  const text = `${read ?? headOf(reply)}Content-Length: ${length}\r\n`;
  return { text, isAscii: read !== null || Buffer.byteLength(text) === text.length, encoding, shortBody };
}

const INDEX = "X-Consul-Index";
const DIGITS = /^\d+$/;
/** The latest read, and its head before and after the value of its index, which is at `at` in its headers. */
let latest = { status: 0, headers: [] as readonly string[], at: 0, before: "", after: "" };

/** Like `headOf`, for the heads of reads, which mostly differ only in their index. Null unless it is one, in ASCII. */
function headOfRead(reply: Reply): string | null {
  const { status, headers } = reply;
  let isAlike = status === latest.status && headers.length === latest.headers.length;
  for (let at = 0; isAlike && at < headers.length; at++)
    isAlike = at === latest.at || headers[at] === latest.headers[at];
  if (!isAlike) {
    const at = headers.indexOf(INDEX) + 1;
    if (at % 2 === 0) return null;
    const text = headOf(reply);
    if (Buffer.byteLength(text) !== text.length) return null;
    const line = `\r\n${INDEX}: `;
    const from = text.indexOf(line) + line.length;
    latest = { status, headers, at, before: text.slice(0, from), after: text.slice(text.indexOf("\r\n", from)) };
  }
  const index = headers[latest.at] as string;
  return DIGITS.test(index) ? latest.before + index + latest.after : null;
}

/** The status line and the reply's own headers. */
export function headOf({ status, headers }: Reply): string {
  let text = `HTTP/1.1 ${status} ${STATUS_CODES[status] ?? "unknown"}\r\n`;
  for (let at = 0; at < headers.length; at += 2) {
    const name = headers[at] as string;
    const value = headers[at + 1] as string;
    validateHeaderValue(name, value);
    text += `${name}: ${value}\r\n`;
  }
  return text;
}
