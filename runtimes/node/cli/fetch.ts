// The CLI's `fetch`, built on `node:http` and `node:https`. It supports Unix sockets, custom certificates and any port,
// and has no timeouts.
//
// On Node, the first use of `Headers` or `Response` loads undici, which takes twice as long as Node's own start. So
// does `import "node:http"`. A command's client therefore gets light stand-ins for both.
import type { Agent, ClientRequest, IncomingHttpHeaders, IncomingMessage, RequestOptions } from "node:http";
import { pipeline, Readable } from "node:stream";
import type { Fetch, Sent, CliTransportOptions } from "../../../src/cli/io.ts";
import { LOOPBACK, UNREF } from "../../../src/client/call-fetch.ts";
import type { BodyUpload } from "../http/upload.ts";
import { RESENDS_ON_BROKEN_CONNECTION } from "../workarounds.ts";

/** The same limit as in the built-in `fetch`. */
const REDIRECTS_MAX = 20;
const REDIRECTS = new Set([301, 302, 307, 308]);
/** As in the default pool. */
const IDLE_MS = 5000;

/** A tree of keys. Its values are in base64, so even random ones shrink by a quarter. */
const KEY_TREE = /\/v1\/kv\/[^?]*\?(?:.*&)?recurse\b/;

const uploads = new WeakMap<AbortSignal, BodyUpload>();

/** Returns a function that says how much has been sent of the body of the next request with this signal. */
export async function followUpload(signal: AbortSignal): Promise<() => Promise<Sent>> {
  const upload = new (await import("../http/upload.ts")).BodyUpload();
  uploads.set(signal, upload);
  return () => upload.sent();
}

type Open = (url: URL, options: RequestOptions, answered: (message: IncomingMessage) => void) => ClientRequest;

/**
 * Returns a `fetch` that uses these options. Same-origin redirects are followed with the original method and body.
 * Cross-origin redirects are returned to the caller, because the request may contain a token. So is any redirect from
 * HTTP for a request that has one, because anybody on the way can forge it.
 */
export function cliFetch(options: CliTransportOptions, secure?: Promise<Open>): Fetch {
  async function follow(address: string, init: RequestInit, headers: Headers, zips = false): Promise<LightResponse> {
    if (zips) headers.set("accept-encoding", "gzip");
    let url = new URL(address);
    const open = await (url.protocol === "https:" ? (secure ??= openSecure(options)) : openPlain());
    const settings = {
      method: init.method ?? "GET",
      headers: Object.fromEntries(headers.entries()),
      ...(options.unixSocket === undefined ? {} : { socketPath: options.unixSocket }),
      ...(init.signal ? { signal: init.signal } : {}),
    };
    for (let left = REDIRECTS_MAX; ; left--) {
      const message = await send(open, url, settings, init);
      const isZipped = zips && message.headers["content-encoding"] === "gzip";
      const response = new LightResponse(message, isZipped ? unzipped(message) : message);
      const location = response.headers.get("location");
      if (location === null || !REDIRECTS.has(response.status) || !URL.canParse(location, url)) return response;
      if (url.protocol === "http:" && "x-consul-token" in settings.headers) return response;
      const next = new URL(location, url);
      // A stream can be sent only once.
      if (left === 0 || next.origin !== url.origin || init.body instanceof ReadableStream) return response;
      await response.body?.cancel();
      url = next;
    }
  }
  const whole: Fetch = async (url, init = {}) => (await follow(url, init, new Headers(init.headers))).whole();
  const fetch = (url: string, init: RequestInit): Promise<Response> =>
    follow(url, init, new LightHeaders(init.headers), isWorthZipping(url, init));
  // On one machine, compression would only cost time.
  const isWorthZipping = (url: string, { method }: RequestInit): boolean =>
    method === "GET" && options.unixSocket === undefined && !LOOPBACK.test(url) && KEY_TREE.test(url);
  return Object.assign(whole, { light: { fetch, Headers: LightHeaders } });
}

/** The result fails if the message does. */
function unzipped(message: IncomingMessage): Readable {
  const { createGunzip } = process.getBuiltinModule("node:zlib");
  return pipeline(message, createGunzip(), () => {});
}

/** Like `cliFetch`, but checks the certificates now. @throws Error if they are unusable. */
export async function checkedFetch(options: CliTransportOptions): Promise<Fetch> {
  if (Object.keys(options).every((name) => name === "unixSocket")) return cliFetch(options);
  const secure = openSecure(options);
  await secure;
  return cliFetch(options, secure);
}

let directPool: Agent | undefined;

/** A runtime's default pool may use the environment's proxy even for the local agent, and so show it the token. */
async function openPlain(): Promise<Open> {
  const http = process.getBuiltinModule("node:http");
  const { env } = process;
  if (!(env["HTTP_PROXY"] || env["http_proxy"] || env["ALL_PROXY"] || env["all_proxy"])) return http.request;
  const { isDirect, NO_RUNTIME_PROXY } = await import("../checks/proxy-environment.ts");
  const agent = (directPool ??= new http.Agent({ ...NO_RUNTIME_PROXY, keepAlive: true, timeout: IDLE_MS }));
  return (url, settings, answered) =>
    http.request(url, settings.socketPath || isDirect(url, env) ? { ...settings, agent } : settings, answered);
}

