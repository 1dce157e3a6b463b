// The HTTP layer under all client methods: the common parameters, response headers and errors of Consul's API
// (https://developer.hashicorp.com/consul/api-docs/features/blocking).
import { urlOf } from "./address.ts";
import type { ErrorOptions } from "../types/error.ts";
import type { Uint64 } from "../types/records.ts";
import type { InLane } from "./budget/budget.ts";
import type { callFetch, ClientFetch } from "./call-fetch.ts";
import type { Clock, Sleep } from "./clock.ts";
import { Exchange, type ExchangeOwner } from "./exchange.ts";
import { parseJson, stringifyJson } from "./json.ts";
import { refuseOldRuntime } from "./old-runtime.mjs";
import { codeOf, mayHaveWritten } from "./outage.ts";
import type { Carried, Queued, Ready, Received } from "./received.ts";
import { locationOf } from "./redirects.ts";
import { CUT_OFF_MS, SIGNAL_SILENCE_MS, SILENCE_MS } from "./retries-and-timeouts.ts";
import { SilenceLimit, takesLong, timeoutSleep } from "./silence.ts";
import { foreignReplyTest } from "./foreign-replies.ts";

export type { ClientFetch };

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
  /**
   * An idle timeout: a request fails if the agent sends nothing for this long. Default: 20,000, or 300,000 for a call
   * with a `signal`. `Infinity` turns the limit off.
   */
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
  /** Overrides the client's idle timeout. A blocking query gets its `wait` on top. */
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
  /**
   * A point-in-time read of an earlier state: at an index, an RFC 3339 time, or an age such as "10m". Consul does not
   * support it.
   */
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
  /**
   * True if the reply did not come from an agent, but perhaps from a proxy. Its status then says nothing about the
   * data.
   */
  declare readonly isStranger?: boolean;
  /** What kind of error the agent reported, such as `permission-denied`. Consul does not say. */
  declare code?: string | undefined;
  /** Tells apart errors of one code, such as `token-unknown`. */
  declare subcode?: string | undefined;
  /** True if the outcome of a write is unknown: it may have been done, or still be. Otherwise it was not done. */
  declare mayHaveHappened?: boolean | undefined;
  /** How long to wait before another try, if the reply's `Retry-After` gives a number of seconds. */
  declare retryAfterMs?: number | undefined;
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
export type Via =
  | ((target: string, signal?: AbortSignal, onProgress?: () => void) => Promise<Response | undefined>)
  | undefined;
/** The options of a replica's read. It may be part of a batch. `reload` makes the replica read again. */
export type ReplicaReadOptions = ReadOptions &
  InLane & {
    via?: Via;
    /** Called whenever a part of the answer arrives. */
    onProgress?: () => void;
    /** A shared stream has that of each of its replicas. */
    reload?: (() => Promise<unknown>) | (() => Promise<unknown>)[];
    /** Sends and times a request that must keep no process alive. */
    background?: { fetch: typeof callFetch; sleep: Sleep };
  };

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

/** A response whose body has been read. */
export interface Reply {
  response: Response;
  text: string;
}

/** Makes a request wait for its turn, if it needs one. Commands and the web UI have no queue. */
export type Queue = (base: string, request: ClientRequest, silenceMs: number, sleep?: Sleep) => Queued | undefined;

/** Takes the requests of a client with `addresses` to one of them. */
export interface Carrier {
  /** Names all addresses, where other clients have the URL of their agent. */
  readonly base: string;
  /** Returns the URL of a request at one address, by default the current one. */
  locate(url: string, address?: string): string;
  /** Moves to an address whose server has a leader, if there is one. Never rejects. */
  seekLeader(transport: Transport, options: ReplicaReadOptions): Promise<void>;
  carry(request: ClientRequest, ready: Ready, silenceMs: number, sleep?: Sleep): Carried;
}

/** For a client with `address`: returns what sends a request with an idempotency key, if it needs one. */
export type Keys = (base: string, request: ClientRequest, limitMs: number) => ((ready: Ready) => Carried) | undefined;

/** Sends all of the client's API requests, one per method call. */
export class Transport {
  readonly #base: string;
  /** The datacenters that have answered. */
  readonly #reached = new Set<string>();
  readonly #isForeign = foreignReplyTest();
  #hadHeaders = false;
  readonly #queue: Queue | undefined;
  readonly #carrier: Carrier | undefined;
  readonly #keys: Keys | undefined;
  readonly #sleep: Sleep | undefined;
  readonly #defaults: TransportOptions<TokenSource> & ExchangeOwner & { clock?: Partial<Clock> };

