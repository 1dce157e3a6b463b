// What all callers of one service share: its plan, and the targets that the plan names. It holds only data and
// replicas, never a promise of one request.
import type { ChainTarget, DiscoveryChain } from "../../types/discovery-chain.ts";
import type { Clock } from "../clock.ts";
import { NoInstanceError } from "../discovery.ts";
import type { Lookup, LookupOptions, Replica } from "../replica.ts";
import type { Feed } from "../replica-feed.ts";
import type { FeedOf } from "../replica-registry.ts";
import type { Plan, Route, Split } from "./plan.ts";
import { planOf } from "./plan.ts";
import { messageOf, RoutingError } from "./routing-error.ts";
import type { SharedOptions, Target } from "./targets.ts";
import { openTarget, targetKey } from "./targets.ts";

/** With watches, this many targets are loaded before a request needs them. Each watch takes a connection. */
const WATCHED_AHEAD_MAX = 16;
/** Without watches, a request refreshes this many of its route's splits. A Worker has six connections at a time. */
const REFRESHED_AHEAD_MAX = 4;
const RIGHTS = ": the token needs service:read and node:read";

/** The reply of `/v1/discovery-chain`. */
export interface ChainReply {
  Chain: DiscoveryChain;
}

/** The routing state of one service. */
export class Router {
  readonly name: string;
  readonly chain: Replica<Plan | null>;
  readonly peek: () => Lookup<Plan | null>;
  /** Called at each change that a watch brings. */
  readonly listeners: Set<() => void> = new Set();
  readonly targets: Map<string, Target> = new Map();
  /** The number of open `Discovery` objects. */
  holders = 0;
  isClosed = false;
  readonly #open: (target: ChainTarget, isRemote: boolean) => Target;
  #plan: Plan | null = null;
  #wasRefused = false;

