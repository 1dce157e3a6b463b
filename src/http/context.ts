// The context that a route handler receives: the request, and helpers to decode it, run it and reply. Handlers throw
// `OperationalError`, which `app.ts` turns into a reply.
import type { CommandEndpoint, QueryEndpoint } from "../endpoint/endpoint.ts";
import { ANY_AGE, type Answer, type Consistency, type QueryOptions, type SharedRead } from "../rpc/authority.ts";
import { enterpriseSuffix } from "../config/definitions/definition-decoder.ts";
import { OperationalError } from "../types/error.ts";
import { parseDuration } from "../util/duration.ts";
import { type Decoder, decode } from "../util/decode.ts";
import { parseJsonBody, stringifyJson } from "../util/json.ts";
import { text } from "../util/bytes.ts";
import type { Agent } from "../agent/agent.ts";
import type { QueryString } from "./query-string.ts";
import { cachedReply, cacheUse } from "./cache-control.ts";
import { HttpError } from "./errors.ts";
import { asIs, type Encoding } from "./json-encoding.ts";
import { agedReply, jsonReply, LAST_CONTACT, type Reply, prepared, SharedReply } from "./reply.ts";
import type { HttpRequest } from "./request.ts";

const NANOSECONDS_PER_MS = 1e6;
/** The default size limit for a JSON body. */
const BODY_BYTES_MAX = 512 * 1024;

export class Context {
  readonly agent: Agent;
  readonly request: HttpRequest;
  readonly query: QueryString;
  /** The rest of the path after a row's `/*`, percent-decoded; "" for other rows. */
  readonly tail: string;
  /** Set by a read whose reply the app may cache by target. Each reuse must satisfy `consistency`. */
  kept: { readonly shared: SharedRead<unknown>; readonly consistency: Consistency } | null = null;

  constructor(agent: Agent, request: HttpRequest, query: QueryString, tail: string) {
    this.agent = agent;
    this.request = request;
    this.query = query;
    this.tail = tail;
  }

  /** The requested datacenter, or "" for the local one. `?datacenter=` overrides `?dc=`. */
  get datacenter(): string {
    return this.query.text === "" ? "" : (this.query.get("datacenter") ?? this.query.get("dc") ?? "");
  }

  get pretty(): boolean {
    return this.agent.config.dev || (this.query.text !== "" && this.query.has("pretty"));
  }

  /** The tail, which must not be empty. @throws OperationalError with Consul's text, such as `Missing node name`. */
  requireTail(missing: string): string {
    if (this.tail === "") throw new OperationalError("invalid-request", missing);
    return this.tail;
  }

  /** The whole body. @throws OperationalError `payload-too-large`. */
  body(limitBytes: number): Promise<Uint8Array> {
    return this.request.body(limitBytes);
  }

  /**
   * Decodes the body as JSON by Go's rules, regardless of its content type.
   * @throws OperationalError `invalid-request`. The message is `failed` followed by the decoder's error.
   */
  async json<T>(
    decoder: Decoder<T>,
    failed = "Request decode failed",
    limitBytes: number = BODY_BYTES_MAX,
  ): Promise<T> {
    const bytes = await this.request.body(limitBytes);
    try {
      return decode(decoder, parseJsonBody(text(bytes)));
    } catch (error) {
      throw undecodable(error as Error, failed);
    }
  }

  /** Like `json`, but treats an empty body as an absent value. */
  async optionalJson<T>(
    decoder: Decoder<T>,
    failed = "Request decode failed",
    limitBytes: number = BODY_BYTES_MAX,
  ): Promise<T> {
    const bytes = await this.request.body(limitBytes);
    try {
      return decode(decoder, bytes.length === 0 ? undefined : parseJsonBody(text(bytes)));
    } catch (error) {
      throw undecodable(error as Error, failed);
    }
  }

  /** A JSON reply that is not a read of replicated state. */
  reply(value: unknown, status = 200): Reply {
    return jsonReply(stringifyJson(value, this.pretty), [], status);
  }

  /** Runs a query endpoint and replies with its value. A reply is encoded once per answer and form, and shared. */
  read<A, R>(
    endpoint: QueryEndpoint<A, R>,
    args: A,
    encoding: Encoding<R>,
    options: ReadOptions = {},
  ): Reply | Promise<Reply> {
    return this.readFrom((asked) => this.agent.route.query(endpoint, args, asked, this.datacenter), encoding, options);
  }