  constructor(options: TransportOptions<TokenSource> = {}, queue?: Queue, carrier?: Carrier, keys?: Keys) {
    refuseOldRuntime();
    if (Array.isArray(options.address)) throw new TypeError("address takes one address: pass a list as addresses");
    this.#base = carrier?.base ?? `${urlOf(options.address || "127.0.0.1:8500")}/v1/`;
    this.#carrier = carrier;
    this.#keys = keys;
    this.#defaults = options;
    this.#queue = queue;
    this.#sleep = timeoutSleep({ ...this.#defaults.clock });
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
    const { response, text } = await this.ask({ method: "GET", path, query, options, outcomes });
    const meta = readMeta(response.headers);
    if (!meta.knownLeader && meta.lastContactMs) await this.noteLag(meta.lastContactMs, options);
    return { value: (response.ok ? parseJson(text) : missing) as T, ...meta };
  }

  /** Takes the `LastContact` of an answer. With `addresses`, the client then leaves a server that is cut off. */
  noteLag(lastContactMs: number = 0, options: ReadOptions = {}): Promise<void> | undefined {
    return lastContactMs > CUT_OFF_MS ? this.#carrier?.seekLeader(this, options) : undefined;
  }

  /** Sends a write with `body` as JSON. Returns the parsed reply, or undefined if it is empty. */
  async write<T = void>(
    method: Method,
    path: string,
    options?: RequestOptions,
    query?: Query,
    body?: object,
  ): Promise<T> {
    const { text } = await this.ask({ method, path, query, options, body: body && stringifyJson(body) });
    return (text ? parseJson(text) : undefined) as T;
  }

  /** Like `send`, but also reads the body, within the limit on silence, and makes sure that it is an agent's. */
  async ask(request: ClientRequest): Promise<Reply> {
    if (this.send === OWN_SEND) return this.#exchange(request, true);
    // A program that has replaced `send` expects to see every request there.
    const response = await this.send(request);
    return { response, text: await response.text() };
  }

