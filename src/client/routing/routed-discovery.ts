// A `Discovery` that obeys the service's discovery chain.
import { IDEMPOTENT, visitOf } from "../discovery/attempts.ts";
import type { Clock } from "../clock.ts";
import { asyncDispose, within } from "../clock.ts";
import type { DiscoverOptions, Discovery } from "../discovery/discovery.ts";
import { NoInstanceError } from "../discovery/no-instance.ts";
import type { Instance } from "../discovery/instance.ts";
import type { DiscoveryContext, Pool } from "../discovery/instance-pool.ts";
import { standardFetch } from "../discovery/standard-fetch.ts";
import type { Lookup, LookupOptions } from "../replica/replica.ts";
import { segment } from "../transport.ts";
import { FRESH_MS, TICK_MS } from "../retries-and-timeouts.ts";
import { send } from "./call.ts";
import type { ChainReply } from "./chain-transport.ts";
import { CHAINS } from "./chain-transport.ts";
import { weighted } from "./choice.ts";
import { askedOf, loadEngine } from "./matching.ts";
import type { RoutingPlan, PlannedSplit } from "./plan.ts";
import { mayBeSkipped, Router } from "./router.ts";
import type { RoutingTarget } from "./targets.ts";
import { pickerOf } from "./targets.ts";

/**
 * Its `fetch` obeys the rules, and can also throw `RoutingError`. `lookup`, `ready`, `changes` and `pick` have no
 * request to match, so they give the instances of a request that meets no route's conditions.
 */
export interface RoutedDiscovery extends Discovery {
  /** What this client does not obey in the current rules. Each is also logged. */
  readonly warnings: string[];
}

/** Ends the attempts of a request whose rules have changed meanwhile. It then starts again. */
const REPLANNED: object = {};

type Instances = Lookup<readonly Instance[]>;

/** Implements the routing client's `discover`. */
export function discoverRouted(
  context: DiscoveryContext,
  name: string,
  { fetch, waitUntil, ...options }: DiscoverOptions = {},
): RoutedDiscovery {
  const feed = context.feedOf<ChainReply>(CHAINS + segment(name), {}, options);
  const router = feed.shared(Router, () => new Router(context, feed, name, options));
  const make = (forget?: () => void): RoutedDiscovery =>
    routedDiscovery(
      router,
      context.clock,
      { fetch, waitUntil: waitUntil ?? context.waitUntil, freshMs: options.freshMs },
      forget,
    );
  // Callers with another `fetch` or `waitUntil` get another object, but share the router.
  if (waitUntil) return make();
  const made = feed.shared(router, () => new WeakMap<object, RoutedDiscovery>());
  const key = fetch ?? feed;
  if (!made.has(key))
    made.set(
      key,
      make(() => made.delete(key)),
    );
  return made.get(key) as RoutedDiscovery;
}

