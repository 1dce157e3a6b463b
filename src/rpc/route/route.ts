// Every request passes through here, whether it comes from HTTP, DNS, the agent itself or another agent. The route
// picks the datacenter and the agent that run the endpoint. A server answers queries itself and sends commands to its
// leader. A client agent sends both to a server, and prefers a read replica for queries. See DESIGN.md.
import type { Rights } from "../../acl/rights.ts";
import type { FetchLimit } from "../../config/config-types.ts";
import { keyOf } from "../../endpoint/endpoint.ts";
import type { ForPrimary } from "../../endpoint/federation.ts";
import { type TurnScheduler, turnsOf } from "../../host/long-work-turns.ts";
import type { Timers } from "../../host/timers.ts";
import { type ErrorCode, OperationalError } from "../../types/error.ts";
import { andThen } from "../../util/and-then.ts";
import type { Counter } from "../../util/metric-instruments.ts";
import { Admission } from "../admission/admission.ts";
import { AnswerCache } from "../reads/answer-cache.ts";
import { type Answer, type Consistency, type SharedRead } from "../answer.ts";
import type { LocalServer, Topology } from "./route-dependencies.ts";
import { untilCaughtUp } from "./before-catch-up.ts";
import { callAction, callCommand, callQuery } from "../forward/forward-request.ts";
import { isSilence, type CacheableQuery } from "../reads/answer-cache-entry.ts";
import { IdleLinks } from "../reads/idle-links.ts";
import { mayIdle } from "../reads/idle-queries.ts";
import type { RequestLimits } from "../rate-limits.ts";
import {
  type ActionRequest,
  afterHold,
  type AnyRequest,
  type CommandRequest,
  type Origin,
  type QueryRequest,
  type RequestSource,
} from "../request.ts";
import { inSlices } from "../reads/query-slices.ts";
import { ClientDeliverer, type ClientDeliveryHost } from "./deliver-from-client.ts";
import { ServerDeliverer, type ServerDeliveryHost } from "./deliver-from-server.ts";
import type { Deliverer, Handling } from "./delivery.ts";
import { firstAtLeader } from "./forward-in-datacenter.ts";
import { RequestBatcher } from "./request-batcher.ts";
import { cacheShare } from "../../util/memory-budget.ts";

/** The dependencies of a route. */
export interface RouteOptions extends ServerDeliveryHost, ClientDeliveryHost {
  readonly topology: Topology;
  readonly nodeName: string;
  /** Counts the requests for servers that start at this agent. */
  readonly requests?: Counter;
}

/** Takes the agent's own requests, and may serve them from elsewhere. `here` sends them the usual way. */
export interface Detour {
  query<A, R>(request: QueryRequest<A, R>, here: () => Answer<R> | Promise<Answer<R>>): Answer<R> | Promise<Answer<R>>;
  command<A, R>(request: CommandRequest<A, R>, here: () => R | Promise<R>): R | Promise<R>;
}

/** The pause between attempts while the primary moves. */
const PRIMARY_RETRY_MS = 250;
const NOT_REACHED: ReadonlySet<ErrorCode> = new Set(["datacenter-unreachable", "no-path-to-datacenter"]);

/** Routes the requests of one agent. A result that is available immediately is returned without a promise. */
export class Route {
  /** Set by a feature. */
  detour: Detour | null = null;
  /** Set when the agent is about to stop. A blocking query then ends with its current slice. */
  isEnding = false;
  readonly admission: Admission;
  readonly batcher: RequestBatcher;
  readonly #options: RouteOptions;
  readonly #server: LocalServer | null;
  readonly #cache: AnswerCache;
  readonly #deliverer: Deliverer;
  readonly #idle: IdleLinks;
  readonly #turns: TurnScheduler;

  constructor(options: RouteOptions) {
    this.#options = options;
    this.#server = options.server;
    this.batcher = new RequestBatcher(options);
    this.#idle = new IdleLinks(options);
    const { timers, topology } = options;
    this.#turns = turnsOf(timers);
    this.admission = new Admission(timers, () => topology.datacenter);
    const canFollow = (datacenter: string): boolean => topology.sleeps?.(datacenter) !== true;
    const fetchLimit = (): FetchLimit | null => options.limits.settings.cacheFetch;
    // A client agent has no store, so it takes the share of a server's own answers.
    const bytesMax = cacheShare(timers, options.server === null ? "answers" : "remoteAnswers");
    this.#cache = new AnswerCache({ timers, now: () => options.now(), canFollow, fetchLimit, bytesMax });
    this.#deliverer =
      options.server === null
        ? new ClientDeliverer(options, this.batcher)
        : new ServerDeliverer(options, options.server, this.batcher);
  }

