// Raw HTTP/1.1, for tests that send malformed requests or check the exact bytes of a reply.
import { connect, type Socket } from "node:net";
import { inTime } from "./time-bounds.ts";
import { BEFORE_IDLE_MS } from "./eventually.ts";

/** One answer on a connection. */
export interface RawAnswer {
  readonly status: number;
  /** In the order in which they were sent. */
  readonly headerLines: readonly string[];
  /** The value of a header, by its name in any case; null when absent. */
  header(name: string): string | null;
  readonly body: Buffer;
}

/** A connection that writes raw bytes and parses the replies. */
export class RawConnection {
  readonly socket: Socket;
  readonly #answers: RawAnswer[] = [];
  #unread = Buffer.alloc(0);
  #wake: () => void = () => {};
  #closed = false;

  /** @param port on 127.0.0.1 */
  constructor(port: number) {
    this.socket = connect({ host: "127.0.0.1", port });
    this.socket.setNoDelay(true);
    this.socket.on("data", (chunk: Buffer) => {
      this.#unread = Buffer.concat([this.#unread, chunk]);
      this.#parse();
      this.#wake();
    });
    this.socket.on("close", () => {
      this.#closed = true;
      this.#wake();
    });
    // Treat a reset like any other close, which `closed` reports.
    this.socket.on("error", () => {});
  }

  get closed(): boolean {
    return this.#closed;
  }

  /** True while the connection is open and has no unread reply. */
  get pending(): boolean {
    return !this.#closed && this.#answers.length === 0;
  }

  /** Text is written as Latin-1: a character is a byte. */
  write(bytes: string | Uint8Array): void {
    if (this.socket.writable) this.socket.write(typeof bytes === "string" ? Buffer.from(bytes, "latin1") : bytes);
  }

  /** Returns the next complete reply, or null if the connection closes or `withinMs` passes first. */
  async next(withinMs?: number): Promise<RawAnswer | null> {
    await this.#until(() => this.#answers.length > 0, withinMs);
    return this.#answers.shift() ?? null;
  }

  /** Returns the header lines of the next reply without waiting for its body, which may never end. */
  async headerLines(withinMs?: number): Promise<readonly string[]> {
    const end = (): number => this.#unread.indexOf("\r\n\r\n");
    await this.#until(() => this.#answers.length > 0 || end() >= 0, withinMs);
    return this.#answers[0]?.headerLines ?? this.#unread.toString("latin1", 0, end()).split("\r\n").slice(1);
  }

  /** True once the other side has closed; false when it has not within `withinMs`. */
  ended(withinMs?: number): Promise<boolean> {
    return this.#until(() => this.#closed, withinMs);
  }

  close(): void {
    this.socket.destroy();
  }

  async #until(holds: () => boolean, withinMs?: number): Promise<boolean> {
    if (withinMs === undefined) return inTime(10_000, "the agent reacts", this.#until(holds, BEFORE_IDLE_MS));
    const deadline = performance.now() + withinMs;
    while (!holds() && !this.#closed) {
      const left = deadline - performance.now();
      if (left <= 0) break;
      await new Promise<void>((resolve) => {
        // oxlint-disable-next-line tests/no-private-poll -- The socket ends this wait.
        const timer = setTimeout(resolve, left);
        this.#wake = () => {
          clearTimeout(timer);
          resolve();
        };
      });
    }
    return holds();
  }

  #parse(): void {
    for (;;) {
      const end = this.#unread.indexOf("\r\n\r\n");
      if (end < 0) return;
      const [first, ...headerLines] = this.#unread.subarray(0, end).toString("latin1").split("\r\n") as [
        string,
        ...string[],
      ];
      const header = (name: string): string | null => {
        const line = headerLines.find((text) => text.toLowerCase().startsWith(`${name.toLowerCase()}:`));
        return line === undefined ? null : line.slice(name.length + 1).trim();
      };
      const found = bodyAt(this.#unread, end + 4, header);
      if (found === null) return;
      this.#unread = this.#unread.subarray(found.end);
      this.#answers.push({ status: Number(first.split(" ")[1]), headerLines, header, body: found.body });
    }
  }
}

function bodyAt(
  bytes: Buffer,
  from: number,
  header: (name: string) => string | null,
): { body: Buffer; end: number } | null {
  if (header("transfer-encoding")?.toLowerCase() !== "chunked") {
    const end = from + Number(header("content-length") ?? 0);
    return bytes.length < end ? null : { body: bytes.subarray(from, end), end };
  }
  const parts: Buffer[] = [];
  for (let at = from; ;) {
    const line = bytes.indexOf("\r\n", at);
    if (line < 0) return null;
    const length = Number.parseInt(bytes.subarray(at, line).toString("latin1"), 16);
    const end = line + 2 + length;
    if (bytes.length < end + 2) return null;
    if (length === 0) return { body: Buffer.concat(parts), end: end + 2 };
    parts.push(bytes.subarray(line + 2, end));
    at = end + 2;
  }
}

/** Writes `bytes` on a new connection and returns the first reply, or null if there is none. */
export async function exchange(port: number, bytes: string | Uint8Array, withinMs?: number): Promise<RawAnswer | null> {
  const connection = new RawConnection(port);
  connection.write(bytes);
  const answer = await connection.next(withinMs);
  connection.close();
  return answer;
}

/** Builds a plain request. The target is not escaped. */
export function requestBytes(method: string, target: string, body = "", headers: readonly string[] = []): string {
  const lines = [`${method} ${target} HTTP/1.1`, "Host: 127.0.0.1", ...headers];
  if (body !== "" || method === "PUT" || method === "POST")
    lines.push(`Content-Length: ${Buffer.byteLength(body, "latin1")}`);
  return `${lines.join("\r\n")}\r\n\r\n${body}`;
}