  /** Like `read`, for a read that involves several endpoints. */
  readFrom<R>(
    ask: (options: QueryOptions) => Answer<R> | Promise<Answer<R>>,
    encoding: Encoding<R>,
    options: ReadOptions = {},
  ): Reply | Promise<Reply> {
    const queryOptions = this.#readOptions(options);
    try {
      const answer = ask(queryOptions);
      if (answer instanceof Promise)
        return answer.then((late) => this.#encoded(late, encoding, queryOptions, options), refusedRead);
      return this.#encoded(answer, encoding, queryOptions, options);
    } catch (error) {
      return refusedRead(error);
    }
  }

  /** Runs a query endpoint and replies with its value as JSON. */
  readJson<A, R>(endpoint: QueryEndpoint<A, R>, args: A, options: ReadOptions = {}): Reply | Promise<Reply> {
    return this.read(endpoint, args, asIs(this.pretty), options);
  }

  command<A, R>(endpoint: CommandEndpoint<A, R>, args: A): R | Promise<R> {
    return this.agent.route.command(endpoint, args, this.datacenter);
  }

  /** Like `command`, but a non-empty `datacenter` from the body overrides the query string. */
  commandIn<A, R>(datacenter: string, endpoint: CommandEndpoint<A, R>, args: A): R | Promise<R> {
    return this.agent.route.command(endpoint, args, datacenter === "" ? this.datacenter : datacenter);
  }

  /** True if the request has `?cached` and `http_config.use_cache` is on. */
  get #isCached(): boolean {
    return this.query.text !== "" && this.query.has("cached") && this.agent.config.httpConfig.useCache;
  }

  /** The query options, including cache use. @throws OperationalError with Consul's message. */
  #readOptions({ effectiveConsistency, cacheControl }: ReadOptions): QueryOptions {
    const options = this.queryOptions();
    if (effectiveConsistency !== true || !this.#isCached) return options;
    const use = cacheUse(this.request.header("cache-control"));
    return { ...options, cache: cacheControl === true ? use : ANY_AGE };
  }

  /** Replies with a value that comes from the servers and does not support blocking. Honours `?cached`. */
  async readSimple(name: string, ask: () => Promise<unknown>): Promise<Reply> {
    if (!this.#isCached) return this.reply(await ask());
    const options = this.#readOptions({ effectiveConsistency: true, cacheControl: true });
    const asked = async (): Promise<Answer<unknown>> => {
      const read = { value: await ask(), index: 1, topics: [] };
      return { shared: { read, fresh: false, encodings: new Map() }, index: 1, knownLeader: true, lastContactMs: 0 };
    };
    const answer = await this.agent.route.kept({ key: name, datacenter: "", isSimple: true, ask: asked }, options);
    return cachedReply(this.reply(answer.shared.read.value), answer, false);
  }

  /** Parses `index`, `wait` and the consistency mode. @throws OperationalError with Consul's message. */
  queryOptions(): QueryOptions {
    const { query } = this;
    if (query.text === "" && this.#discoveryMaxStaleMs === 0) return this.agent.defaultQuery;
    const { consistency, ...bound } = this.#consistency();
    const index = parseIndex(query.get("index"));
    const waitMs = this.#waitMs(query.get("wait"));
    return index === 0
      ? { consistency, index, waitMs, ...bound }
      : { consistency, index, waitMs, ...bound, onGone: (gone) => this.request.onGone(gone) };
  }

  /** Parses `wait` for a list whose index can be any uint64. @throws OperationalError with Consul's message. */
  eventWait(index: string): { waitMs: number } {
    if (index !== "" && !/^\d{1,20}$/.test(index)) throw new OperationalError("invalid-request", "Invalid index");
    return { waitMs: this.#waitMs(this.query.get("wait")) };
  }

  /** `discovery_max_stale` for catalog and health routes, and 0 for all others. */
  get #discoveryMaxStaleMs(): number {
    const { discoveryMaxStaleMs } = this.agent.config;
    if (discoveryMaxStaleMs <= 0) return 0;
    const { target } = this.request;
    return target.startsWith("/v1/catalog") || target.startsWith("/v1/health") ? discoveryMaxStaleMs : 0;
  }

  #consistency(): Pick<QueryOptions, "consistency" | "maxStaleMs"> {
    const { query } = this;
    const stale = query.has("stale");
    const consistent = query.has("consistent");
    if (stale && consistent)
      throw new OperationalError("invalid-request", "Cannot specify ?stale with ?consistent, conflicting semantics.");
    if (consistent && query.has("cached"))
      throw new OperationalError("invalid-request", "Cannot specify ?cached with ?consistent, conflicting semantics.");
    const maxStaleMs = maxStale(query.get("max_stale"));
    if (consistent) return { consistency: "consistent" };
    if (maxStaleMs > 0) return { consistency: "stale", maxStaleMs };
    if (stale) return { consistency: "stale" };
    if (query.has("leader")) return { consistency: "default" };
    const discovery = this.#discoveryMaxStaleMs;
    return discovery > 0 ? { consistency: "stale", maxStaleMs: discovery } : { consistency: "default" };
  }

  #waitMs(wait: string | null): number {
    const { defaultQueryTimeMs: defaultWaitMs, maxQueryTimeMs: maxWaitMs } = this.agent.config;
    if (wait === null || wait === "") return defaultWaitMs;
    let ms: number;
    try {
      ms = parseDuration(wait) / NANOSECONDS_PER_MS;
    } catch {
      throw new OperationalError("invalid-request", "Invalid wait time");
    }
    if (ms <= 0) return defaultWaitMs;
    return Math.min(ms, maxWaitMs);
  }