  get limits(): RequestLimits {
    return this.#options.limits;
  }

  get timers(): Timers {
    return this.#options.timers;
  }

  get topology(): Topology {
    return this.#options.topology;
  }

  /** True on the leader. */
  get isLeading(): boolean {
    return this.#server?.leading === true;
  }

  /** True while a fresh answer can be reused without asking another server. */
  get readable(): boolean {
    return this.#server?.readable ?? false;
  }

  /** Whether a fresh answer can be reused for a read of this consistency. It may ask the leader. */
  isCurrent(consistency: Consistency, rights?: Rights): boolean | Promise<boolean> {
    return this.#server?.reads.isCurrent(consistency, rights) ?? false;
  }

  /** Milliseconds since this agent's server heard from the leader. */
  get lastContactMs(): number {
    return this.#server?.reads.lastContactMs ?? 0;
  }

  /** Counts a query that the HTTP or DNS reply cache has answered. */
  reused(shared: SharedRead<unknown>): void {
    this.#options.requests?.add(1);
    this.#server?.requests.reused(shared);
  }

  reload(config: Parameters<RequestLimits["reload"]>[0]): void {
    this.limits.reload(config);
  }

  stop(): void {
    this.admission.stop();
    this.#cache.stop();
    this.#idle.stop();
  }

  // ------------------------------------------------------------------------------------------------------- queries

  /** @throws OperationalError if no server answers, the token is refused or the endpoint fails. */
  query<A, R>(request: QueryRequest<A, R>): Answer<R> | Promise<Answer<R>> {
    return this.admission.run(request as AnyRequest, () => this.#admittedQuery(request));
  }

  #admittedQuery<A, R>(request: QueryRequest<A, R>): Answer<R> | Promise<Answer<R>> {
    const { endpoint, args, read } = request;
    if (read.cache !== undefined) {
      const key = endpoint.key(args) ?? keyOf(endpoint.name, JSON.stringify(args));
      return this.cached(request, { key, ask: (options) => this.query({ ...request, read: options }) });
    }
    this.#count(request);
    if (request.source !== undefined) return this.#turns.timed(endpoint.name, () => this.#freshEnough(request));
    const here = (): Answer<R> | Promise<Answer<R>> => this.#freshEnough(request);
    return this.detour === null ? here() : this.detour.query(request, here);
  }

  #freshEnough<A, R>(request: QueryRequest<A, R>): Answer<R> | Promise<Answer<R>> {
    const { read } = request;
    const answer = this.#query(request);
    return read.maxStaleMs === undefined ? answer : andThen(answer, (stale) => this.#unlessTooStale(request, stale));
  }

