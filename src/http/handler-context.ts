// The context that a route handler receives: the request, and helpers to decode it, run it and reply. Handlers throw
// `OperationalError`, which `app.ts` turns into a reply.
import type { TokenSecret } from "../acl/rights.ts";
import { isSameSecret } from "../agent/acl/secret-cache.ts";
import type { Agent } from "../agent/agent.ts";
import type { CommandEndpoint, QueryEndpoint } from "../endpoint/endpoint.ts";
import { turnsOf } from "../host/long-work-turns.ts";
import type { Platform } from "../platform.ts";
import type { ActionEndpoint } from "../rpc/action.ts";
import {
  type Answer,
  ANY_AGE,
  type Consistency,
  currentAnswer,
  decidingIndex,
  type QueryOptions,
  type SharedRead,
  unshared,
  wholeAnswer,
} from "../rpc/answer.ts";
import { failsIfGone, newRequest, type Origin, type RequestSource } from "../rpc/request.ts";
import type { Route } from "../rpc/route/route.ts";
import { bodyTooLarge, OperationalError } from "../types/error.ts";
import { andThen } from "../util/and-then.ts";
import { text } from "../util/bytes.ts";
import type { Decoder } from "../util/decode-json.ts";
import { stringifyJson } from "../util/json.ts";
import { listIn } from "../util/list-in-answer.ts";
import { inSteps } from "../util/resumable.ts";
import type { Work } from "../util/interruptible-work.ts";
import type { RequestBodies, HttpCaller } from "./body-budget.ts";
import { BODY_BYTES_MAX } from "./body-limits.ts";
import { cachedReply, cacheUse } from "./cache-control.ts";
import { HttpError } from "./error-replies.ts";
import type { IdempotentWrite, SendCommand } from "./idempotent-write.ts";
import { decodeBody, decodeLongBody, isLong, stepOf } from "./json-body.ts";
import { asIs, type Encoding } from "./json-encoding.ts";
import { inParts, isTooLarge, requireRoom } from "./large-value.ts";
import { LongList } from "./long-list.ts";
import type { QueryString } from "./query-string.ts";
import { readOptionsOf, WAIT_INDEX_HEADER, waitKindOf } from "./blocking-and-consistency.ts";
import {
  agedReply,
  bodyLength,
  briefReply,
  emptyReply,
  jsonReply,
  LAST_CONTACT,
  prepared,
  type Reply,
  SharedReply,
} from "./reply.ts";
import type { HttpRequest } from "./request.ts";
import { tokenOf } from "./request-token.ts";

/** Blocking queries for one list differ only in these parameters. Without them, their targets are equal. */
const BLOCKING = /[?&](?:index|wait|token)=[^&]*/g;

/** What a handler may use of the agent. It holds no data, so a route cannot bypass the endpoints' permissions. */
export type HandlerAgent = Pick<
  Agent,
  "config" | "datacenter" | "defaultQuery" | "endpoints" | "log" | "random" | "route" | "timers"
> & {
  readonly platform: Pick<Platform, "gzip" | "gzipStreams" | "host" | "random">;
};

/** The header of a reply from which ACLs have removed something. */
const FILTERED: readonly string[] = ["X-Consul-Results-Filtered-By-Acls", "true"];

/** One HTTP request, as a handler sees it. */
export class Context implements Origin {
  readonly agent: HandlerAgent;
  /** The request's token, or else the agent's default token. */
  readonly token: TokenSecret;
  readonly request: HttpRequest;
  readonly caller: HttpCaller;
  readonly query: QueryString;
  /** The rest of the path after a row's `/*`, percent-decoded; "" for other rows. */
  readonly tail: string;
  /** The app, for a route such as a batch that makes further requests. The app sets it. */
  api!: { readonly bodies: RequestBodies; handle(request: HttpRequest): Reply | Promise<Reply> };
  /** When the request arrived, on the monotonic clock. */
  startedMs = 0;
  /** The app sets it if the request has an idempotency key. */
  idempotency: IdempotentWrite | null = null;
  /** Set by a read whose reply the app may cache by its path and query. Each reuse must satisfy `consistency`. */
  kept: { readonly shared: SharedRead<unknown>; readonly consistency: Consistency } | null = null;
  /** Runs the request's queries and commands. It is the agent's `Route`, unless a feature has replaced it. */
  target: Pick<Route, "query" | "command">;
  readonly #tokens: Agent["tokens"];
  /** Kept because a feature can make a request run twice. */
  #body: Promise<Uint8Array> | null = null;
  /** True if the body has too many values for one turn. */
  #isLong = false;

