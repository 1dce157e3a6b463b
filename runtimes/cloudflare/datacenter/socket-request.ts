// A GET made on behalf of a socket: once when it opens, and again after each wake-up of the object.
import type { HttpRequest } from "../../../src/http/request.ts";

const EMPTY = new Uint8Array(0);

/** A socket's request. Aborting `over` cancels it. */
export class SocketRequest implements HttpRequest {
  readonly method: string = "GET";
  readonly target: string;
  readonly remoteAddress: string;
  readonly #over: AbortSignal;
  readonly #headers: Headers | null;

  /** @param headers those of the upgrade request, if still available */
  constructor(target: string, remoteAddress: string, over: AbortSignal, headers: Headers | null = null) {
    this.target = target;
    this.remoteAddress = remoteAddress;
    this.#over = over;
    this.#headers = headers;
  }

  header(name: string): string | null {
    return name === "accept-encoding" ? null : (this.#headers?.get(name) ?? null);
  }

  body(): Promise<Uint8Array> {
    return Promise.resolve(EMPTY);
  }

  onGone(gone: () => void): () => void {
    this.#over.addEventListener("abort", gone, { once: true });
    return () => this.#over.removeEventListener("abort", gone);
  }
}

/** The client's address. Falls back to loopback under `wrangler dev`. */
export const addressOf = (request: Request): string => request.headers.get("cf-connecting-ip") ?? "127.0.0.1";
