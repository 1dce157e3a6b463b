// What all callers of one service share: its plan, which is the routes that its discovery chain gives, and the targets
// that the plan names. At the edge, one request must not wait for another's promise, so this holds only data and
// replicas.
import type { ChainTarget } from "../../types/discovery-chain.ts";
import type { Clock } from "../clock.ts";
import { within } from "../clock.ts";
import type { DiscoveryContext, Pool, Visit } from "../discovery/instance-pool.ts";
import { noInstance, RIGHTS } from "../discovery/no-instance.ts";
import type { Lookup, LookupOptions, Replica } from "../replica/replica.ts";
import type { ChangesOptions, ReplicaFeedCore, ReadyOptions } from "../replica/feed.ts";
import { RENEW_MS } from "../retries-and-timeouts.ts";
import { type Wakeup, wakeup } from "../wakeup.ts";
import type { ChainReply } from "./chain-transport.ts";
import type { RoutingPlan, PlannedRoute, PlannedSplit } from "./plan.ts";
import { planOf } from "./plan.ts";
import { messageOf, RoutingError } from "./routing-error.ts";
import type { SharedOptions, RoutingTarget } from "./targets.ts";
import { openTarget, targetKey } from "./targets.ts";

/** With watches, this many targets are loaded before a request needs them. With Consul, each takes a connection. */
const WATCHED_AHEAD_MAX = 16;
/** Without watches, a request refreshes this many of its route's splits. A Worker has six connections at a time. */
const REFRESHED_AHEAD_MAX = 4;
/** A request waits this long for a read that it can do without. */
const SPARE_MS = 1_000;
/** Without `waitUntil`, one request in this time waits for the targets that it does not need itself. */
const AHEAD_EVERY_MS = 60_000;

/** The routing state of one service. */
export class Router {
  readonly name: string;
  readonly chain: Replica<RoutingPlan | null>;
  readonly peek: () => Lookup<RoutingPlan | null>;
  /** Notified at each change that a watch brings. */
  readonly change: Wakeup = wakeup();
  readonly targets: Map<string, RoutingTarget> = new Map();
  /** The number of open `Discovery` objects. */
  holders = 0;
  isClosed = false;
  readonly #open: (target: ChainTarget, isRemote: boolean) => RoutingTarget;
  #plan: RoutingPlan | null = null;
  readonly #feed: ReplicaFeedCore<ChainReply>;
  readonly #clock: Clock;
  readonly #aheadAt = new WeakMap<PlannedRoute, number>();