  /** Returns the limit on silence for these options, and what times it. @throws ClientError if it is invalid */
  limit({
    signal,
    lane,
    silenceMs = this.#defaults.silenceMs ?? (signal && !lane ? SIGNAL_SILENCE_MS : SILENCE_MS),
    background,
  }: ReplicaReadOptions): [number, Sleep | undefined] {
    if (!(silenceMs > 0)) throw new ClientError(0, "", "silenceMs must be above 0, or Infinity for no limit");
    return [+silenceMs, background?.sleep ?? this.#sleep];
  }

  async #exchange(request: ClientRequest, isWhole: boolean): Promise<Reply> {
    const { method, query, options = {}, outcomes } = request;
    const path = request.path.replace(/^[^?]*/, cleanPath);
    const { signal, via, at, onProgress } = options as ReplicaReadOptions;
    const { base, datacenter } = this.identity(options);
    const target = path + queryString(query, options, datacenter);
    const route = `${method} ${path}`;
    // Some routes report health with the statuses of a limit.
    const isExpected = (response: Response): boolean =>
      response.ok || (!!outcomes?.includes(response.status) && !codeOf(response).startsWith("rate-limited"));
    const carried = via && (await via(target, signal, onProgress));
    const reply: Received = carried
      ? { response: carried, text: await carried.text() }
      : await this.#fetch(request, base + target, isWhole ? undefined : isExpected);
    const { response, text = "" } = reply;
    const { status } = response;
    let isForeign = !carried && this.#isForeign(route, response, reply.text?.trim());
    if (response.headers?.get("X-Consul-Index")) this.#hadHeaders = true;
    else if (isForeign && status === 404 && !text && route.startsWith("GET kv/"))
      isForeign = !(await this.#hidesHeaders(options));
    let error: ClientError | undefined;
    if (reply.isBorrowed) error = unsentError(status, text.trim());
    else if (isForeign && (locationOf(response) || response.type === "opaqueredirect"))
      error = redirectError(this.#nameOf(method, base + target, reply), response, text);
    // Under an address with a wrong path, an agent would seem to have no keys.
    else if (!isExpected(response) || (status === 404 && path.startsWith("kv/") && text.startsWith("Invalid URL")))
      error = new ClientError(status, text.trim());
    else if (isForeign) error = foreignReplyError(this.#nameOf(method, base + target, reply), status, text);
    // Consul ignores `at`, and answers for the present.
    else if (at !== undefined && !response.headers.has("X-Proconsul-At"))
      error = new ClientError(501, "the agent does not support point-in-time reads");
    if (!error) {
      // The agent answers most other routes itself, whatever the datacenter.
      if (datacenter && /^(kv|session|txn|health|catalog\/(?!datacenters))/.test(path)) this.#reached.add(datacenter);
      return { response, text };
    }
    [error.code, error.subcode] = response.headers?.get("X-Proconsul-Error")?.split("/") ?? [];
    const retryAfterS = Number(response.headers?.get("Retry-After") || NaN);
    if (retryAfterS >= 0) error.retryAfterMs = retryAfterS * 1_000;
    if (method !== "GET") error.mayHaveHappened = mayHaveWritten(reply);
    // `isOutage` looks for this mark. It is not enumerable, so it stays out of logs.
    if (datacenter && this.#reached.has(datacenter)) Object.defineProperty(error, "wasReached", {});
    if (reply.text === undefined) response.body?.cancel?.().catch(() => {});
    throw isForeign ? Object.assign(error, { isStranger: true }) : error;
  }

  /**
   * Whether the agent answers through a proxy that removes its headers. A missing key then looks like the proxy's own
   * 404, so this asks for something that is never a 404 and always has an index: the sessions of an unknown node.
   */
  async #hidesHeaders({
    datacenter,
    token,
    signal,
    silenceMs,
    background,
    lane,
  }: ReplicaReadOptions): Promise<boolean> {
    if (this.#hadHeaders) return false;
    const options: ReplicaReadOptions = { datacenter, token, signal, silenceMs, background, consistency: "stale" };
    if (lane) options.lane = "background";
    const answer = await this.read("session/node/-", options).catch(() => signal?.throwIfAborted());
    return !!answer && !this.#hadHeaders;
  }

  #nameOf(method: Method, url: string, { address }: Received | Exchange): string {
    return nameOf(method, this.#carrier?.locate(url, address) ?? url);
  }

  /** Sends a request, and reads the reply's body unless it `streams`. */
  #fetch(request: ClientRequest, url: string, streams?: (response: Response) => boolean): Promise<Received> {
    const { method, path, body, options = {} } = request;
    const { token: given = this.#defaults.token } = options;
    // It asks the method, which a program may have replaced.
    const token = typeof given === "function" ? () => this.token(options) : given;
    const [ms, sleep] = this.limit(options);
    const limitMs = !options.silenceMs && takesLong(method, path) ? Infinity : ms;
    const silence = new SilenceLimit(limitMs, sleep, options.signal, !!streams);
    const queued = this.#queue?.(this.#base, request, limitMs, sleep);
    const carry = this.#carrier
      ? (ready: Ready) => this.#carrier!.carry(request, ready, limitMs, sleep)
      : this.#keys?.(this.#base, request, limitMs);
    const outgoing = { method, body, token, options, carry };
    const exchange = new Exchange(this.#defaults, outgoing, url, silence, queued, streams);
    return exchange.run().catch((cause: unknown) => {
      const why = exchange.fail(cause);
      if (options.signal?.aborted) throw cause;
      const error = new ClientError(0, "", `${this.#nameOf(method, url, exchange)}: ${why}`, { cause });
      if (method !== "GET") error.mayHaveHappened = exchange.mayHaveHappened(cause);
      throw error;
    });
  }
}

// The function lets bundlers drop the class if it is unused.
const OWN_SEND: unknown = /* @__PURE__ */ (() => Reflect.get(Transport.prototype, "send"))();

/**
 * Names a request in an error. The list of watches in a shared stream's URL is cut short, as it would fill a screen.
 */
const nameOf = (method: Method, url: string): string =>
  `${method[0]}${method.slice(1).toLowerCase()} "${url.replace(/(&of=.{100}).+/, "$1…")}"`;

/** The error for a request that was turned away with the reply to an earlier one. */
const unsentError = (status: number, body: string): ClientError =>
  new ClientError(
    status,
    body,
    `Unexpected response code: ${status} (${body}) for an earlier call, so it was not sent`,
  );

/** A browser hides where a redirect leads. Its query may hold a secret. */
function redirectError(request: string, response: Response, text: string): ClientError {
  const to = locationOf(response)?.replace(/\?.*/, "") ?? "another URL";
  const advice = /^\w+ "http:.* https:/i.test(`${request} ${to}`)
    ? "use an address with https://, and replace the secret if this request took one over an untrusted network"
    : "if the agent is there, use that address";
  const message = `${request}: a redirect to ${to} was not followed: ${advice}`;
  return new ClientError(response.status, text.trim(), message);
}

/** The error for a reply that would have counted as an answer, had it been an agent's. */
export function foreignReplyError(request: string, status: number, text: string): ClientError {
  const message = `${request}: the reply (status ${status}) is not an agent's: check the address and any proxy`;
  return Object.assign(new ClientError(status, text.trim(), message), { isStranger: true });
}

/** Returns the query of a request with its "?", or "" if it has none. */
export function queryString(
  query: Query | undefined = {},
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
  for (const given of [query, common])
    for (const name of Object.keys(given)) {
      const value = given[name] ?? false;
      for (const item of Array.isArray(value) ? value : [value])
        if (item !== false) parameters.append(name, item === true ? "" : `${item}`);
    }
  const text = `${parameters}`;
  return text && `?${text}`;
}

/** Encodes a name or id as one path segment. */
export function segment(name: string): string {
  if (/^\.\.?$/.test(name)) throw new ClientError(0, "", `"${name}" cannot be part of a path`);
  return encodeURIComponent(name);
}

/** Removes leading and repeated slashes. Not every request would follow the redirect to the clean path. */
const cleanPath = (path: string): string => path.replace(/(^|\/)\/+/g, "$1");

/** Encodes a key as a clean path, keeping its slashes. The empty key gives "". */
export function segments(key: string): string {
  return cleanPath(key).split("/").map(segment).join("/");
}

/** A key as the agent sees it in a path. */
export const plainKey = (key: string): string => decodeURIComponent(segments(key));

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