async function openSecure(options: CliTransportOptions): Promise<Open> {
  const { request } = await import("node:https");
  const { tlsOptions } = await import("./tls.ts");
  const tls = tlsOptions(options);
  return (url, settings, answered) => request(url, { ...settings, ...tls }, answered);
}

async function send(open: Open, url: URL, settings: RequestOptions, init: RequestInit): Promise<IncomingMessage> {
  const { signal } = init;
  const body = init.body instanceof Blob ? await init.body.bytes() : init.body;
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted();
    const request = open(url, settings, resolve);
    if (UNREF in init) request.once("socket", init[UNREF] as () => void);
    if (RESENDS_ON_BROKEN_CONNECTION && settings.method !== "GET")
      request.once("socket", () => (request.reusedSocket = false));
    request.once("error", (error) => reject(Object.assign(error, { unixSocket: settings.socketPath })));
    // For a DELETE with a body, node:http sets neither Content-Length nor chunked encoding.
    if (typeof body === "string") request.setHeader("Content-Length", Buffer.byteLength(body));
    else if (body instanceof Uint8Array) request.setHeader("Content-Length", body.length);
    // On a reused connection, Deno emits no error for an abort, and sends the request again.
    const abort = (): void => {
      reject(signal!.reason as Error);
      request.reusedSocket = false;
    };
    signal?.addEventListener("abort", abort, { once: true });
    const upload = signal && uploads.get(signal);
    if (body instanceof ReadableStream) Readable.fromWeb(body as never).pipe(request);
    else if (upload && body instanceof Uint8Array) upload.send(request, body);
    else request.end(body ?? undefined);
  });
}

/** `Headers` without their validation and sorting. */
class LightHeaders implements Headers {
  readonly #values = new Map<string, string>();

  constructor(given: HeadersInit | IncomingHttpHeaders = {}) {
    for (const [name, value] of Symbol.iterator in given ? given : Object.entries(given)) this.set(name, String(value));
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

  append(name: string, value: string): void {
    const before = this.get(name);
    this.set(name, before === null ? value : `${before}, ${value.trim()}`);
  }

  delete(name: string): void {
    this.#values.delete(name.toLowerCase());
  }

  /** Several cookies come as one text. */
  getSetCookie(): string[] {
    const cookies = this.get("set-cookie");
    return cookies === null ? [] : [cookies];
  }

  forEach(visit: (value: string, name: string, parent: Headers) => void, self?: unknown): void {
    for (const [name, value] of this.#values) visit.call(self, value, name, this);
  }

  keys(): MapIterator<string> {
    return this.#values.keys();
  }

  values(): MapIterator<string> {
    return this.#values.values();
  }

  entries(): MapIterator<[string, string]> {
    return this.#values.entries();
  }

  [Symbol.iterator](): MapIterator<[string, string]> {
    return this.entries();
  }
}

/** A `Response` that does what the client needs by itself, and creates the runtime's own only for the rest. */
class LightResponse implements Response {
  readonly status: number;
  readonly ok: boolean;
  readonly headers: LightHeaders;
  readonly statusText = "";
  readonly url = "";
  readonly redirected = false;
  readonly type = "default";
  readonly #message: IncomingMessage;
  readonly #content: Readable;
  #body: ReadableStream<Uint8Array<ArrayBuffer>> | undefined;
  #whole: Response | undefined;

  constructor(message: IncomingMessage, content: Readable) {
    this.#content = content;
    this.#message = message;
    this.status = message.statusCode as number;
    this.ok = this.status >= 200 && this.status < 300;
    this.headers = new LightHeaders(message.headers);
  }

  get body(): ReadableStream<Uint8Array<ArrayBuffer>> | null {
    if (this.#whole) return this.#whole.body;
    if (this.status === 204 || this.status === 304) return null;
    return (this.#body ??= Readable.toWeb(this.#content) as unknown as ReadableStream<Uint8Array<ArrayBuffer>>);
  }

  get bodyUsed(): boolean {
    return this.#whole?.bodyUsed ?? (this.#content.readableDidRead || this.#content.readableEnded);
  }

  async text(): Promise<string> {
    if (this.#whole) return this.#whole.text();
    const chunks: Uint8Array[] = [];
    for await (const chunk of this.#content) chunks.push(chunk as Uint8Array);
    return new TextDecoder().decode(Buffer.concat(chunks));
  }

  async json(): Promise<unknown> {
    return JSON.parse(await this.text());
  }

  arrayBuffer(): Promise<ArrayBuffer> {
    return this.whole().arrayBuffer();
  }

  async bytes(): Promise<Uint8Array<ArrayBuffer>> {
    return new Uint8Array(await this.arrayBuffer());
  }

  blob(): Promise<Blob> {
    return this.whole().blob();
  }

  formData(): Promise<FormData> {
    return this.whole().formData();
  }

  clone(): Response {
    return this.whole().clone();
  }

  whole(): Response {
    const raw = this.#message.rawHeaders;
    const headers = raw.flatMap((name, at): [string, string][] =>
      at % 2 === 0 ? [[name, raw[at + 1] as string]] : [],
    );
    return (this.#whole ??= new Response(this.body, { status: this.status, headers }));
  }
}