  constructor(feedOf: FeedOf, clock: Clock, feed: Feed<ChainReply>, name: string, options: SharedOptions) {
    this.name = name;
    const decode = ({ Chain }: ChainReply): Plan => planOf(Chain, (message) => this.#warn(message));
    [this.chain, this.peek] = feed.open<Plan | null>(planOf, decode, null, undefined, Router);
    // Nothing would stop a watch that starts after the end.
    const mayWatch = (): boolean => feed.background && !this.isClosed;
    this.#open = (target, isRemote) =>
      openTarget(feedOf, clock, target, isRemote, mayWatch() ? options : { ...options, background: false });
    if (feed.background) void this.#follow(this.chain);
  }

  /** The current plan. Closes the targets that it no longer names. */
  plan(): Plan | null {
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
  async loadPlan(options: LookupOptions): Promise<Plan> {
    const { error } = await this.chain.ready(options).catch((failure: unknown) => ({ error: failure }));
    options.signal?.throwIfAborted();
    const plan = this.plan();
    // Unlike an outage, this does not pass by itself.
    const isRefused = !!plan && error instanceof RoutingError;
    if (isRefused && !this.#wasRefused) this.#warn(`keeping the old rules: ${messageOf(error)}`);
    this.#wasRefused = isRefused;
    if (plan) return plan;
    throw new RoutingError(`the rules of ${this.name} could not be read: ${messageOf(error)}`, { cause: error });
  }

  /** A target of the current plan. The first call opens its replica. */
  target(given: ChainTarget): Target {
    const key = targetKey(given);
    let target = this.targets.get(key);
    if (!target) {
      this.targets.set(key, (target = this.#open(given, given.Datacenter !== this.#plan?.datacenter)));
      if (target.feed.background) void this.#follow(target.replica);
    }
    return target;
  }

  /** Loads the first targets of a route's splits after the response, so that a rare one is in memory too. */
  refreshAhead({ splits }: Route, { waitUntil }: LookupOptions): void {
    if (!waitUntil) return;
    for (const { targets } of splits.slice(0, REFRESHED_AHEAD_MAX))
      if (targets[0] && !targets[0].Peer) this.target(targets[0]).replica.lookup({ waitUntil });
  }

  /**
   * Returns the first of a split's targets that has an instance, or null if the plan has changed meanwhile. A target is
   * loaded only if those before it have none.
   * @throws NoInstanceError if all are known to be empty, RoutingError if one is unknown, or the signal's reason
   */
  async resolve(plan: Plan, split: Split, options: LookupOptions): Promise<Target | null> {
    const unread: [ChainTarget, unknown][] = [];
    const own = split.targets.filter(({ Peer }) => !Peer);
    for (const given of own) {
      const target = this.target(given);
      const { source, error } = target.peek();
      const hasFailed = source === "none" && !!error && own.length > 1 && mayBeSkipped(plan, split, given);
      let failure = error;
      // While a target cannot be read, it must not delay each request on its way to the next one.
      if (hasFailed && (target.feed.background || options.waitUntil)) target.replica.lookup(options);
      else await target.replica.ready(options).catch((cause: unknown) => (failure = cause));
      options.signal?.throwIfAborted();
      if (this.plan() !== plan) return null;
      const known = target.peek();
      if (known.value.length) {
        for (const [skipped, cause] of unread) this.#warnOfSkipping(skipped, cause);
        for (const skipped of own.slice(0, own.indexOf(given))) void this.#warnIfHidden(skipped);
        return target;
      }
      if (known.source !== "none") continue;
      if (!mayBeSkipped(plan, split, given)) throw unreadable(given, failure);
      unread.push([given, failure]);
    }
    if (options.waitUntil) {
      // With nothing to call, wait for the refreshes instead of running them in the background.
      return this.resolve(plan, split, { signal: options.signal });
    }
    if (unread[0]) throw unreadable(...unread[0]);
    const peer = split.targets.find(({ Peer }) => Peer);
    if (peer) throw new RoutingError(`${this.name} leads to the peer ${peer.Peer}, which this client cannot call`);
    const hidden = await Promise.all(own.map(async (given) => this.target(given).feed.filteredByAcls()));
    const hint = hidden.includes(true) ? RIGHTS : "";
    throw new NoInstanceError(`no instance of ${own.map(({ ID }) => ID).join(" or ")} is known${hint}`);
  }

  /** Stops the watches. What is in memory stays usable. */
  async close(): Promise<void> {
    this.isClosed = true;
    this.#changed();
    await Promise.all([this.chain.close(), ...[...this.targets.values()].map(({ replica }) => replica.close())]);
  }

  async #follow(replica: Replica<unknown>): Promise<void> {
    for await (const _ of replica.changes()) {
      const plan = replica === this.chain && this.plan();
      if (plan) for (const target of targetsOf(plan).slice(0, WATCHED_AHEAD_MAX)) this.target(target);
      this.#changed();
    }
  }

  #changed(): void {
    for (const listener of this.listeners) listener();
  }

  #warnOfSkipping(given: ChainTarget, cause: unknown): void {
    const target = this.target(given);
    if (!target.hasWarned) this.#warn(`failing over, because ${given.ID} could not be read: ${messageOf(cause)}`);
    target.hasWarned = true;
  }

  /** ACLs make a target look empty. With a watch, finding that out takes a read, so no call waits for it. */
  async #warnIfHidden(given: ChainTarget): Promise<void> {
    const target = this.target(given);
    if (target.wasAskedWhy || target.peek().source !== "server") return;
    target.wasAskedWhy = true;
    if (await target.feed.filteredByAcls()) this.#warn(`failing over, because ACLs hide ${given.ID}${RIGHTS}`);
  }

  #warn(message: string): void {
    console.warn(`routing to ${this.name}: ${message}`);
  }
}

/** Whether a target that cannot be read is passed over. Trouble with the local servers is no reason to fail over. */
export const mayBeSkipped = ({ datacenter }: Plan, { targets }: Split, target: ChainTarget): boolean =>
  target !== targets[0] || target.Datacenter !== datacenter;

const unreadable = ({ ID }: ChainTarget, cause: unknown): RoutingError =>
  new RoutingError(`the instances of ${ID} could not be read: ${messageOf(cause)}`, { cause });

/** The targets that a plan can call, those of most requests first. */
function targetsOf({ fallback, routes }: Plan): ChainTarget[] {
  const splits = [fallback, ...routes].flatMap((route) => route.splits);
  const all = [...splits.map(({ targets }) => targets[0] as ChainTarget), ...splits.flatMap(({ targets }) => targets)];
  return [...new Set(all)].filter(({ Peer }) => !Peer);
}