  /** @throws OperationalError if the query has too many parameters. */
  constructor(agent: Agent, caller: HttpCaller, query: QueryString, tail: string) {
    const { request } = caller;
    query.checkLength();
    this.agent = agent;
    this.target = agent.route;
    this.#tokens = agent.tokens;
    this.token = tokenOf(request, query) || agent.tokens.default;
    this.request = request;
    this.caller = caller;
    this.query = query;
    this.tail = tail;
  }

  /** The context for one part of this request, with its own parameters. */
  nested(query: QueryString, tail: string): Context {
    const context = new Context(this.agent as Agent, this.caller, query, tail);
    context.#body = this.#body;
    context.api = this.api;
    context.idempotency = this.idempotency;
    return context;
  }

  /** The requested datacenter, or "" for the local one. `?datacenter=` overrides `?dc=`. */
  get datacenter(): string {
    return this.query.text === "" ? "" : (this.query.get("datacenter") ?? this.query.get("dc") ?? "");
  }

  get source(): RequestSource {
    return this.request;
  }

  get pretty(): boolean {
    return this.agent.config.dev || (this.query.text !== "" && this.query.has("pretty"));
  }

  /** The tail, which must not be empty. @throws OperationalError with Consul's text, such as `Missing node name`. */
  requireTail(missing: string): string {
    if (this.tail === "") throw new OperationalError("invalid-request", missing);
    return this.tail;
  }

