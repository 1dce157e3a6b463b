// The HTTP API: an app built from the route table. `handle` maps a plain request to a plain reply, and is
// synchronous unless it has to wait. `fetch` does the same for a web `Request`.
import type { Agent } from "../agent/agent.ts";
import { loadPatternsFor } from "../filter/regex.ts";
import { turnsOf } from "../host/long-work-turns.ts";
import { OperationalError } from "../types/error.ts";
import { AuditLog } from "./audit-log.ts";
import { RequestBodies, HttpCaller } from "./body-budget.ts";
import { withClusterPin } from "./cluster-pin.ts";
import { Context } from "./handler-context.ts";
import { Cors } from "./cors.ts";
import { errorReply } from "./error-replies.ts";
import type { FeaturePart } from "./feature.ts";
import { Guard, isPublishedPort } from "./access-guard.ts";
import { acceptsGzip, gzipped, isLarge } from "./gzip.ts";
import { IdempotentWrite, STRICT_PREFIX, StrictRequest } from "./idempotent-write.ts";
import { QueryString } from "./query-string.ts";
import { HttpReplyCache, type KeptReply } from "./reply-cache.ts";
import {
  agedReply,
  AgedReply,
  dresser,
  formOf,
  headerValue,
  reply,
  type Reply,
  TEXT,
  textReply,
  toResponse,
  withFinalNewline,
} from "./reply.ts";
import type { HttpRequest } from "./request.ts";
import { logged, shownTarget } from "./request-log.ts";
import { RouteMetrics } from "./route-metrics.ts";
import type { RouteMethod, RouteRow } from "./route-table.ts";
import { routerOf } from "./router.ts";
import { canonicalTarget, collapsedTarget, decodeTail, pathOf, Retargeted } from "./canonical-path.ts";
import { WebRequest } from "./web-request.ts";

/** Rate limits do not apply to the agent's local routes, or to those that diagnose and repair a cluster. */
const UNLIMITED = /^\/(?:debug|v1\/(?:agent|status|operator\/(?:raft|autopilot)))\//;

export class HttpApp {
  readonly bodies: RequestBodies;
  readonly #agent: Agent;
  #find: (path: string) => PathRoutes | undefined = () => undefined;
  readonly #cache: HttpReplyCache;
  readonly #guard: Guard;
  /** Adds the configured headers to a reply. Null if the configuration changes no header. */
  readonly #dresser: ((plain: Reply) => Reply) | null;
  readonly #audit: AuditLog | null;
  readonly #cors: Cors;
  readonly #parts: readonly FeaturePart[];
  /** The features that answer paths outside the API. */
  readonly #answering: readonly FeaturePart[];
  /** `#handle`, behind the check that refuses a request which names another cluster's ID (`cluster-pin.ts`). */
  readonly #pinned: Serve;

  constructor(agent: Agent, parts: readonly FeaturePart[]) {
    this.#parts = parts;
    this.#agent = agent;
    this.#answering = parts.filter((part) => part.answer !== undefined);
    this.bodies = new RequestBodies(agent.timers, () => agent.shed.add("memory"));
    this.#pinned = withClusterPin(agent, this.#handle.bind(this), this.#dress.bind(this));
    this.#cache = new HttpReplyCache(agent);
    this.#audit = agent.config.auditSinks.length === 0 ? null : new AuditLog(agent);
    this.#guard = new Guard(agent.config, (address) => isPublishedPort(agent, address));
    const { responseHeaders } = agent.config.httpConfig;
    const deniesByDefault = agent.config.acl.defaultPolicy === "deny" && agent.gate.isOn;
    this.#cors = new Cors(responseHeaders);
    const added = [
      ...Object.entries(responseHeaders).flatMap(wireHeader),
      ...this.#cors.headers,
      ...(agent.config.translateWanAddrs ? ["X-Consul-Translate-Addresses", "true"] : []),
    ];
    this.#dresser = added.length > 0 || deniesByDefault ? dresser(added, deniesByDefault) : null;
  }

  /** Replaces the routes. The first request builds the router, which would be a large part of an agent's start. */
  serve(rows: readonly RouteRow[]): void {
    this.#find = (path) => (this.#find = routerOf(byPath(rows)))(path);
  }

