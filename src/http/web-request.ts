// Adapts a web `Request` to `HttpRequest`. Used by Workers, browsers and any caller of `agent.fetch`.
import { onAbort } from "../rpc/request.ts";
import { OperationalError } from "../types/error.ts";
import { concat } from "../util/bytes.ts";
import { gathered } from "../util/chunks.ts";
import type { HttpRequest } from "./request.ts";

export class WebRequest implements HttpRequest {
  readonly method: string;
  readonly target: string;
  readonly #request: Request;
  readonly #address: () => string;
  #remoteAddress: string | undefined;

  /**
   * @param address returns the client's address. It is called only when needed, and once.
   * @param prefix the start of the URL's path, which is not part of the target
   */
  constructor(request: Request, address: () => string = () => "", prefix: string = "") {
    this.#request = request;
    this.method = request.method;
    this.#address = address;
    this.target = targetOf(request.url).slice(prefix.length);
  }

  get remoteAddress(): string {
    return (this.#remoteAddress ??= this.#address());
  }

  header(name: string): string | null {
    return this.#request.headers.get(name);
  }

  async body(limitBytes: number): Promise<Uint8Array> {
    // The runtime enforces the declared length, and reading a whole body is much faster than streaming it. On Bun,
    // even a look at `request.body` builds the stream.
    if (!(this.#declaredBytes(limitBytes) >= 0)) return gathered(this.chunks(limitBytes));
    let bytes: Uint8Array;
    try {
      bytes = new Uint8Array(await this.#request.arrayBuffer());
    } catch (error) {
      throw endedEarly(error);
    }
    // An app's middleware may have replaced the body, and kept the header.
    if (bytes.length > limitBytes) throw tooLarge(bytes.length, limitBytes);
    return bytes;
  }

  async *chunks(limitBytes: number): AsyncGenerator<Uint8Array> {
    this.#declaredBytes(limitBytes);
    let total = 0;
    try {
      for await (const chunk of this.#request.body ?? []) {
        if ((total += chunk.length) > limitBytes) throw tooLarge(total, limitBytes);
        yield chunk;
      }
    } catch (error) {
      throw error instanceof OperationalError ? error : endedEarly(error);
    }
  }

  /** NaN without a Content-Length. */
  #declaredBytes(limitBytes: number): number {
    const declared = Number(this.#request.headers.get("content-length") ?? Number.NaN);
    if (declared > limitBytes) throw tooLarge(declared, limitBytes);
    return declared;
  }

  onHangUp(listener: () => void): () => void {
    return this.onGone(listener);
  }

  onGone(gone: () => void): () => void {
    return onAbort(this.#request.signal)(gone);
  }
}

/** Each runtime throws a different error for a disconnected client or malformed chunks. */
const endedEarly = (cause: unknown): OperationalError =>
  new OperationalError("invalid-request", `The request ended early: ${(cause as Error).message}`, { cause });

/** Path and query of a URL. */
function targetOf(url: string): string {
  const slash = url.indexOf("/", url.indexOf("//") + 2);
  const hash = url.indexOf("#");
  return slash < 0 ? "/" : url.slice(slash, hash < 0 ? undefined : hash);
}

/** The error for an oversized body. A route may substitute its own message. */
export const tooLarge = (bytes: number, limitBytes: number): OperationalError =>
  new OperationalError("payload-too-large", `Request body(${bytes} bytes) too large, max size: ${limitBytes} bytes.`);

/** Concatenates the chunks. A single one is not copied. */
export function joined(chunks: readonly Uint8Array[]): Uint8Array {
  return chunks.length === 1 ? (chunks[0] as Uint8Array) : concat(chunks);
}
