// A pool here is the instances of one service, or of one target of a mesh route, with what calls have shown about them.
// The catalog's list alone is not enough. It learns of a dead instance only after seconds, so the pool marks an
// unreachable instance as down at once. And right after an outage it may list no instance though all are alive, so the
// pool then keeps the former list for a while.
import type { Balancer, BalancerOptions } from "./balancer.ts";
import { balancer } from "./balancer.ts";
import type { Clock } from "../clock.ts";
import type { Instance, InstanceOptions } from "./instance.ts";
import { instanceOf } from "./instance.ts";
import { type Explain, explainer, FORBIDDEN, RIGHTS } from "./no-instance.ts";
import { reachOf } from "./private-network.ts";
import type { LookupOptions, ReplicaOptions } from "../replica/replica.ts";
import type { ReplicaFeedCore } from "../replica/feed.ts";
import type { FeedOf } from "../replica/registry.ts";
import { BUDGET_MAX, DOWN_MAX_MS, DOWN_MS, DOWN_RISKY_MS, FORMER_MS, RENEW_MS } from "../retries-and-timeouts.ts";
import type { ReadOptions, TransportOptions } from "../transport.ts";
import { segment } from "../transport.ts";
import type { ServiceEntry } from "../types.ts";

/** What `discover` gets from its client. */
export interface DiscoveryContext {
  readonly feedOf: FeedOf;
  readonly clock: Clock;
  readonly waitUntil: LookupOptions["waitUntil"];
  readonly network: TransportOptions["fetch"];
}

/** How an attempt failed: before anything was sent, or with any other error. */
export type Failure = "not-sent" | "broken";

/** One request on its way through instances. */
export interface Visit {
  /** The `placeOf` each instance that it has tried. */
  readonly tried: Set<string>;
  /** Whether it could go on to another instance after this failure. */
  survives(failure: Failure): boolean;
}

/**
 * An instance's key together with its address. A deployment may move an instance under the same key, and what was
 * learnt about the old address then does not apply.
 */
export const placeOf = ({ key, url }: Instance): string => key + url;

/** The instances of a service. All callers who ask for it with the same options share one pool. */
export interface Pool {
  readonly feed: ReplicaFeedCore<ServiceEntry[]>;
  readonly loads: Balancer;
  /** Carries the calls to private addresses. With it, the pool leaves out instances at forbidden ones. */
  readonly network: DiscoveryContext["network"];
  /** How many retries are left. */
  budget: number;
  /** The feed's decoder. */
  readonly decode: (entries: ServiceEntry[]) => readonly Instance[];
  /** The listed instances. Shortly after an outage, if none is listed, those that were. */
  instances(): readonly Instance[];
  /** The keys of the instances that the request has tried and, with `isStrict`, of those that are down. */
  avoided(visit: Visit, isStrict?: boolean): Set<string>;
  /** Whether an instance is left that is not avoided. */
  has(visit: Visit, isStrict?: boolean): boolean;
  /** Notes an attempt's start. Call the result with the failure if the instance was unreachable, or else with null. */
  begin(instance: Instance): (failure: Failure | null) => void;
  /** Reads the list again, unless it is recent and has been read since the last instance went down. */
  renew(options: LookupOptions): Promise<unknown>;
  readonly explain: Explain;
}

type PoolOptions = ReplicaOptions & BalancerOptions & InstanceOptions & ReadOptions;

/** Returns the pool of a service. `isCalled` may leave out entries. */
export function poolOf(
  context: DiscoveryContext,
  name: string,
  options: PoolOptions & { tag?: string | readonly string[] },
  passing: boolean | undefined,
  isCalled: (entry: ServiceEntry) => boolean = () => true,
): Pool {
  const path = `health/service/${segment(name)}`;
  const hiding = { message: `ACLs hide instances of ${name}${RIGHTS}` };
  const feed = context.feedOf<ServiceEntry[]>(path, { passing, tag: options.tag }, options, undefined, hiding);
  return feed.shared(poolOf, () => newPool(feed, context, name, options, isCalled));
}

function newPool(
  feed: ReplicaFeedCore<ServiceEntry[]>,
  { clock, network }: DiscoveryContext,
  name: string,
  options: PoolOptions,
  isCalled: (entry: ServiceEntry) => boolean,
): Pool {
  const { now } = clock;
  let listed: readonly Instance[] = [];
  /** The last list that was not empty. It stands in for an empty one until `formerUntil`. */
  let former = listed;
  let formerUntil = -Infinity;
  /** The unreachable instances by their place: when each first failed, when it was last tried, and how it failed. */
  const down = new Map<string, [since: number, at: number, failure: Failure]>();
  /** When an instance last went down. */
  let lostAt = -Infinity;
  /** Made by the first call that finds no instance, and dropped when there is one again. */
  let explain: Explain | undefined;
  /** The keys of the instances that are left out for their address. */
  let forbidden = new Set<string>();

  const instances = (): readonly Instance[] => (listed.length || now() > formerUntil ? listed : former);
  /**
   * Whether a request should avoid this instance because it was unreachable. After a pause, a request's first attempt
   * may try it again, to find out whether it is back. The pause grows with the time that it has been down. For a
   * request that could not go on to another instance after such a failure, it is `DOWN_RISKY_MS`.
   */
  const isDown = (place: string, visit: Visit): boolean => {
    const mark = down.get(place);
    if (!mark) return false;
    const [since, at, failure] = mark;
    const pauseMs = visit.survives(failure) ? Math.min(DOWN_MS + at - since, DOWN_MAX_MS) : DOWN_RISKY_MS;
    return visit.tried.size > 0 || now() - at < pauseMs;
  };
  const avoided: Pool["avoided"] = (visit, isStrict) => {
    const isAvoided = (place: string): boolean => visit.tried.has(place) || (!!isStrict && isDown(place, visit));
    const some = visit.tried.size || down.size ? instances().filter((each) => isAvoided(placeOf(each))) : [];
    return new Set(some.map(({ key }) => key));
  };
  return {
    feed,
    loads: balancer(clock, options),
    network,
    budget: BUDGET_MAX,
    decode(entries) {
      const all = entries.filter(isCalled).map((entry) => instanceOf(entry, options));
      const leftOut = all.filter(({ url }) => network && reachOf(`${url}/`) === "forbidden");
      for (const { key } of leftOut)
        if (!forbidden.has(key))
          console.warn(`proconsul: ${JSON.stringify(key)} of ${name} is left out${FORBIDDEN[1]}`);
      forbidden = new Set(leftOut.map(({ key }) => key));
      const next = all.filter(({ key }) => !forbidden.has(key));
      if (listed.length && !next.length) [former, formerUntil] = [listed, feed.backAt() + FORMER_MS];
      if (next.length) explain = undefined;
      const places = new Set(next.map(placeOf));
      for (const place of down.keys()) if (!places.has(place)) down.delete(place);
      return (listed = next);
    },
    instances,
    avoided,
    has: (visit, isStrict) => avoided(visit, isStrict).size < instances().length,
    begin(instance) {
      const place = placeOf(instance);
      const mark = down.get(place);
      // This attempt tests whether a down instance is back. Restart the pause, so that other requests keep away.
      if (mark) mark[1] = now();
      return (failure) => {
        if (failure) down.set(place, [down.get(place)?.[0] ?? (lostAt = now()), now(), failure]);
        else down.delete(place);
      };
    },
    renew: (given) => feed.renew(given, Math.min(RENEW_MS, now() - lostAt)),
    explain: async (signal) =>
      forbidden.size ? FORBIDDEN : (explain ??= explainer(feed, clock, name, options))(signal),
  };
}