  #encoded<R>(answer: Answer<R>, encoding: Encoding<R>, asked: QueryOptions, options: ReadOptions): Reply {
    if (asked.cache === undefined) return this.#plain(answer, encoding, asked, options);
    const wasAsked = answer.shared.encodings.size > 0;
    const reply = cachedReply(this.#plain(answer, encoding, asked, options), answer, wasAsked);
    // Do not cache the reply, because its `Age` header changes.
    this.kept = null;
    return reply;
  }

  #plain<R>(answer: Answer<R>, encoding: Encoding<R>, asked: QueryOptions, options: ReadOptions): Reply {
    const consistency = answer.consistency ?? asked.consistency;
    const effective = options.effectiveConsistency ?? false;
    if (!answer.knownLeader || options.shared === false)
      return encoding.encode(answer.shared.read.value, answerHeaders(answer, consistency, effective));
    const form = `${encoding.form}:${consistency === "default" ? "" : consistency}:${effective ? "e" : ""}`;
    const { encodings } = answer.shared;
    // A whole reply can be shared only if its last contact is 0, as it always is for the leader's answers.
    if (answer.lastContactMs !== 0) {
      const aged = `${form}:aged`;
      const before = encodings.get(aged) as Reply | undefined;
      const now =
        before === undefined
          ? prepared(encoding.encode(answer.shared.read.value, answerHeaders(answer, consistency, effective)))
          : agedReply(before, answer.lastContactMs);
      if (now !== before) encodings.set(aged, now);
      // A read with a staleness limit must be checked every time.
      if (asked.maxStaleMs === undefined) this.kept = { shared: answer.shared, consistency };
      return now;
    }
    let reply = encodings.get(form) as Reply | undefined;
    if (reply === undefined) {
      const headers = answerHeaders(answer, consistency, effective);
      reply = new SharedReply(prepared(encoding.encode(answer.shared.read.value, headers)));
      encodings.set(form, reply);
    }
    this.kept = { shared: answer.shared, consistency: asked.maxStaleMs === undefined ? consistency : "default" };
    return reply;
  }
}

const undecodable = ({ message }: Error, failed: string): OperationalError =>
  new OperationalError("invalid-request", `${failed}: ${message}${enterpriseSuffix(message)}`);

/** Adds zeroed read headers when an endpoint refuses a read, for example for a bad filter or an unknown query. */
function refusedRead(error: unknown): never {
  if (error instanceof OperationalError && (error.code === "refused" || error.code === "not-found"))
    throw new HttpError(error, ["X-Consul-Index", "1", "X-Consul-Knownleader", "false", "X-Consul-Lastcontact", "0"]);
  throw error;
}

export interface ReadOptions {
  /** Report the consistency mode that was used, as catalog, health and prepared query routes do. */
  readonly effectiveConsistency?: boolean;
  /** False if each reply must be encoded separately, even for the same value. */
  readonly shared?: boolean;
  /** Honour `Cache-Control` with `?cached`. For answers that are not refreshed in the background. */
  readonly cacheControl?: boolean;
}

/** The headers that every read of replicated state carries. */
function answerHeaders(answer: Answer<unknown>, consistency: Consistency, effective: boolean): string[] {
  const headers = [
    "X-Consul-Index",
    String(answer.index),
    "X-Consul-Knownleader",
    answer.knownLeader ? "true" : "false",
    LAST_CONTACT,
    String(Math.round(answer.lastContactMs)),
    "X-Consul-Query-Backend",
    "blocking-query",
  ];
  if (effective) headers.push("X-Consul-Effective-Consistency", consistency === "default" ? "leader" : consistency);
  return headers;
}

/** Parses `max_stale` into milliseconds, or 0 if absent. @throws OperationalError with Consul's message. */
function maxStale(value: string | null): number {
  if (value === null || value === "") return 0;
  try {
    return parseDuration(value) / NANOSECONDS_PER_MS;
  } catch {
    throw new OperationalError("invalid-request", `Invalid max_stale value ${JSON.stringify(value)}`);
  }
}

/** Parses `index`. Values above 2^53 are clamped, since no real index gets that high. */
function parseIndex(value: string | null): number {
  if (value === null || value === "") return 0;
  if (!/^\d{1,20}$/.test(value)) throw new OperationalError("invalid-request", "Invalid index");
  return Math.min(Number(value), Number.MAX_SAFE_INTEGER);
}
