// Service discovery. An in-memory replica holds a service's healthy instances. `fetch` picks one, measures its latency,
// ejects failing instances, and retries on another instance when that is safe.
import type { Rules } from "./attempts.ts";
import { IDEMPOTENT, isGatewayError, sendToPool, visitOf } from "./attempts.ts";
import type { BalancerOptions } from "./balancer.ts";
import type { Instance, InstanceOptions } from "./instance.ts";
import { instanceOf } from "./instance.ts";
import type { DiscoveryContext } from "./instance-pool.ts";
import { poolOf } from "./instance-pool.ts";
import { noInstance } from "./no-instance.ts";
import { CALL_MS } from "../retries-and-timeouts.ts";
import type { Replica, ReplicaOptions } from "../replica/replica.ts";
import type { ReadyOptions } from "../replica/feed.ts";
import type { ServiceRequest } from "./standard-fetch.ts";
import { standardFetch } from "./standard-fetch.ts";
import type { ClientFetch, ReadOptions } from "../transport.ts";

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
  /**
   * Sends the requests to the instances, except those that the client's `network` carries: a function, or a service
   * binding. Defaults to the global `fetch`.
   */
  fetch?: ClientFetch | { fetch: ClientFetch };
}

/** Finds and calls the instances of one service. Returned by `discover`. */
export interface Discovery extends Replica<readonly Instance[]> {
  readonly name: string;
  /** Keys of the instances that are temporarily ejected after failures (outlier detection). */
  readonly ejected: string[];
  /** Picks the instance for the next request from memory. Returns null if none is known. */
  pick(tried?: ReadonlySet<string>): Instance | null;
  /**
   * Sends the request to one instance. Retries on another if the request cannot have been received, or if it is
   * idempotent and either failed or got a 502, 503 or 504, or Cloudflare's 521, 523, 525 or 526.
   * It can stand in for the standard `fetch`, also unbound. A URL's scheme, host and port are ignored.
   * @throws NoInstanceError, the error from loading the instances, or the last attempt's error
   */
  fetch(this: void, input: string | URL | Request, request?: ServiceRequest): Promise<Response>;
}

/** Implements the client's `discover`. */
export function discover(
  context: DiscoveryContext,
  name: string,
  { fetch, waitUntil, ...options }: DiscoverOptions = {},
): Discovery {
  const { clock } = context;
  const pool = poolOf(context, name, options, options.passing ?? true);
  const { feed, loads } = pool;
  // Callers with another `fetch` or `waitUntil` get another object, but share what is known about the instances.
  const key = waitUntil ? {} : (fetch ?? feed);
  const defaultWaitUntil = waitUntil ?? context.waitUntil;
  return feed.shared(key, (): Discovery => {
    const [replica] = feed.open(instanceOf, pool.decode, [], defaultWaitUntil, key);
    return {
      ...replica,
      name,
      get ejected() {
        return loads.ejected();
      },
      pick: (tried) => loads.pick(replica.lookup().value, tried),
      fetch: standardFetch(clock.sleep, async (path, request = {}) => {
        const { retries, idempotent, timeoutMs = CALL_MS, waitUntil: later, ...init } = request;
        const { signal, body, method = "GET" } = init;
        const lookup = { signal: signal ?? undefined, waitUntil: later ?? defaultWaitUntil };
        // If no instance is known, wait for the refresh instead of running it in the background.
        await replica.ready({ ...lookup, isUrgent: !pool.instances().length } as ReadyOptions);
        if (!pool.instances().length) await feed.renew(lookup, Infinity);
        if (!pool.instances().length) {
          const why = await pool.explain(lookup.signal);
          // An instance may have come meanwhile.
          if (!pool.instances().length) throw noInstance([name], [why]);
        }
        const isSafe = idempotent ?? IDEMPOTENT.test(method);
        const rules: Rules = {
          visit: visitOf(isSafe, body, retries),
          retries,
          attemptMs: timeoutMs,
          isRetried: (outcome) => (isSafe || outcome === "not-sent") && isGatewayError(outcome),
          choose: (_, instances, avoided) => loads.pick(instances, avoided) as Instance,
          moveOn: () => pool.renew(lookup).then(() => pool),
        };
        return sendToPool(fetch, clock, pool, path, init, rules);
      }),
    };
  });
}