  /** Answers a request that accepts an older answer: from the cache, or from this server's store without a leader. */
  cached<R>(
    request: Origin & Pick<AnyRequest, "read">,
    question: Omit<CacheableQuery<R>, "datacenter">,
  ): Answer<R> | Promise<Answer<R>> {
    const { token, datacenter, read } = request;
    const { cache: _cache, ...options } = read;
    this.admission.bypass(request);
    if (this.#server === null || this.#isRemote(request))
      return andThen(this.#options.gate.identify(token), (rights) => {
        // The token may be local to another datacenter, so only the agent that answers can refuse it.
        if (rights === null) return question.ask(options);
        // Another agent has filtered the answer, so it is valid only for this token with these rights.
        const key = keyOf(token, rights.fingerprint, question.key);
        if (read.asConsul === undefined) return this.#cache.ask({ ...question, key, datacenter }, read);
        // All readers over HTTP share one entry, or one of them could get a lower index than it had.
        const ask: CacheableQuery<R>["ask"] = (given) => question.ask({ ...given, asConsul: "held" });
        return this.#cache.ask({ ...question, key: `consul ${key}`, datacenter, ask }, read);
      });
    const stale = async (): Promise<Answer<R>> => {
      const answer = await question.ask({ ...options, consistency: "stale" });
      return { ...answer, consistency: "stale", ageMs: answer.lastContactMs };
    };
    // Before the server has caught up, there is no older answer to fall back on.
    if (!this.#server.reads.catchUp.isDone || this.#server.fence) return question.ask(options);
    if (!this.#server.leading && this.#options.upstream.peer === null) return stale();
    const answer = question.ask(options);
    if (!(answer instanceof Promise)) return answer;
    return answer.catch((error: unknown) => {
      if (isSilence(error)) return stale();
      throw error;
    });
  }

  #query<A, R>(request: QueryRequest<A, R>): Answer<R> | Promise<Answer<R>> {
    const server = this.#server;
    const { consistency, index } = request.read;
    if (server !== null && !this.#isRemote(request)) {
      if (consistency === "stale")
        return server.reads.catchUp.isDone ? server.requests.query(request) : this.#beforeCatchUp(server, request);
      if (server.readable && (server.alone || (index === 0 && consistency === "default")))
        return server.requests.query(request);
    }
    return index > 0 ? this.#inSlices(request) : this.#read(request);
  }

  /** A stale read at a server that is still starting. The leader answers a plain one, and the others wait. */
  async #beforeCatchUp<A, R>(server: LocalServer, request: QueryRequest<A, R>): Promise<Answer<R>> {
    const { now, holdMs } = this.#options;
    const { catchUp } = server.reads;
    const { endpoint, read, isReceived } = request;
    const startedMs = now();
    if (read.index > 0 || isReceived === true) await untilCaughtUp(server, request, holdMs);
    else {
      const answer = await this.#read({ ...request, read: { ...read, consistency: "default" } });
      // The index of an ACL query may be the primary datacenter's.
      if (endpoint.acl === undefined) catchUp.served(answer.index);
      if (!catchUp.isDone) return answer;
    }
    return await server.requests.query(afterHold(request, now() - startedMs));
  }

