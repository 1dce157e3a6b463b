// A GET made on behalf of a socket: once when it opens, and again after each wake-up of the object.
import type { HttpRequest } from "../../../src/http/request.ts";
import { onAbort } from "../../../src/rpc/request.ts";
import { givenToken } from "../acl-mismatch.ts";

const EMPTY = new Uint8Array(0);

/** The client of a socket. */
export interface SocketClient {
  /** Its address. */
  readonly from: string;
  /** Its ACL token, or "". */
  readonly token: string;
}

/** A socket's request. Aborting `over` cancels it. */
export class SocketRequest implements HttpRequest {
  readonly method: string = "GET";
  readonly target: string;
  readonly remoteAddress: string;
  readonly #token: string;
  readonly #over: AbortSignal;
  readonly #headers: Headers | null;

  /** @param headers those of the upgrade request, if still available */
  constructor(target: string, { from, token }: SocketClient, over: AbortSignal, headers: Headers | null = null) {
    this.target = target;
    this.remoteAddress = from;
    this.#token = token;
    this.#over = over;
    this.#headers = headers;
  }

  header(name: string): string | null {
    if (name === "x-consul-token") return this.#token || null;
    return name === "accept-encoding" ? null : (this.#headers?.get(name) ?? null);
  }

  body(): Promise<Uint8Array> {
    return Promise.resolve(EMPTY);
  }

  onGone(gone: () => void): () => void {
    return onAbort(this.#over)(gone);
  }
}

/** The client's address. Falls back to loopback under `wrangler dev`. */
export const addressOf = (request: Request): string => request.headers.get("cf-connecting-ip") ?? "127.0.0.1";

/** The client that is opening a socket. */
export const clientOf = (request: Request): SocketClient => ({ from: addressOf(request), token: givenToken(request) });