  /** Closes the audit log. */
  close(): void {
    this.#audit?.close();
  }

  /** Counts a request against the rate limits, and returns a refusal or null. */
  #overLimit({ method, target }: HttpRequest): Reply | null {
    const { limits } = this.#agent.route;
    if (!limits.isOn || UNLIMITED.test(target)) return null;
    const error = limits.refusal(method === "GET" ? "read" : "write", pathOf(target));
    return error === null ? null : errorReply(error, () => {});
  }

  /** Like `handle`, for a request from outside. The reads of a batch or of a stream get no debug lines of their own. */
  receive(request: HttpRequest): Reply | Promise<Reply> {
    if (!this.#agent.logs.isDebugRead) return this.handle(request);
    return logged(this.#agent, request, this.handle.bind(this, request));
  }

  /** Handles a request, synchronously if the reply is ready. Never throws or rejects. */
  handle(request: HttpRequest): Reply | Promise<Reply> {
    return this.#audit === null ? this.#pinned(request) : this.#audit.record(request, this.#pinned.bind(this, request));
  }

  #handle(request: HttpRequest): Reply | Promise<Reply> {
    if (request.method === "GET") {
      const kept = this.#cache.find(request);
      if (kept !== null && !hasEnterpriseHeader(request)) {
        const isCurrent = this.#agent.route.isCurrent(kept.consistency, kept.shared.rights);
        if (isCurrent === true) return this.#again(kept, request);
        if (isCurrent !== false)
          return isCurrent.then((late) =>
            late && kept.shared.fresh ? this.#again(kept, request) : this.#route(request),
          );
      }
    }
    return this.#route(request);
  }

  /** Serves a cached reply that is known to be current. */
  #again(kept: KeptReply, request: HttpRequest): Reply | Promise<Reply> {
    const refusal = this.#guard.foreignPage(request, false) ?? this.#overLimit(request);
    if (refusal !== null) return this.#dress(refusal);
    // Record 0 ms: a cache hit takes less time than reading the clock twice.
    kept.metrics.record(0, true);
    this.#agent.route.reused(kept.shared);
    const whole = kept.large && acceptsGzip(request) ? gzipped(kept.reply, this.#agent.platform.gzip) : kept.reply;
    if (kept.consistency !== "stale") return whole;
    const { lastContactMs } = this.#agent.route;
    return whole instanceof Promise
      ? whole.then((late) => agedReply(late, lastContactMs))
      : agedReply(whole, lastContactMs);
  }

  /** Canonicalises the target, applies the guard and the rate limit, and dispatches to the route. */
  #route(request: HttpRequest): Reply | Promise<Reply> {
    const { method } = request;
    let target: string;
    try {
      target = canonicalTarget(request.target, this.#agent.config.disableHttpUnprintableCharFilter);
    } catch (error) {
      return this.#dress(errorReply(error, () => {}));
    }
    const elsewhere = collapsedTarget(target);
    if (elsewhere !== null) {
      // Use 307. After a 301, clients switch to GET or drop the body, which would lose a write.
      if (method !== "OPTIONS") return this.#dress(textReply(307, "Temporary Redirect\n", ["Location", elsewhere]));
      // Browsers do not follow redirects for a CORS preflight.
      target = elsewhere;
    }
    let asked = target === request.target ? request : new Retargeted(request, target);
    let path = pathOf(target);
    let refusal = this.#guard.refusal(asked, path);
    // `/v1/once/…` is a write whose idempotency key must be honoured. It is served as the same path without `once`, so
    // the guard checks that path too.
    if (path.startsWith(STRICT_PREFIX)) {
      asked = new StrictRequest(asked);
      path = pathOf(asked.target);
      refusal ??= this.#guard.refusal(asked, path);
    }
    refusal ??= this.#overLimit(asked);
    if (refusal !== null) return this.#dress(refusal);
    for (const part of this.#answering) {
      const answer = part.answer?.(asked, path);
      if (answer) return answer.catch((error) => errorReply(error, () => {})).then((late) => this.#dress(late));
    }
    // Consul's routes do not allow HEAD. Some load balancers probe with it.
    if (method === "HEAD" && path !== "/v1/status/ready") return this.#dress(textReply(405, "method HEAD not allowed"));
    return this.#dispatch(path, asked);
  }

  /**
   * Runs the path's route. If it is unknown, the routes that load on demand are loaded first, and it is tried again.
   */
  #dispatch(path: string, request: HttpRequest): Reply | Promise<Reply> {
    const found = this.#find(path);
    if (found !== undefined) return (found.serve ??= this.#server(found))(request);
    return (
      this.#agent.loadRest?.().then(
        () => this.#dispatch(path, request),
        (error) => this.#dress(errorReply(error, () => {})),
      ) ?? this.#dress(notFound(request))
    );
  }

  async fetch(request: Request, remoteAddress = ""): Promise<Response> {
    return toResponse(await this.receive(new WebRequest(request, () => remoteAddress)));
  }

  /** Builds the function that serves all methods of one path. */
  #server({ path, methods }: PathRoutes): Serve {
    const wildcard = path.endsWith("/*");
    const tailAt = path.length - 1;
    const allow = ["OPTIONS", ...methods.keys()].join(",");
    const metricsOf = (row: RouteRow): RouteMetrics =>
      new RouteMetrics(this.#agent.metrics, row, this.#agent.config.nodeName);
    const wrapped = (row: RouteRow): RouteRow =>
      this.#parts.reduce((inner, part) => ({ ...inner, handle: part.wrap?.(inner) ?? inner.handle }), row);
    const served = new Map(
      [...methods].map(([method, row]) => [
        method as string,
        { row: wrapped(row), metrics: metricsOf(row), name: `${method} ${path}` },
      ]),
    );
    const { platform, resolver } = this.#agent;
    const turns = turnsOf(this.#agent.timers);
    return (request) => {
      const found = served.get(request.method) ?? (request.method === "HEAD" ? served.get("GET") : undefined);
      if (found === undefined) {
        if (request.method === "OPTIONS")
          return this.#dress(reply(200, ["Allow", allow, ...this.#cors.preflight(request, allow)], null));
        return this.#dress(textReply(405, `method ${request.method} not allowed`, ["Allow", allow]));
      }
      const { row, metrics, name } = found;
      const startedMs = platform.now();
      const { target } = request;
      const question = target.indexOf("?");
      const rawPath = question < 0 ? target : target.slice(0, question);
      const caller = new HttpCaller(request);
      const query = new QueryString(question < 0 ? "" : target.slice(question + 1));
      const idempotency = IdempotentWrite.of(request, query);
      try {
        const tail = wildcard ? decodeTail(rawPath.slice(tailAt)) : "";
        const context = new Context(this.#agent, caller, query, tail);
        context.startedMs = startedMs;
        context.api = this;
        context.idempotency = idempotency;
        idempotency?.begin(row.takesIdempotencyKey === true);
        refuseEnterprise(context);
        if (resolver !== null && question >= 0 && context.query.has("token")) resolver.warnings.tokenInQuery();
        const run = (): Reply | Promise<Reply> => turns.timed(name, () => row.handle(context));
        const loading = question < 0 ? null : loadPatternsFor(context.query.get("filter"));
        const answer = loading === null ? run() : loading.then(run);
        if (answer instanceof Promise)
          return answer.then(
            (late) => this.#answered(context, late, metrics, startedMs),
            (error) => this.#failed(caller, idempotency, error, metrics, startedMs),
          );
        return this.#answered(context, answer, metrics, startedMs);
      } catch (error) {
        return this.#failed(caller, idempotency, error, metrics, startedMs);
      }
    };
  }

  #answered(context: Context, answer: Reply, metrics: RouteMetrics, startedMs: number): Reply | Promise<Reply> {
    metrics.record(this.#agent.platform.now() - startedMs, answer.status < 400);
    const { kept, request, query, caller, idempotency } = context;
    caller.release?.();
    const shown = query.text !== "" && query.has("pretty") ? withFinalNewline(answer) : answer;
    const dressed = this.#dress(idempotency?.mark(shown) ?? shown);
    const large = isLarge(dressed);
    if (kept !== null) this.#cache.add(context, { reply: dressed, ...kept, metrics, large });
    return large && acceptsGzip(request) ? gzipped(dressed, this.#agent.platform.gzip) : dressed;
  }

  #failed(
    { request, release }: HttpCaller,
    idempotency: IdempotentWrite | null,
    error: unknown,
    metrics: RouteMetrics,
    startedMs: number,
  ): Reply {
    release?.();
    metrics.record(this.#agent.platform.now() - startedMs, false);
    const answer = errorReply(error, (cause) => {
      const fields = { method: request.method, url: shownTarget(request.target), error: cause };
      this.#agent.logs.log("error", "agent.http", "request failed: this is a bug", fields);
    });
    return this.#dress(idempotency?.mark(answer) ?? answer);
  }

  /** Adds the configured response headers and default policy. */
  #dress(answer: Reply): Reply {
    if (this.#dresser === null) return answer;
    return answer instanceof AgedReply ? answer.on(this.#dress(answer.origin)) : formOf(answer, this.#dresser);
  }
}

type Serve = (request: HttpRequest) => Reply | Promise<Reply>;

/** The routes of one path. Most agents use few, so `serve` and its metrics are built for the first request. */
interface PathRoutes {
  readonly path: string;
  readonly methods: Map<RouteMethod, RouteRow>;
  serve: Serve | null;
}

function byPath(rows: readonly RouteRow[]): Map<string, PathRoutes> {
  const paths = new Map<string, PathRoutes>();
  for (const row of rows) {
    const routes = paths.getOrInsertComputed(row.path, (path) => ({ path, methods: new Map(), serve: null }));
    routes.methods.set(row.method, row);
  }
  return paths;
}

const HEADER_NAME = /^[!#$%&'*+.^_`|~\dA-Za-z-]+$/;

/** Encodes a configured header, or drops it if its name is invalid. */
const wireHeader = ([name, value]: [string, string]): string[] =>
  HEADER_NAME.test(name) ? [name, headerValue(value)] : [];

/** The reply for an unknown path. It does not come from the API, so it lacks the API's headers. */
function notFound(request: HttpRequest): Reply {
  const { target } = request;
  if (pathOf(target) === "/") return plainText(200, NO_UI);
  return plainText(
    404,
    target.includes("/v1/")
      ? "Invalid URL path: not a recognized HTTP API endpoint\n"
      : "Invalid URL path: if attempting to use the HTTP API, ensure the path starts with '/v1/'\n",
  );
}
const NO_UI = "Consul Agent: UI disabled. To enable it, start the agent with -ui. The HTTP API begins with /v1/.\n";

const plainText = (status: number, body: string): Reply => ({
  status,
  headers: ["Content-Type", TEXT, "X-Content-Type-Options", "nosniff", "Vary", "Accept-Encoding"],
  body,
});

/** Refuses namespaces and partitions explicitly, instead of ignoring them. */
function refuseEnterprise(context: Context): void {
  if (context.query.text === "" && !hasEnterpriseHeader(context.request)) return;
  for (const [name, header, what] of ENTERPRISE) {
    if (context.request.header(header) !== null && context.request.header(header) !== "")
      throw new OperationalError(
        "invalid-request",
        `Invalid header: ${JSON.stringify(CANONICAL[header])} - ${what} are a Consul Enterprise feature`,
      );
    if (context.query.text.includes(name) && context.query.get(name))
      throw new OperationalError(
        "invalid-request",
        `Invalid query parameter: ${JSON.stringify(name)} - ${what} are a Consul Enterprise feature`,
      );
  }
}
const ENTERPRISE = [
  ["ns", "x-consul-namespace", "Namespaces"],
  ["partition", "x-consul-partition", "Partitions"],
] as const;
const hasEnterpriseHeader = (request: HttpRequest): boolean => ENTERPRISE.some((each) => request.header(each[1]));
const CANONICAL: Record<string, string> = {
  "x-consul-namespace": "X-Consul-Namespace",
  "x-consul-partition": "X-Consul-Partition",
};
