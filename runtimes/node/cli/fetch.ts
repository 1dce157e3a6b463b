// The CLI's `fetch`, built on `node:http` and `node:https`. It supports Unix sockets, custom certificates and any port,
// and has no timeouts.
//
// On Node, the first use of `Headers` or `Response` loads undici, which takes twice as long as Node's own start. So
// does `import "node:http"`. A command's client therefore gets light stand-ins for both.
import type { Agent, ClientRequest, IncomingMessage, RequestOptions } from "node:http";
import { Readable } from "node:stream";
import type { Fetch, TransportOptions } from "../../../src/cli/io.ts";
import { UNREF } from "../../../src/client/unref-key.ts";

/** The same limit as in the built-in `fetch`. */
const REDIRECTS_MAX = 20;
const REDIRECTS = new Set([301, 302, 307, 308]);
/** As in the default pool. */
const IDLE_MS = 5000;

type Open = (url: URL, options: RequestOptions, answered: (message: IncomingMessage) => void) => ClientRequest;

/**
 * Returns a `fetch` that uses these options. Same-origin redirects are followed with the original method and body.
 * Cross-origin redirects are returned to the caller, because the request may contain a token.
 */
export function cliFetch(options: TransportOptions, secure?: Promise<Open>): Fetch {
  async function follow(address: string, init: RequestInit, headers: Headers | LightHeaders): Promise<LightResponse> {
    let url = new URL(address);
    const open = await (url.protocol === "https:" ? (secure ??= openSecure(options)) : openPlain());
    const settings = {
      method: init.method ?? "GET",
      headers: Object.fromEntries(headers.entries()),
      ...(options.unixSocket === undefined ? {} : { socketPath: options.unixSocket }),
      ...(init.signal ? { signal: init.signal } : {}),
    };
    for (let left = REDIRECTS_MAX; ; left--) {
      const response = new LightResponse(await send(open, url, settings, init));
      const location = response.headers.get("location");
      if (location === null || !REDIRECTS.has(response.status) || !URL.canParse(location, url)) return response;
      const next = new URL(location, url);
      // A stream can be sent only once.
      if (left === 0 || next.origin !== url.origin || init.body instanceof ReadableStream) return response;
      await response.body?.cancel();
      url = next;
    }
  }
  const whole: Fetch = async (url, init = {}) => (await follow(url, init, new Headers(init.headers))).whole();
  const fetch = (url: string, init: RequestInit): Promise<unknown> => follow(url, init, init.headers as Headers);
  return Object.assign(whole, { light: { fetch, Headers: LightHeaders } as unknown as Fetch["light"] });
}

/** Like `cliFetch`, but checks the certificates now. @throws Error if they are unusable. */
export async function checkedFetch(options: TransportOptions): Promise<Fetch> {
  if (Object.keys(options).every((name) => name === "unixSocket")) return cliFetch(options);
  const secure = openSecure(options);
  await secure;
  return cliFetch(options, secure);
}

let directPool: Agent | undefined;

/** A runtime's default pool may use the environment's proxy even for the local agent, and so show it the token. */
async function openPlain(): Promise<Open> {
  const http = process.getBuiltinModule?.("node:http") ?? (await import("node:http"));
  const { env } = process;
  if (!(env["HTTP_PROXY"] || env["http_proxy"] || env["ALL_PROXY"] || env["all_proxy"])) return http.request;
  const { isDirect, NO_RUNTIME_PROXY } = await import("../checks/proxy-environment.ts");
  const agent = (directPool ??= new http.Agent({ ...NO_RUNTIME_PROXY, keepAlive: true, timeout: IDLE_MS }));
  return (url, settings, answered) =>
    http.request(url, settings.socketPath || isDirect(url, env) ? { ...settings, agent } : settings, answered);
}

async function openSecure(options: TransportOptions): Promise<Open> {
  const { request } = await import("node:https");
  const { tlsOptions } = await import("./tls.ts");
  const tls = tlsOptions(options);
  return (url, settings, answered) => request(url, { ...settings, ...tls }, answered);
}

function send(open: Open, url: URL, settings: RequestOptions, init: RequestInit): Promise<IncomingMessage> {
  const { body, signal } = init;
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted();
    const request = open(url, settings, resolve);
    if (UNREF in init) request.once("socket", (socket) => socket.unref());
    request.once("error", (error) => reject(Object.assign(error, { unixSocket: settings.socketPath })));
    // For a DELETE with a body, node:http sets neither Content-Length nor chunked encoding.
    if (typeof body === "string") request.setHeader("Content-Length", Buffer.byteLength(body));
    else if (body instanceof Uint8Array) request.setHeader("Content-Length", body.length);
    // On a reused connection, Deno aborts the request without emitting an error.
    signal?.addEventListener("abort", () => reject(signal.reason as Error), { once: true });
    if (body instanceof ReadableStream) Readable.fromWeb(body as never).pipe(request);
    else request.end(body ?? undefined);
  });
}

/** The part of `Headers` that the client uses. */
class LightHeaders {
  readonly #values = new Map<string, string>();

  constructor(given: Readonly<Record<string, unknown>> = {}) {
    for (const [name, value] of Object.entries(given)) this.set(name, String(value));
  }

  set(name: string, value: string): void {
    this.#values.set(name.toLowerCase(), value.trim());
  }

  get(name: string): string | null {
    return this.#values.get(name.toLowerCase()) ?? null;
  }

  has(name: string): boolean {
    return this.get(name) !== null;
  }

  entries(): Iterable<[string, string]> {
    return this.#values;
  }
}

/** The part of `Response` that the client uses. */
class LightResponse {
  readonly status: number;
  readonly ok: boolean;
  readonly headers: LightHeaders;
  readonly #message: IncomingMessage;
  #body: ReadableStream<Uint8Array> | undefined;

  constructor(message: IncomingMessage) {
    this.#message = message;
    this.status = message.statusCode as number;
    this.ok = this.status >= 200 && this.status < 300;
    this.headers = new LightHeaders(message.headers);
  }

  get body(): ReadableStream<Uint8Array> | null {
    if (this.status === 204 || this.status === 304) return null;
    return (this.#body ??= Readable.toWeb(this.#message) as unknown as ReadableStream<Uint8Array>);
  }

  async text(): Promise<string> {
    const chunks: Uint8Array[] = [];
    for await (const chunk of this.#message) chunks.push(chunk as Uint8Array);
    return new TextDecoder().decode(Buffer.concat(chunks));
  }

  async json(): Promise<unknown> {
    return JSON.parse(await this.text());
  }

  whole(): Response {
    const raw = this.#message.rawHeaders;
    const headers = raw.flatMap((name, at): [string, string][] =>
      at % 2 === 0 ? [[name, raw[at + 1] as string]] : [],
    );
    return new Response(this.body, { status: this.status, headers });
  }
}