function routedDiscovery(
  router: Router,
  clock: Clock,
  { fetch, waitUntil: defaultWaitUntil, freshMs = FRESH_MS }: DiscoverOptions,
  forget?: () => void,
): RoutedDiscovery {
  const settled = ({ signal, waitUntil = defaultWaitUntil }: LookupOptions = {}): LookupOptions => ({
    signal,
    waitUntil,
  });
  let isReleased = false;
  router.holders++;
  const close = async (): Promise<void> => {
    if (isReleased) return;
    isReleased = true;
    forget?.();
    router.change.notify();
    if (!--router.holders) await router.close();
  };
  const ready = async (given?: LookupOptions): Promise<Instances> => {
    const options = settled(given);
    const plan = await router.loadPlan(options);
    const targets = await Promise.all(
      plan.fallback.splits.map((split) =>
        router.resolve(plan, split, options).catch((error: unknown) => {
          if (!(error instanceof NoInstanceError)) throw error;
        }),
      ),
    );
    return targets.includes(null) ? ready(given) : instancesOf(router);
  };
  return {
    name: router.name,
    get warnings() {
      return [...(router.plan()?.warnings ?? [])];
    },
    get ejected() {
      return [...new Set([...router.targets.values()].flatMap(({ pool }) => pool.loads.ejected()))];
    },
    lookup: (given) => instancesOf(router, settled(given)),
    ready,
    pick(tried) {
      router.chain.lookup(settled());
      const splits = router.plan()?.fallback.splits;
      const split = splits && weighted(splits, clock.random());
      const target = split && walk(router, split, settled()).target;
      return target ? pickerOf(target.pool, clock)(target.peek().value, split.policy, "", tried) : null;
    },
    async *changes({ signal } = {}) {
      let shown: readonly Instance[] | undefined;
      const isOver = (): boolean => isReleased || router.isClosed || !!signal?.aborted;
      while (!isOver()) {
        await ready({ signal }).catch(() => {});
        if (isOver()) return;
        const current = instancesOf(router);
        if (current.source !== "none" && current.value !== shown) {
          shown = current.value;
          yield current;
        } else {
          // A target without a watch does not announce its changes, and those with one must stay in use.
          await within(clock.sleep, Math.min(freshMs, TICK_MS), signal, router.change.wait).catch(() => {});
        }
      }
    },
    fetch: standardFetch(clock.sleep, async (path, { waitUntil, ...request } = {}) => {
      const options = settled({ signal: request.signal ?? undefined, waitUntil });
      const headers = new Headers(request.headers);
      const asked = askedOf(router.name, path, request.method ?? "GET", headers);
      const visit = visitOf(request.idempotent ?? IDEMPOTENT.test(asked.method), request.body, request.retries);
      for (;;) {
        const plan = await router.loadPlan(options);
        if (plan.hasPatterns) await loadEngine();
        if (router.plan() !== plan) continue;
        const route = plan.routes.find(({ matches }) => matches(asked)) ?? plan.fallback;
        const split = weighted(route.splits, clock.random());
        const pool = await router.resolve(plan, split, options, visit);
        if (!pool?.instances().length || router.plan() !== plan) continue;
        const moveOn = async (from: Pool, leftMs: number): Promise<Pool> => {
          const next = await within(clock.sleep, leftMs, options.signal, (signal) =>
            router.plan() === plan
              ? router.moveOn(plan, split, from, { ...options, signal }, visit)
              : Promise.resolve(null),
          );
          if (!next) throw REPLANNED;
          return next;
        };
        const ahead = router.refreshAhead(route, options);
        try {
          return await send(fetch, clock, { asked, route, split, pool, visit, moveOn }, { ...request, headers });
        } catch (error) {
          if (error !== REPLANNED) throw error;
        } finally {
          await ahead;
        }
      }
    }),
    close,
    [asyncDispose]: close,
  };
}

/** Finds a split's target in memory, and returns all that it has looked at. Without `options`, refreshes nothing. */
function walk(
  router: Router,
  split: PlannedSplit,
  options?: LookupOptions,
): { seen: Instances[]; target?: RoutingTarget } {
  const seen: Instances[] = [];
  for (const given of split.targets.filter(({ Peer }) => !Peer)) {
    const target = router.target(given);
    const known = options ? target.replica.lookup(options) : target.peek();
    seen.push(known);
    if (known.value.length) return { seen, target };
    // A target that is still loading may have instances, so the next one must not take over.
    if (known.source === "none" && !(known.error && mayBeSkipped(router.plan() as RoutingPlan, split, given))) break;
  }
  return { seen };
}

/** The last list of each router, and what it was made of. It stays the same object while those do. */
const lists = new WeakMap<Router, { parts: (readonly Instance[])[]; value: readonly Instance[] }>();

/** The instances of the route without conditions. They are as old and as stale as the worst of their sources. */
function instancesOf(router: Router, options?: LookupOptions): Instances {
  const chain = options ? router.chain.lookup(options) : router.peek();
  const walks = (router.plan()?.fallback.splits ?? []).map((split) => walk(router, split, options));
  const parts = walks.flatMap(({ target }) => (target ? [target.peek().value] : []));
  let list = lists.get(router);
  if (list?.parts.length !== parts.length || list.parts.some((part, at) => part !== parts[at]))
    lists.set(router, (list = { parts, value: [...new Map(parts.flat().map((each) => [each.key, each])).values()] }));
  const all = [chain, ...walks.flatMap(({ seen }) => seen)];
  const isLoaded = !!chain.value && (!!parts.length || all.every(({ source }) => source !== "none"));
  return {
    value: list.value,
    ageMs: all.reduce((oldest, { ageMs }) => Math.max(oldest, ageMs), 0),
    stale: all.some(({ stale }) => stale),
    error: all.find(({ error }) => error)?.error ?? null,
    index: all.reduce((highest, { index }) => (index > highest ? index : highest), chain.index),
    source: isLoaded ? (all.some(({ source }) => source === "storage") ? "storage" : "server") : "none",
  };
}