  /** The whole body. @throws OperationalError `payload-too-large`, or `rate-limited` if memory is short. */
  body(limitBytes: number): Promise<Uint8Array> {
    if (this.#body === null) return (this.#body = this.api.bodies.read(this, limitBytes));
    return this.#body.then((bytes) => {
      if (bytes.length <= limitBytes) return bytes;
      throw bodyTooLarge(limitBytes);
    });
  }

  /** The body as a stream. Undefined if it has been read already, or the runtime has no stream. */
  chunks(limitBytes: number): AsyncIterator<Uint8Array> | undefined {
    return this.#body === null ? this.request.chunks?.(limitBytes) : undefined;
  }

  /**
   * Decodes the body as JSON by Go's rules, regardless of its content type.
   * @throws OperationalError `invalid-request`. The message is `failed` followed by the decoder's error.
   * @throws OperationalError `payload-too-large` for too many bytes or items.
   */
  async json<T>(
    decoder: Decoder<T>,
    failed = "Request decode failed",
    limitBytes: number = BODY_BYTES_MAX,
  ): Promise<T> {
    const bytes = await this.body(limitBytes);
    return this.#decoded(decoder, text(bytes), failed);
  }

  /** Like `json`, but treats an empty body as an absent value. */
  async optionalJson<T>(
    decoder: Decoder<T>,
    failed = "Request decode failed",
    limitBytes: number = BODY_BYTES_MAX,
  ): Promise<T> {
    const bytes = await this.body(limitBytes);
    return bytes.length === 0 ? decodeBody(decoder, null, failed) : this.#decoded(decoder, text(bytes), failed);
  }

  #decoded<T>(decoder: Decoder<T>, body: string, failed: string): T | Promise<T> {
    const step = stepOf(turnsOf(this.agent.timers));
    this.#isLong = isLong(body, step);
    return this.#isLong
      ? this.#inTurns(decodeLongBody(decoder, body, failed, step))
      : decodeBody(decoder, body, failed);
  }

  /** Does more work on the decoded body, in turns if the body was long. `run` must follow the rules of `inSteps`. */
  converted<T>(run: () => T): T | Promise<T> {
    return this.#isLong ? this.#inTurns(inSteps(run, stepOf(turnsOf(this.agent.timers)))) : run();
  }

  #inTurns<T>(work: Work<T>): T | Promise<T> {
    const { request, token } = this;
    const turns = turnsOf(this.agent.timers);
    const onGone = request.onGone.bind(request);
    return failsIfGone(turns.runIn(turns.requests, work, work, { token, name: "a body", onGone }), onGone);
  }

  /** A JSON reply that is not a read of replicated state. */
  reply(value: unknown, status = 200, headers: readonly string[] = []): Reply {
    if (isTooLarge(this, value)) return inParts(this, value, headers, status);
    return jsonReply(stringifyJson(value, this.pretty), headers, status);
  }

  /** Runs a query endpoint and replies with its value. A reply is encoded once per answer and form, and shared. */
  read<A, R>(
    endpoint: QueryEndpoint<A, R>,
    args: A,
    encoding: Encoding<R>,
    options: HandlerReadOptions = {},
  ): Reply | Promise<Reply> {
    const direct = endpoint.readsOneRow?.(args) === true ? this.#readDirectly(endpoint, args, encoding, options) : null;
    return direct ?? this.#readByRoute(endpoint, args, encoding, options);
  }

  /** Answers a plain read of a rarely read row from this server's store, and keeps nothing. Null for any other. */
  #readDirectly<A, R>(
    endpoint: QueryEndpoint<A, R>,
    args: A,
    encoding: Encoding<R>,
    options: HandlerReadOptions,
  ): Reply | null {
    const { route, role } = this.agent as Agent;
    if (this.query.text !== "" || this.target !== route || !role.server) return null;
    const asked = this.queryOptions();
    const answer = asked.consistency === "default" && role.server.reads.oneRow(newRequest(endpoint, args, this, asked));
    if (!answer || isTooLarge(this, answer.shared.read.value)) return null;
    route.reused(answer.shared);
    const headers = answerHeaders(this, answer, "default", options.effectiveConsistency ?? false);
    return encoding.encode(answer.shared.read.value, headers);
  }

  #readByRoute<A, R>(
    endpoint: QueryEndpoint<A, R>,
    args: A,
    encoding: Encoding<R>,
    options: HandlerReadOptions,
  ): Reply | Promise<Reply> {
    const paged = (asked: QueryOptions): QueryOptions =>
      asked.cache === undefined && endpoint.list === encoding.list ? { ...asked, takesRest: true } : asked;
    return this.readFrom((asked) => this.ask(endpoint, args, paged(asked)), encoding, options);
  }

  /** Like `read`, for a read that involves several endpoints. */
  readFrom<R>(
    ask: (options: QueryOptions) => Answer<R> | Promise<Answer<R>>,
    encoding: Encoding<R>,
    options: HandlerReadOptions = {},
  ): Reply | Promise<Reply> {
    const queryOptions = this.#readOptions(options);
    try {
      const answer = ask(queryOptions);
      if (answer instanceof Promise)
        return answer.then(
          (late) => this.#encoded(late, encoding, queryOptions, options),
          (error: unknown) => refusedRead(error, options),
        );
      return this.#encoded(answer, encoding, queryOptions, options);
    } catch (error) {
      return refusedRead(error, options);
    }
  }

  /** Runs a query endpoint and replies with its value as JSON. */
  readJson<A, R>(endpoint: QueryEndpoint<A, R>, args: A, options: HandlerReadOptions = {}): Reply | Promise<Reply> {
    return this.read(endpoint, args, asIs(this.pretty), options);
  }

  /** Runs a query and returns its answer. */
  ask<A, R>(
    endpoint: QueryEndpoint<A, R>,
    args: A,
    read: QueryOptions = this.queryOptions(),
  ): Answer<R> | Promise<Answer<R>> {
    return this.target.query(newRequest(endpoint, args, this, read));
  }

  /** Runs an action. */
  act<A, R>(endpoint: ActionEndpoint<A, R>, args: A, read?: QueryOptions): R | Promise<R> {
    return this.agent.route.act(newRequest(endpoint, args, this, read));
  }

  /** For streams: calls `refused` once the token may no longer run the action. Returns an unsubscribe function. */
  follow<A, R>(endpoint: ActionEndpoint<A, R>, args: A, refused: () => void): () => void {
    return this.agent.route.follow(newRequest(endpoint, args, this), refused);
  }

  /** Runs an action and replies with its result as JSON, or with an empty body if it has none. */
  replyOf<A, R>(endpoint: ActionEndpoint<A, R>, args: A): Reply | Promise<Reply> {
    return andThen(this.act(endpoint, args), (value) => (value === undefined ? emptyReply() : this.reply(value)));
  }

  /** The headers that say whether ACLs filtered a result. Anonymous and recovery tokens do not get them. */
  filterHeaders({ isFiltered }: { readonly isFiltered?: boolean }): readonly string[] {
    if (isFiltered !== true || this.token === "" || this.token === "anonymous") return [];
    return isSameSecret(this.token, this.#tokens.recovery) ? [] : FILTERED;
  }

  /** Runs a command. */
  command<A, R>(endpoint: CommandEndpoint<A, R>, args: A, read?: QueryOptions): R | Promise<R> {
    const isPrefix = this.request.method === "DELETE" && this.query.has("recurse");
    if (this.tail !== "" || isPrefix) this.api.bodies.overtake(this, this.startedMs, isPrefix);
    if (this.idempotency === null) return this.target.command(newRequest(endpoint, args, this, read));
    const send: SendCommand = (sent, given) => this.target.command(newRequest(sent, given, this, read));
    return this.idempotency.run(
      send,
      endpoint,
      args,
      this.#body,
      (this.agent as Agent).platform.now() - this.startedMs,
    );
  }

  /** Like `command`, but a non-empty `datacenter` from the body overrides the query string. */
  commandIn<A, R>(datacenter: string, endpoint: CommandEndpoint<A, R>, args: A): R | Promise<R> {
    const origin = this.originIn(datacenter || this.datacenter);
    const send: SendCommand = (sent, given) => this.agent.route.command(newRequest(sent, given, origin));
    return this.idempotency?.run(send, endpoint, args, this.#body, 0) ?? send(endpoint, args);
  }

  /** The origin of a request by the same token to another datacenter. */
  originIn(datacenter: string): Origin {
    return { token: this.token, datacenter, source: this.request, caller: this.caller };
  }

  /** True if the request has `?cached` and `http_config.use_cache` is on. */
  get #isCached(): boolean {
    return this.query.text !== "" && this.query.has("cached") && this.agent.config.httpConfig.useCache;
  }

  /** The query options, including cache use. @throws OperationalError with Consul's message. */
  #readOptions({ effectiveConsistency, cacheControl }: HandlerReadOptions): QueryOptions {
    const options = { ...this.queryOptions(), asConsul: waitKindOf(this.query) };
    if (effectiveConsistency !== true || !this.#isCached) return options;
    const use = cacheUse(this.request.header("cache-control"));
    return { ...options, cache: cacheControl === true ? use : ANY_AGE };
  }

  /** Replies with a value that comes from the servers and does not support blocking. Honours `?cached`. */
  async readSimple(name: string, ask: () => Promise<unknown>): Promise<Reply> {
    if (!this.#isCached) return this.reply(await ask());
    const read = this.#readOptions({ effectiveConsistency: true, cacheControl: true });
    const asked = async (): Promise<Answer<unknown>> =>
      currentAnswer(unshared({ value: await ask(), index: 1, topics: [] }));
    const answer = await this.agent.route.cached(
      { ...this.originIn(""), read },
      { key: name, isSimple: true, ask: asked },
    );
    return cachedReply(this.reply(answer.shared.read.value), answer, false);
  }

  /** Parses `index`, `wait` and the consistency mode. @throws OperationalError with Consul's message. */
  queryOptions(): QueryOptions {
    return readOptionsOf(this);
  }

  /** Makes the reply for an answer. A huge value is streamed, and any other is encoded whole. */
  #encoded<R>(
    answer: Answer<R>,
    encoding: Encoding<R>,
    asked: QueryOptions,
    options: HandlerReadOptions,
  ): Reply | Promise<Reply> {
    const { read, encodings } = answer.shared;
    const wasAsked = encodings.size > 0;
    const { parts } = encoding;
    const rows = listIn(read.value, encoding.list);
    if (parts === undefined || read.rest !== undefined) requireRoom(this, read.value, rows);
    else if (isTooLarge(this, read.value, rows) || encoding.isHuge?.(read.value) === true) {
      encodings.set("streamed", null);
      const streamed: Encoding<R> = { form: "", encode: (value, headers) => inParts(this, parts(value), headers) };
      return this.#withAge(answer, streamed, asked, { ...options, shared: false }, wasAsked);
    }
    const list = LongList.of(read.value, encoding, this, read.rest);
    if (list === null && read.rest !== undefined)
      return wholeAnswer(answer, encoding.list).then((whole) => this.#encoded(whole, encoding, asked, options));
    if (list === null) return this.#withAge(answer, encoding, asked, options, wasAsked);
    if (list.isHuge) {
      // No text is kept, but `X-Cache` must still know that the answer was asked for.
      encodings.set("streamed", null);
      // An answer from another agent has no topics. Each reader has its own copy of it, but they count as one.
      const same = read.topics.length > 0 ? read.value : `${answer.index} ${this.request.target.replace(BLOCKING, "")}`;
      const streamed: Encoding<R> = { form: "", encode: (_value, headers) => list.streamed(headers, same) };
      return this.#withAge(answer, streamed, asked, { ...options, shared: false }, wasAsked);
    }
    const whole = list.whole(options.shared === false ? new Map() : encodings);
    return andThen(whole, (ready) => this.#withAge(answer, ready, asked, options, wasAsked));
  }

  /**
   * Adds the headers for `?cached`, or for `?held`, by which a runtime goes on with a wait that the agent slept
   * through.
   */
  #withAge<R>(
    answer: Answer<R>,
    encoding: Encoding<R>,
    asked: QueryOptions,
    options: HandlerReadOptions,
    wasAsked: boolean,
  ): Reply {
    const plain = this.#plain(answer, encoding, asked, options);
    const isHeld = asked.asConsul !== "arriving" && this.query.has("held");
    if (asked.cache === undefined && !isHeld) return plain;
    // Do not cache the reply, because its `Age` header changes, and nobody asks for a held one twice.
    this.kept = null;
    if (asked.cache !== undefined) return cachedReply(plain, answer, wasAsked);
    const index = String(decidingIndex(answer.shared.read, asked.asConsul));
    return { status: plain.status, body: plain.body, headers: [...plain.headers, WAIT_INDEX_HEADER, index] };
  }

  /** Encodes an answer with the read headers. Where it can, it keeps the reply with the answer, for other requests. */
  #plain<R>(answer: Answer<R>, encoding: Encoding<R>, asked: QueryOptions, options: HandlerReadOptions): Reply {
    const consistency = answer.consistency ?? asked.consistency;
    const effective = options.effectiveConsistency ?? false;
    if (!answer.knownLeader || options.shared === false)
      return encoding.encode(answer.shared.read.value, answerHeaders(this, answer, consistency, effective));
    const form = `${encoding.form}:${consistency === "default" ? "" : consistency}:${effective ? "e" : ""}`;
    const { encodings } = answer.shared;
    // Reuse the reply with its headers only if `lastContactMs` is 0. It is always 0 on the leader.
    if (answer.lastContactMs !== 0) {
      const aged = `${form}:aged`;
      const before = encodings.get(aged) as Reply | undefined;
      const now =
        before === undefined
          ? new SharedReply(
              prepared(encoding.encode(answer.shared.read.value, answerHeaders(this, answer, consistency, effective))),
            )
          : agedReply(before, answer.lastContactMs);
      if (now !== before) encodings.set(aged, now);
      if (before === undefined) answer.shared.grew?.(bodyLength(now));
      // A read with a staleness limit must be checked every time.
      if (asked.maxStaleMs === undefined) this.kept = { shared: answer.shared, consistency };
      return now;
    }
    let reply = encodings.get(form) as Reply | undefined;
    if (reply === undefined) {
      const headers = answerHeaders(this, answer, consistency, effective);
      const encode = encoding.encode.bind(encoding, answer.shared.read.value, headers);
      reply = asked.index === 0 ? new SharedReply(prepared(encode())) : briefReply(encode, this.agent.timers);
      encodings.set(form, reply);
      answer.shared.grew?.(bodyLength(reply));
    }
    this.kept = { shared: answer.shared, consistency: asked.maxStaleMs === undefined ? consistency : "default" };
    return reply;
  }
}