  constructor(context: DiscoveryContext, feed: ReplicaFeedCore<ChainReply>, name: string, options: SharedOptions) {
    this.name = name;
    this.#feed = feed;
    this.#clock = context.clock;
    const decode = (reply: ChainReply): RoutingPlan => planOf(reply, (message) => this.#warn(message));
    [this.chain, this.peek] = feed.open<RoutingPlan | null>(planOf, decode, null, undefined, Router);
    // Nothing would stop a watch that starts after the end.
    this.#open = (target, isRemote) =>
      openTarget(context, target, isRemote, this.isClosed ? { ...options, background: false } : options);
    if (feed.background) void this.#follow(this.chain);
  }

  /** The current plan. Closes the targets that it no longer names. */
  plan(): RoutingPlan | null {
    const plan = this.peek().value;
    if (!plan || plan === this.#plan) return plan;
    this.#plan = plan;
    const named = new Set(targetsOf(plan).map(targetKey));
    for (const [key, { replica }] of this.targets)
      if (!named.has(key)) {
        this.targets.delete(key);
        void replica.close();
      }
    return plan;
  }

  /** Waits for the plan. @throws RoutingError, or the signal's reason */
  async loadPlan(options: LookupOptions): Promise<RoutingPlan> {
    const { error } = await this.chain.ready(options).catch((failure: unknown) => ({ error: failure }));
    options.signal?.throwIfAborted();
    const plan = this.plan();
    if (plan) return plan;
    throw new RoutingError(`the rules of ${this.name} could not be read: ${messageOf(error)}`, { cause: error });
  }

  /** A target of the current plan. The first call opens its replica. */
  target(given: ChainTarget): RoutingTarget {
    const key = targetKey(given);
    let target = this.targets.get(key);
    if (!target) {
      this.targets.set(key, (target = this.#open(given, given.Datacenter !== this.#plan?.datacenter)));
      if (target.pool.feed.background) void this.#follow(target.replica);
    }
    return target;
  }

  /**
   * Without watches, loads a route's other targets, so that a rare split and a failover are in memory in an outage.
   * Returns what the request must wait for. Never rejects.
   */
  refreshAhead(route: PlannedRoute, { signal, waitUntil }: LookupOptions): Promise<unknown> | undefined {
    const { now, sleep } = this.#clock;
    if (!waitUntil && (this.#feed.background || now() - (this.#aheadAt.get(route) ?? -Infinity) < AHEAD_EVERY_MS))
      return undefined;
    const splits = route.splits.slice(0, REFRESHED_AHEAD_MAX);
    const own = (all: ChainTarget[]): RoutingTarget[] =>
      [...new Set(all)].flatMap((each) => (each.Peer ? [] : this.target(each))).slice(0, REFRESHED_AHEAD_MAX);
    const firsts = own(splits.flatMap(({ targets }) => targets.slice(0, 1)));
    const failovers = own(splits.flatMap(({ targets }) => targets.slice(1)));
    const standBy = (targets: RoutingTarget[], inner?: AbortSignal): Promise<unknown>[] =>
      targets.flatMap(({ pool }) => pool.feed.standBy(inner) ?? []);
    if (waitUntil) {
      for (const { replica, pool } of firsts) if (!pool.feed.isPausing()) replica.lookup({ waitUntil });
      for (const loading of standBy(failovers)) waitUntil(loading);
      return undefined;
    }
    this.#aheadAt.set(route, now());
    const load = (inner: AbortSignal): Promise<unknown> => Promise.all(standBy([...firsts, ...failovers], inner));
    return within(sleep, SPARE_MS, signal, load).catch(() => {});
  }

  /**
   * Returns the first of a split's targets that has an instance, or null if the plan has changed meanwhile. A target is
   * loaded only if those before it have none. For a `visit`, instances that are down or tried are a last resort.
   * @throws NoInstanceError if all are known to be empty, RoutingError if one is unknown, or the signal's reason
   */
  async resolve(plan: RoutingPlan, split: PlannedSplit, options: ReadyOptions, visit?: Visit): Promise<Pool | null> {
    const unread: [ChainTarget, unknown][] = [];
    const own = split.targets.filter(({ Peer }) => !Peer);
    let mayLearnMore = !!options.waitUntil;
    for (const given of own) {
      const target = this.target(given);
      const { pool } = target;
      const { source, error } = target.peek();
      const hasFailed = source === "none" && !!error && own.length > 1 && mayBeSkipped(plan, split, given);
      let failure = error;
      mayLearnMore ||= !!error;
      // While a target cannot be read, it must not delay each request on its way to the next one.
      if (!hasFailed || !(pool.feed.background || options.waitUntil || pool.feed.isPausing()))
        await target.replica.ready(options).catch((cause: unknown) => (failure = cause));
      else if (pool.feed.background || !pool.feed.isPausing()) target.replica.lookup(options);
      options.signal?.throwIfAborted();
      if (this.plan() !== plan) return null;
      const known = target.peek();
      if (known.value.length && (!visit || pool.has(visit, true))) {
        for (const [skipped, cause] of unread) this.#warnOfSkipping(skipped, cause);
        for (const skipped of own.slice(0, own.indexOf(given))) this.#warnIfHidden(skipped);
        return pool;
      }
      if (known.source !== "none") continue;
      if (!mayBeSkipped(plan, split, given)) throw unreadable(given, failure);
      unread.push([given, failure]);
    }
    const pools = own.map((given) => this.target(given).pool);
    const lastResort =
      visit &&
      (pools.find((pool) => pool.has(visit, true)) ??
        pools.find((pool) => pool.has(visit)) ??
        pools.find((pool) => pool.instances().length));
    if (lastResort) return lastResort;
    if (mayLearnMore && !options.isUrgent) {
      // With nothing to call, wait for the refreshes instead of running them in the background or after a pause.
      const urgent = { ...options, isUrgent: true };
      await Promise.all([this.chain.ready(urgent), ...pools.map(({ feed }) => feed.renew(options, Infinity))]);
      return this.plan() === plan ? this.resolve(plan, split, urgent, visit) : null;
    }
    if (unread[0]) throw unreadable(...unread[0]);
    const peer = split.targets.find(({ Peer }) => Peer);
    if (peer) throw new RoutingError(`${this.name} leads to the peer ${peer.Peer}, which this client cannot call`);
    // Finding out why takes further reads. They are made only for a request, since no other error is shown to anybody.
    const whys = visit ? await Promise.all(pools.map((pool) => pool.explain(options.signal))) : [];
    // An instance may have come meanwhile.
    if (visit && pools.some((pool) => pool.instances().length)) return null;
    const names = own.map(({ ID }) => ID);
    throw noInstance(names, whys);
  }

  /**
   * After an instance of `from` was unreachable, reads the lists and the rules again, since a deployment may have
   * changed them. Returns the pool in which to go on, or null if the plan has changed.
   */
  async moveOn(
    plan: RoutingPlan,
    split: PlannedSplit,
    from: Pool,
    options: LookupOptions,
    visit: Visit,
  ): Promise<Pool | null> {
    const targets = split.targets.flatMap((given) => (given.Peer ? [] : this.target(given)));
    const renew = (some: RoutingTarget[], signal?: AbortSignal): Promise<unknown> =>
      Promise.all(some.map(({ pool }) => pool.renew({ ...options, signal })));
    if (targets.some(({ pool }) => pool.has(visit, true))) {
      // Another instance is at hand, so the servers must not hold the request up.
      const own = targets.filter(({ pool }) => pool === from && !pool.feed.isAway());
      await within(this.#clock.sleep, SPARE_MS, options.signal, (inner) => renew(own, inner)).catch(() => {});
    } else await Promise.all([renew(targets, options.signal), this.#feed.renew(options, RENEW_MS)]);
    if (this.plan() !== plan) return null;
    const open = targets.find(({ pool }) => pool.has(visit, true)) ?? targets.find(({ pool }) => pool.has(visit));
    return open?.pool ?? from;
  }

  /** Stops the watches. What is in memory stays usable. */
  async close(): Promise<void> {
    this.isClosed = true;
    this.change.notify();
    await Promise.all([this.chain.close(), ...[...this.targets.values()].map(({ replica }) => replica.close())]);
  }

  async #follow(replica: Replica<unknown>): Promise<void> {
    for await (const _ of replica.changes({ isPassive: true } as ChangesOptions)) {
      const plan = replica === this.chain && this.plan();
      if (plan) for (const target of targetsOf(plan).slice(0, WATCHED_AHEAD_MAX)) this.target(target);
      this.change.notify();
    }
  }

  #warnOfSkipping(given: ChainTarget, cause: unknown): void {
    const target = this.target(given);
    if (!target.hasWarned) this.#warn(`failing over, because ${given.ID} could not be read: ${messageOf(cause)}`);
    target.hasWarned = true;
  }

  /** ACLs make a target look empty, so a failover would otherwise have no visible cause. */
  #warnIfHidden(given: ChainTarget): void {
    const target = this.target(given);
    const { source, value } = target.peek();
    if (target.wasAskedWhy || source !== "server" || value.length) return;
    target.wasAskedWhy = true;
    if (target.pool.feed.filteredByAcls()) this.#warn(`failing over, because ACLs hide ${given.ID}${RIGHTS}`);
  }

  #warn(message: string): void {
    console.warn(`routing to ${this.name}: ${message}`);
  }
}

/** Whether a target that cannot be read is passed over. Trouble with the local servers is no reason to fail over. */
export const mayBeSkipped = ({ datacenter }: RoutingPlan, { targets }: PlannedSplit, target: ChainTarget): boolean =>
  target !== targets[0] || target.Datacenter !== datacenter;

const unreadable = ({ ID }: ChainTarget, cause: unknown): RoutingError =>
  new RoutingError(`the instances of ${ID} could not be read: ${messageOf(cause)}`, { cause });

/** The targets that a plan can call, those of most requests first. */
function targetsOf({ fallback, routes }: RoutingPlan): ChainTarget[] {
  const splits = [fallback, ...routes].flatMap((route) => route.splits);
  const all = [...splits.map(({ targets }) => targets[0] as ChainTarget), ...splits.flatMap(({ targets }) => targets)];
  return [...new Set(all)].filter(({ Peer }) => !Peer);
}
