// The HTTP layer under all client methods: the common parameters, response headers and errors of Consul's API
// (https://developer.hashicorp.com/consul/api-docs/features/blocking).
import type { ErrorOptions } from "../types/error.ts";
import type { Uint64 } from "../types/records.ts";
import type { Sleep } from "./clock.ts";
import { parseJson, stringifyJson } from "./json.ts";
import { SILENCE_MS } from "./retries-and-timeouts.ts";
import { heldMs, Silence } from "./silence.ts";

/** The part of `fetch` the client uses. */
export type ClientFetch = (url: string, init: RequestInit) => Promise<Response>;

/** A token, or a function that returns the current one. It is called for each request, so it should cache. */
export type TokenSource = string | (() => string | undefined | Promise<string | undefined>);

/** The agent's address, and defaults for every request. */
export interface TransportOptions<Token extends TokenSource = string> {
  /** Default: "http://127.0.0.1:8500". The scheme defaults to http. */
  address?: string;
  /** Sent as X-Consul-Token. `createClient` also takes a function, so that the token can rotate. */
  token?: Token;
  /** The default datacenter for requests. If unset, the agent uses its own. */
  datacenter?: string;
  /** A request fails if the agent is silent for this long. Default: 20,000. `Infinity` turns the limit off. */
  silenceMs?: number | undefined;
  /** Sent with every request. */
  headers?: Record<string, string>;
  /** A `fetch` function, or an object with one, such as a Worker's service binding. Defaults to the global `fetch`. */
  fetch?: ClientFetch | { fetch: ClientFetch };
}

/** Options for any request. */
export interface RequestOptions {
  datacenter?: string;
  token?: string;
  signal?: AbortSignal;
  /** Replaces the client's limit on silence. A blocking query gets its `wait` on top. */
  silenceMs?: number | undefined;
}

/** Options for reads. The API docs list which ones each endpoint supports. */
export interface ReadOptions extends RequestOptions {
  /** "default" reads from the leader, "consistent" also verifies its leadership, and "stale" allows any server. */
  consistency?: "default" | "consistent" | "stale";
  /** With "stale": how old an answer may be, such as "10s". */
  maxStale?: string;
  /** Lets the agent answer from its cache. */
  cached?: boolean;
  /** Blocks until the index exceeds this value. Pass the `index` of the previous answer. */
  index?: Uint64;
  /** How long to block, such as "30s". Consul's default is "5m". */
  wait?: string;
  /** Reads an earlier state: at an index, an RFC 3339 time, or an age such as "10m". Consul does not support it. */
  at?: string | number;
  /** A filter expression that entries must match. */
  filter?: string;
  /** Sorts by distance from this node. "_agent" means the agent's node. */
  near?: string;
  /** Selects only nodes that have all of these metadata pairs. */
  nodeMeta?: Record<string, string>;
}

/** Metadata from the response headers. */
export interface ReadMeta {
  /** The index for the next blocking query; 0 if unsupported. If it goes backwards after a restore, restart from 0. */
  index: Uint64;
  knownLeader: boolean;
  /** Milliseconds since the answering server heard from its leader. */
  lastContactMs: number;
  /** For hash-based blocking, pass this as `hash` in the next request. */
  contentHash: string | null;
  /** Whether the answer came from the agent's cache; null if the cache was not used. */
  cacheHit: boolean | null;
  cacheAgeSeconds: number;
  /** True if ACLs removed some of the results. */
  filteredByAcls: boolean;
}

/** A value with the metadata from its response headers. */
export interface Read<T> extends ReadMeta {
  value: T;
}

/** The agent returned an error or could not be reached. */
export class ClientError extends Error {
  override readonly name: string = "ClientError";
  /** The HTTP status, or 0 if there was no response (see `cause`). */
  declare readonly status: number;
  /** The response body. */
  declare readonly body: string;
  constructor(
    status: number,
    body: string,
    message: string = `Unexpected response code: ${status} (${body})`,
    options?: ErrorOptions,
  ) {
    super(message, options);
    this.status = status;
    this.body = body;
  }
}

export type Query = Record<string, string | Uint64 | boolean | readonly string[] | undefined>;
export type Method = "GET" | "PUT" | "POST" | "DELETE";
export type Body = string | Uint8Array | ReadableStream<Uint8Array>;

/** Answers a read in the network's place, or leaves it to the network. `target` is its path and query below "/v1/". */
export type Via = ((target: string, signal?: AbortSignal) => Promise<Response | undefined>) | undefined;
/** The options of a replica's read. It may be part of a batch. `reload` makes the replica read again. */
export type RideOptions = ReadOptions & {
  via?: Via;
  reload?: () => Promise<unknown>;
  /** Sends and times a request that must keep no process alive. */
  background?: { fetch: typeof callFetch; sleep: Sleep };
};