/** Adds zeroed read headers when an endpoint refuses a read, for example for a bad filter or an unknown query. */
function refusedRead(
  error: unknown,
  { effectiveConsistency, headersIfDenied = effectiveConsistency }: HandlerReadOptions,
): never {
  if (!(error instanceof OperationalError)) throw error;
  if (error.code === "refused" || error.code === "not-found" || (error.code === "permission-denied" && headersIfDenied))
    throw new HttpError(error, ["X-Consul-Index", "1", "X-Consul-Knownleader", "false", "X-Consul-Lastcontact", "0"]);
  throw error;
}

export interface HandlerReadOptions {
  /** Report the consistency mode that was used, as catalog, health and prepared query routes do. */
  readonly effectiveConsistency?: boolean;
  /** Send the read headers with a 403 too. On by default if `effectiveConsistency` is set. */
  readonly headersIfDenied?: boolean;
  /** False if each reply must be encoded separately, even for the same value. */
  readonly shared?: boolean;
  /** Honour `Cache-Control` with `?cached`. For answers that are not refreshed in the background. */
  readonly cacheControl?: boolean;
}

/** The headers that every read of replicated state carries. */
function answerHeaders(c: Context, answer: Answer<unknown>, consistency: Consistency, effective: boolean): string[] {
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
  if (answer.shared.isFiltered === true) headers.push(...c.filterHeaders(answer.shared));
  if (effective) headers.push("X-Consul-Effective-Consistency", consistency === "default" ? "leader" : consistency);
  return headers;
}