  #unlessTooStale<A, R>(request: QueryRequest<A, R>, answer: Answer<R>): Answer<R> | Promise<Answer<R>> {
    const { maxStaleMs = Infinity, ...read } = request.read;
    if (answer.lastContactMs <= maxStaleMs) return answer;
    answer.shared.read.rest?.close();
    const again = this.#query({ ...request, read: { ...read, consistency: "default" } });
    return andThen(again, (current): Answer<R> => ({ ...current, consistency: "default" }));
  }

  #inSlices<A, R>(request: QueryRequest<A, R>): Promise<Answer<R>> {
    const read = (sent: QueryRequest<A, R>): Promise<Answer<R>> => this.#read(sent);
    return inSlices(request, {
      now: this.#options.now,
      isLeader: () => this.isLeading && !this.#isRemote(request),
      isEnding: () => this.isEnding,
      read: mayIdle(request) ? (slice) => this.#idle.read(slice, read) : read,
    });
  }

  #read<A, R>(request: QueryRequest<A, R>): Promise<Answer<R>> {
    return this.#deliver(request, {
      isWrite: false,
      here: (server) => server.requests.query(request),
      call: callQuery,
    });
  }

  // ------------------------------------------------------------------------------------------ commands and actions

  /** @throws OperationalError as `query`, or `outcome-unknown` if the write may still be applied. */
  command<A, R>(request: CommandRequest<A, R>): R | Promise<R> {
    return this.admission.run(request as AnyRequest, () => this.#admittedCommand(request));
  }

  #admittedCommand<A, R>(request: CommandRequest<A, R>): R | Promise<R> {
    this.#count(request);
    if (request.source !== undefined) return this.#turns.timed(request.endpoint.name, () => this.#command(request));
    const here = (): R | Promise<R> => this.#command(request);
    return this.detour === null ? here() : this.detour.command(request, here);
  }

  #command<A, R>(request: CommandRequest<A, R>): R | Promise<R> {
    const server = this.#isRemote(request) ? null : this.#server;
    if (request.read.consistency === "stale") {
      const here = (own: LocalServer): R | Promise<R> => own.requests.command(request);
      return server === null
        ? this.#deliver({ ...request, write: null }, { isWrite: false, here, call: callCommand<A, R> })
        : here(server);
    }
    if (server === null) return this.#write(request);
    if (request.endpoint.isForPrimary === true && (request.args as ForPrimary).forwarded === undefined)
      return this.#writeForPrimary(server, request);
    if (server.readable && server.alone) return server.requests.command(request);
    if (!server.leading || server.fence || request.endpoint.isRepeatable === true) return this.#write(request);
    return firstAtLeader(server, request, () => this.#write(request));
  }

  /** @throws OperationalError as `command`. */
  act<A, R>(request: ActionRequest<A, R>): R | Promise<R> {
    const { gate, agent } = this.#options;
    const { endpoint, args } = request;
    const { at, isWrite } = endpoint;
    this.admission.bypass(request);
    const loaded = (): R | Promise<R> => gate.run(request, agent, () => endpoint.run(agent, args, request), !isWrite);
    const server = this.#server;
    const run = (): R | Promise<R> => {
      const mayLoad = endpoint.load !== undefined || endpoint.withoutCatalog !== undefined;
      const early = mayLoad && server?.state?.isStored ? gate.beforeLoad(request, agent) : null;
      return early === null ? (endpoint.load?.(agent, args)?.then(loaded) ?? loaded()) : early.result;
    };
    const here = (): R | Promise<R> =>
      endpoint.readsStore && server?.reads.catchUp.isDone === false
        ? untilCaughtUp(server, request, this.#options.holdMs).then(here)
        : (server?.aclDuties?.settingUp?.then(here) ?? gate.load(request)?.then(run) ?? run());
    const canRun = at === "datacenter" || (at === "server" && server !== null);
    if (at === "agent" || (canRun && !this.#isRemote(request))) return here();
    this.#count(request);
    return this.#deliver(request, { isWrite, here, call: callAction<A, R> });
  }

  /** Calls `refused` once the token may no longer run a local action. Returns a function that cancels this. */
  follow<A, R>(request: ActionRequest<A, R>, refused: () => void): () => void {
    return this.#options.gate.follow(request, this.#options.agent, refused);
  }

  /** Gives the write its write ID when it is first forwarded. The ID stays in use until the write has ended. */
  async #write<A, R>(request: CommandRequest<A, R>): Promise<R> {
    const { requestIds } = this.#options.client;
    let { write } = request;
    // `Promise.finally` takes a different number of turns on each runtime, which would change a simulation's course.
    try {
      return await this.#deliver(request, {
        isWrite: request.endpoint.isRepeatable !== true,
        here: (leader) => leader.requests.command(write === request.write ? request : { ...request, write }),
        forwarded: (sent) => ({ ...sent, source: this.#sourceOf(sent), write: (write ??= requestIds.nextWriteId()) }),
        call: callCommand<A, R>,
      });
    } finally {
      if (request.write === null && write !== null) requestIds.writeEnded(write);
    }
  }

  #sourceOf({ source }: Origin): RequestSource {
    return { remoteAddress: source?.remoteAddress ?? "", agentName: source?.agentName ?? this.#options.nodeName };
  }

  /** Sends a write to the primary datacenter, and holds it while the primary moves. */
  async #writeForPrimary<A, R>(server: LocalServer, request: CommandRequest<A, R>): Promise<R> {
    const { now, holdMs, timers } = this.#options;
    const until = now() + holdMs;
    for (;;) {
      const { elsewhere } = server.federation;
      try {
        if (elsewhere === null) return await this.#write(request);
        const { datacenter, forwarded } = elsewhere;
        return await this.#write({ ...request, datacenter, args: { ...request.args, forwarded } });
      } catch (error) {
        if (!(error instanceof OperationalError)) throw error;
        if (elsewhere !== null && NOT_REACHED.has(error.code)) throw primaryNotReached(elsewhere.datacenter, error);
        if (error.code !== "not-primary" || now() >= until) throw error;
      }
      await timers.sleep(PRIMARY_RETRY_MS);
    }
  }

  // ------------------------------------------------------------------------------------------------------ delivery

  #count({ isReceived }: Pick<AnyRequest, "isReceived">): void {
    if (isReceived !== true) this.#options.requests?.add(1);
  }

  #isRemote({ datacenter }: Origin): boolean {
    return datacenter !== "" && datacenter !== this.#options.topology.datacenter;
  }

  #deliver<Q extends AnyRequest, T>(request: Q, handling: Handling<Q, T>): Promise<T> {
    return this.#deliverer.deliver(request, handling, this.#isRemote(request));
  }
}

const primaryNotReached = (datacenter: string, cause: OperationalError): OperationalError =>
  new OperationalError(
    cause.code,
    `this write belongs in the primary datacenter, '${datacenter}', which cannot be reached; reads still work here: ${cause.message}`,
    { cause },
  );