/** The key under which `fetch` gets that `reload`. A test agent looks for it, and any other `fetch` ignores it. */
export const RELOAD: unique symbol = /* @__PURE__ */ Symbol.for("proconsul.reload");

/** A request. `path` is relative to "/v1/" and already encoded. */
export interface ClientRequest {
  method: Method;
  path: string;
  query?: Query;
  options?: ReadOptions;
  body?: Body;
  /** Non-2xx statuses to return instead of throwing. */
  outcomes?: readonly number[];
}

/** Sends all of the client's API requests, one per method call. */
export class Transport {
  readonly #base: string;
  /** The datacenters that have answered. */
  readonly #reached = new Set<string>();
  readonly #defaults: TransportOptions<TokenSource> & { clock?: { sleep?: Sleep }; Headers?: typeof Headers };

  constructor(options: TransportOptions<TokenSource> = {}) {
    const address = options.address ?? "http://127.0.0.1:8500";
    this.#base = `${address.includes("://") ? "" : "http://"}${address.replace(/\/+$/, "")}/v1/`;
    this.#defaults = options;
  }

  /** Returns the base URL, datacenter and token for a request with these options. A token function is left out. */
  identity({ datacenter = this.#defaults.datacenter, token }: RequestOptions): {
    base: string;
    datacenter?: string;
    token?: string;
  } {
    const own = this.#defaults.token;
    return { base: this.#base, datacenter, token: token === undefined && typeof own !== "function" ? own : token };
  }

  /** Returns the token in force for a request with these options. @throws what the client's token function throws */
  async token(options: RequestOptions = {}): Promise<string | undefined> {
    const { token = this.#defaults.token } = options;
    return typeof token === "function" ? token() : token;
  }

  /**
   * Returns the response once its headers are there. The limit on silence ends at that point.
   * @throws ClientError if the agent is unreachable or returns an error, or the signal's reason if aborted.
   */
  async send(request: ClientRequest): Promise<Response> {
    return (await this.#exchange(request, false)).response;
  }

  /** Sends a GET and parses the JSON. If `missing` is given, it is the value for a 404. */
  async read<T>(path: string, options?: ReadOptions, query?: Query, missing?: T): Promise<Read<T>> {
    const outcomes = missing === undefined ? [] : [404];
    const { response, text } = await this.#exchange({ method: "GET", path, query, options, outcomes }, true);
    return { value: (response.ok ? parseJson(text) : missing) as T, ...readMeta(response.headers) };
  }

  /** Sends a write with `body` as JSON. Returns the parsed reply, or undefined if it is empty. */
  async write<T = void>(
    method: Method,
    path: string,
    options?: RequestOptions,
    query?: Query,
    body?: object,
  ): Promise<T> {
    const { text } = await this.#exchange({ method, path, query, options, body: body && stringifyJson(body) }, true);
    return (text ? parseJson(text) : undefined) as T;
  }

  async #exchange(request: ClientRequest, isWhole: boolean): Promise<{ response: Response; text: string }> {
    const { method, path, query, options = {}, body, outcomes } = request;
    const defaults = this.#defaults;
    const { signal, via, reload, background, silenceMs = defaults.silenceMs ?? SILENCE_MS } = options as RideOptions;
    if (!(silenceMs > 0)) throw new ClientError(0, "", "silenceMs must be above 0, or Infinity for no limit");
    let { base, datacenter, token } = this.identity(options);
    const target = path + queryString(query, options, datacenter);
    const url = base + target;
    // The command line brings a lighter class, which loads faster than Node's.
    const headers = new (defaults.Headers ?? Headers)(defaults.headers);
    if (token) headers.set("X-Consul-Token", token);
    const carried = via && (await via(target, signal));
    const silence = new Silence(+silenceMs, background?.sleep ?? defaults.clock?.sleep, signal, !isWhole);
    const isFailure = ({ ok, status }: Response): boolean => !ok && !outcomes?.includes(status);
    // Consul and version 0.1.0 ignore `at`, and answer for the present.
    const isPresent = (given: Response): boolean => options.at !== undefined && !given.headers.has("X-Proconsul-At");
    const { response, text } = await silence
      .run(async () => {
        if (!carried && typeof defaults.token === "function") {
          silence.restart();
          token = await this.token(options);
          silence.signal?.throwIfAborted();
          if (token) headers.set("X-Consul-Token", token);
        }
        const sent = silence.send(body, /[?&](index|hash)=(?!0?(&|$))/.test(target) ? heldMs(options.wait) : 0);
        const init = {
          method,
          headers,
          body: sent as BodyInit,
          signal: silence.signal,
          ...(reload && { [RELOAD]: reload }),
        };
        const given = carried ?? (await (background?.fetch ?? callFetch)(defaults.fetch, url, init));
        return {
          response: given,
          text: isWhole || isFailure(given) || isPresent(given) ? await silence.text(given) : "",
        };
      })
      .catch((cause: unknown) => {
        const message = `${method[0]}${method.slice(1).toLowerCase()} "${url}": ${reason(Object(cause))}`;
        throw signal?.aborted ? cause : new ClientError(0, "", message, { cause });
      });
    if (isFailure(response)) {
      const error = new ClientError(response.status, text.trim());
      throw datacenter && this.#reached.has(datacenter) ? Object.defineProperty(error, "wasReached", {}) : error;
    }
    // The agent answers most other routes itself, whatever the datacenter.
    if (datacenter && /^(kv|session|txn|health|catalog\/(?!datacenters))/.test(path)) this.#reached.add(datacenter);
    if (isPresent(response)) throw new ClientError(501, "the agent cannot read the past");
    return { response, text };
  }
}

/** True for bodies that can be read only once: streams (including Node's) and generators. */
export function isStream(body: unknown): boolean {
  return body instanceof ReadableStream || Symbol.asyncIterator in Object(body);
}

/** Calls a `fetch` function, or the `fetch` method of an object. */
export async function callFetch(
  fetch: TransportOptions["fetch"] = globalThis,
  url: string,
  init: RequestInit & { duplex?: "half" },
): Promise<Response> {
  if (isStream(init.body)) init.duplex = "half";
  try {
    // Browsers and Workers throw if the global `fetch` is called as a method of another object.
    return await (typeof fetch === "function" ? fetch(url, init) : fetch.fetch(url, init));
  } catch (error) {
    // Node and Deno obey https://fetch.spec.whatwg.org/#port-blocking.
    if (!/^bad port$|port \d+ are blocked/.test(reason(Object(error)))) throw error;
  }
  const { port, host } = new URL(url);
  throw new TypeError(`fetch blocks port ${port}: move ${host} to another port`);
}

/** Returns the query of a request with its "?", or "" if it has none. */
export function queryString(
  query: Query = {},
  { consistency = "default", maxStale, cached, index, wait, at, filter, near, nodeMeta = {} }: ReadOptions,
  dc?: string,
): string {
  const common: Query = {
    dc,
    [consistency]: consistency !== "default",
    max_stale: maxStale,
    cached,
    index,
    // Consul's indexes also move with changes that leave the answer as it is.
    quiet: !!index,
    wait,
    at,
    filter,
    near,
    "node-meta": Object.entries(nodeMeta).map(([name, value]) => `${name}:${value}`),
  };
  const parameters = new URLSearchParams();
  // Do not merge the two objects: an endpoint may have its own `index` parameter.
  for (const [name, value] of [query, common].flatMap(Object.entries<Query[string]>))
    for (const item of [value ?? false].flat())
      if (item !== false) parameters.append(name, item === true ? "" : `${item}`);
  return `${parameters}` && `?${parameters}`;
}

/** Encodes a name or id as one path segment. */
export function segment(name: string): string {
  if (/^\.\.?$/.test(name)) throw new ClientError(0, "", `"${name}" cannot be part of a path`);
  return encodeURIComponent(name);
}

/**
 * Encodes a key as a path, keeping its slashes. The empty key gives "". Leading and repeated slashes are removed,
 * because the agent would redirect to the clean path and a streamed body cannot be resent.
 */
export function segments(key: string): string {
  return key
    .replace(/(^|\/)\/+/g, "$1")
    .split("/")
    .map(segment)
    .join("/");
}

/** Parses the metadata in the response headers. */
export function readMeta(headers: Headers): ReadMeta {
  const cache = headers.get("X-Cache");
  const index = `${headers.get("X-Consul-Index")}`;
  return {
    index: /^\d+$/.test(index) ? (parseJson(index) as Uint64) : 0,
    knownLeader: headers.get("X-Consul-KnownLeader") === "true",
    lastContactMs: Number(headers.get("X-Consul-LastContact")) || 0,
    contentHash: headers.get("X-Consul-ContentHash"),
    cacheHit: cache ? cache === "HIT" : null,
    cacheAgeSeconds: Number(headers.get("Age")) || 0,
    filteredByAcls: headers.get("X-Consul-Results-Filtered-By-ACLs") === "true",
  };
}

/** Finds the most specific message: in the cause, its first error (for multi-address hosts), or the error itself. */
function reason(error: unknown): string {
  const { cause, message } = error as Error & { cause?: { message?: string; errors?: { message?: string }[] } };
  return cause?.message || cause?.errors?.[0]?.message || message || String(error);
}
