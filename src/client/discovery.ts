// Service discovery. An in-memory replica holds a service's healthy instances. `fetch` picks one, measures its latency,
// ejects failing instances, and retries on another instance when that is safe.
import type { BalancerOptions } from "./balancer.ts";
import { balancer } from "./balancer.ts";
import type { Clock } from "./clock.ts";
import { either, within } from "./clock.ts";
import type { Instance, InstanceOptions } from "./instance.ts";
import { instanceOf, rooted } from "./instance.ts";
import { BUDGET_MAX, BUDGET_SHARE, CALL_MS, GATEWAY_STATUSES, PAUSE_MS, RETRIES } from "./retries-and-timeouts.ts";
import type { LookupOptions, Replica, ReplicaOptions } from "./replica.ts";
import type { FeedOf } from "./replica-registry.ts";
import type { ClientFetch, ReadOptions } from "./transport.ts";
import { callFetch, isStream, segment } from "./transport.ts";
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
  /** Sends the requests to the instances: a function, or a service binding. Defaults to the global `fetch`. */
  fetch?: ClientFetch | { fetch: ClientFetch };
}

/** The standard `fetch` options, plus retries and a timeout. */
export interface ServiceRequest extends RequestInit {
  /** Maximum number of retries. Default: 2. */
  retries?: number;
  /** Marks the request as safe to send twice, regardless of its method. Its body must not be a stream. */
  idempotent?: boolean;
  /** How long to wait for the response headers. Default: 30 s. */
  timeoutMs?: number;
  /** Keeps a refresh of the instances alive after the response. */
  waitUntil?(promise: Promise<unknown>): void;
}

/** There is no instance to call. */
export class NoInstanceError extends Error {
  override readonly name: string = "NoInstanceError";
}

/** The methods that are safe to send twice. */
export const IDEMPOTENT: RegExp = /^(GET|HEAD|OPTIONS|PUT|DELETE)$/i;
/** Matches each runtime's errors for a failed connection attempt, which means that nothing was sent. */
export const NOT_SENT: RegExp =
  /conn(ection ?)?refused|ENOTFOUND|EAI_AGAIN|(HOST|NET)UNREACH|CONNECT_TIMEOUT|dns error|unable to connect/i;

/** Finds and calls the instances of one service. Returned by `discover`. */
export interface Discovery extends Replica<readonly Instance[]> {
  readonly name: string;
  /** Keys of the instances that are temporarily ejected after failures. */
  readonly ejected: string[];
  /** Picks the instance for the next request from memory. Returns null if none is known. */
  pick(tried?: ReadonlySet<string>): Instance | null;
  /**
   * Sends the request to one instance. Retries on another if the request cannot have been received, or if it is
   * idempotent and either failed or got a 502, 503 or 504, or Cloudflare's 521, 523, 525 or 526.
   * @throws NoInstanceError, the error from loading the instances, or the last attempt's error
   */
  fetch(path: string, request?: ServiceRequest): Promise<Response>;
}

type WaitUntil = LookupOptions["waitUntil"];

/** Implements the client's `discover`. */
export function discover(
  feedOf: FeedOf,
  clock: Clock,
  clientWaitUntil: WaitUntil,
  name: string,
  { fetch, waitUntil, ...options }: DiscoverOptions = {},
): Discovery {
  const { tag, passing = true } = options;
  const feed = feedOf<ServiceEntry[]>(`health/service/${segment(name)}`, { passing, tag }, options);
  // Callers with another `fetch` or `waitUntil` get another object, but share what is known about the instances.
  const loads = feed.shared(balancer, () => ({ ...balancer(clock, options), budget: BUDGET_MAX }));
  const key = waitUntil ? {} : (fetch ?? feed);
  return feed.shared(key, (): Discovery => {
    const decode = (entries: ServiceEntry[]): readonly Instance[] => entries.map((entry) => instanceOf(entry, options));
    const [replica, peek] = feed.open(instanceOf, decode, [], waitUntil ?? clientWaitUntil, key);
    return {
      ...replica,
      name,
      get ejected() {
        return loads.ejected();
      },
      pick: (tried) => loads.pick(replica.lookup().value, tried),
      async fetch(path, { retries = RETRIES, idempotent, timeoutMs = CALL_MS, waitUntil: later, ...init } = {}) {
        const { signal, body, method = "GET" } = init;
        // If no instance is known, wait for the refresh instead of running it in the background.
        await replica.ready({ signal, waitUntil: peek().value.length ? later : null } as LookupOptions);
        const isSafe = idempotent ?? IDEMPOTENT.test(method);
        const tried = new Set<string>();
        loads.budget = Math.min(BUDGET_MAX, loads.budget + BUDGET_SHARE);
        for (let attempt = 0; ; attempt++, loads.budget--) {
          const instance = loads.pick(peek().value, tried);
          if (!instance) {
            const hint = (await feed.filteredByAcls()) ? ": the token needs service:read and node:read" : "";
            throw new NoInstanceError(`no instance of ${name} is known${hint}`);
          }
          if (tried.has(instance.key)) await clock.sleep(PAUSE_MS * 2 ** attempt * clock.random());
          tried.add(instance.key);
          const mayRetry = attempt < retries && loads.budget >= 1 && !isStream(body);
          const done = loads.begin(instance);
          try {
            // Pass the caller's signal too, so that it can still abort the body after `within` has returned.
            const response = await within(clock.sleep, timeoutMs, signal, (late) =>
              callFetch(fetch, instance.url + rooted(path), { ...init, signal: signal ? either(late, signal) : late }),
            );
            done(response.status < 500);
            if (!mayRetry || !isSafe || !GATEWAY_STATUSES.includes(response.status)) return response;
            response.body?.cancel().catch(() => {});
          } catch (error) {
            done(signal?.aborted ? null : false);
            if (signal?.aborted || !mayRetry || !(isSafe || NOT_SENT.test(errorText(error)))) throw error;
          }
        }
      },
    };
  });
}

/** Joins the messages and codes of an error and its causes. */
export function errorText(error: unknown): string {
  const { code, cause, errors = [] } = error as { code?: string; cause?: unknown; errors?: unknown[] };
  return [error, code, cause && errorText(cause), errors.map(errorText)].join();
}
