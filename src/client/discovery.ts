// Service discovery. An in-memory replica holds a service's healthy instances. `fetch` picks one, measures its latency,
// ejects failing instances, and retries on another instance when that is safe.
import type { BalancerOptions } from "./balancer.ts";
import { Balancer } from "./balancer.ts";
import type { Clock } from "./clock.ts";
import { either, within } from "./clock.ts";
import type { Instance, InstanceOptions } from "./instance.ts";
import type { ReplicaOptions, ReplicaParts } from "./replica.ts";
import { Replica } from "./replica.ts";
import type { ClientFetch, ReadOptions } from "./transport.ts";
import type { ServiceEntry } from "./types.ts";

/** Options for selecting, caching and calling instances. */
export interface DiscoverOptions
  extends
    ReplicaOptions,
    BalancerOptions,
    InstanceOptions,
    Pick<ReadOptions, "datacenter" | "token" | "consistency" | "filter" | "near" | "nodeMeta"> {
  /** Selects only instances that have all of these tags. */
  tag?: string | readonly string[];
  /** Set to false to include instances with warning or critical checks. */
  passing?: boolean;
  /** Used for requests to the instances. Defaults to the global `fetch`. */
  fetch?: ClientFetch;
}

/** The standard `fetch` options, plus retries and a timeout. */
export interface ServiceRequest extends RequestInit {
  /** Maximum number of retries. Default: 2. */
  retries?: number;
  /** Marks the request as safe to send twice, regardless of its method. Its body must not be a stream. */
  idempotent?: boolean;
  /** How long to wait for the response headers. Default: 30 s. */
  timeoutMs?: number;
  waitUntil?(promise: Promise<unknown>): void;
}

/** There is no instance to call. */
export class NoInstanceError extends Error {
  override readonly name: string = "NoInstanceError";
}

const IDEMPOTENT = /^(?:GET|HEAD|OPTIONS|PUT|DELETE)$/i;
/** Statuses that indicate a proxy error or an unavailable instance. */
const UNAVAILABLE = /^50[234]$/;
/** Matches each runtime's errors for a failed connection attempt, which means that nothing was sent. */
const NOT_SENT =
  /conn(ection ?)?refused|ENOTFOUND|EAI_AGAIN|(HOST|NET)UNREACH|CONNECT_TIMEOUT|dns error|unable to connect/i;
/** The retry budget. Each request earns a fifth of a retry, and at most ten retries accumulate. */
const BUDGET_MAX = 10;
const BUDGET_SHARE = 0.2;
const PAUSE_MS = 50;

/** Finds and calls the instances of one service. Returned by `discover`. */
export class Discovery extends Replica<ServiceEntry[], readonly Instance[]> {
  readonly name: string;
  readonly #balancer: Balancer;
  readonly #clock: Clock;
  readonly #options: DiscoverOptions;
  #budget = BUDGET_MAX;

  constructor(name: string, parts: ReplicaParts<ServiceEntry[], readonly Instance[]>, options: DiscoverOptions) {
    super(parts, options);
    this.name = name;
    this.#clock = parts.clock;
    this.#balancer = new Balancer(parts.clock, options);
    this.#options = options;
  }

  /** Picks the instance for the next request from memory. Returns null if none is known. */
  pick(tried?: ReadonlySet<string>): Instance | null {
    const { value } = this.lookup();
    // With `near`, the closest half counts as nearby. With neither `near` nor `zone`, all instances do.
    this.#balancer.update(
      value,
      this.#options.near === undefined ? value.length : Math.max(2, Math.ceil(value.length / 2)),
    );
    return this.#balancer.pick(tried);
  }

  /** Keys of the instances that are temporarily ejected after failures. */
  get ejected(): string[] {
    return this.#balancer.ejected;
  }

  /**
   * Sends the request to one instance. Retries on another if the request cannot have been received, or if it is
   * idempotent and either failed or got a 502, 503 or 504.
   * @throws NoInstanceError, the error from loading the instances, or the last attempt's error
   */
  async fetch(path: string, request: ServiceRequest = {}): Promise<Response> {
    const { retries = 2, idempotent, timeoutMs = 30_000, waitUntil, ...init } = request;
    // If no instance is known, wait for the refresh instead of running it in the background.
    const isKnown = this.lookup().value.length > 0;
    await this.ready({ signal: init.signal ?? undefined, waitUntil: isKnown ? waitUntil : undefined });
    // Streams (including Node's) and generators can be read only once.
    const isReplayable = !(Symbol.asyncIterator in Object(init.body));
    const isSafe = isReplayable && (idempotent ?? IDEMPOTENT.test(init.method ?? "GET"));
    this.#budget = Math.min(BUDGET_MAX, this.#budget + BUDGET_SHARE);
    const tried = new Set<string>();
    for (let attempt = 0; ; attempt += 1) {
      const instance = this.pick(tried);
      if (instance === null) throw new NoInstanceError(`no instance of ${this.name} is known`);
      if (tried.has(instance.key)) await this.#clock.sleep(PAUSE_MS * 2 ** attempt * this.#clock.random());
      init.signal?.throwIfAborted();
      tried.add(instance.key);
      const mayRetry = attempt < retries && this.#budget >= 1;
      try {
        const response = await this.#attempt(instance, path, init, timeoutMs);
        if (!mayRetry || !isSafe || !UNAVAILABLE.test(String(response.status))) return response;
        await response.body?.cancel();
      } catch (error) {
        if (init.signal?.aborted || !mayRetry || !(isSafe || (isReplayable && NOT_SENT.test(errorText(error)))))
          throw error;
      }
      this.#budget -= 1;
    }
  }

  async #attempt(instance: Instance, path: string, init: RequestInit, timeoutMs: number): Promise<Response> {
    const { fetch = globalThis.fetch } = this.#options;
    const done = this.#balancer.begin(instance);
    // Pass the caller's signal too, so that it can still abort the body after `within` has returned.
    const call = (late: AbortSignal): Promise<Response> =>
      fetch(`${instance.url}${path.startsWith("/") ? "" : "/"}${path}`, {
        ...init,
        signal: either(init.signal, late),
      });
    try {
      const response = await within(this.#clock, timeoutMs, init.signal, call);
      done(response.status < 500);
      return response;
    } catch (error) {
      done(init.signal?.aborted ? null : false);
      throw error;
    }
  }
}

/** Joins the messages and codes of an error and its causes. */
function errorText(error: unknown): string {
  const { code, cause, errors = [] } = error as { code?: string; cause?: unknown; errors?: unknown[] };
  const inner = cause ? [cause, ...errors] : errors;
  return [error, code, ...inner.map(errorText)].join(" ");
}
