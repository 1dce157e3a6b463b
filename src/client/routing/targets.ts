// The instances of a chain's targets. Each target is a replica of its own, with its own balancer and retry budget.
import type { ChainTarget } from "../../types/discovery-chain.ts";
import type { Balancer } from "../balancer.ts";
import { balancer } from "../balancer.ts";
import type { Clock } from "../clock.ts";
import type { DiscoverOptions } from "../discovery.ts";
import type { Instance } from "../instance.ts";
import { instanceOf } from "../instance.ts";
import type { Lookup, Replica } from "../replica.ts";
import type { Feed } from "../replica-feed.ts";
import type { FeedOf } from "../replica-registry.ts";
import { BUDGET_MAX } from "../retries-and-timeouts.ts";
import { segment } from "../transport.ts";
import type { ServiceEntry } from "../types.ts";
import type { Picker } from "./choice.ts";
import { picker } from "./choice.ts";

/** The options of `discover` that requests can share. */
export type SharedOptions = Omit<DiscoverOptions, "fetch" | "waitUntil">;

/** One target in memory. */
export interface Target {
  readonly feed: Feed<ServiceEntry[]>;
  readonly replica: Replica<readonly Instance[]>;
  peek(): Lookup<readonly Instance[]>;
  readonly loads: Balancer & { budget: number; choose: Picker };
  /** True once the log has said that it cannot be read. */
  hasWarned?: boolean;
  /** True once it is known, or being asked, whether ACLs are why it is empty. */
  wasAskedWhy?: boolean;
}

/** Equal for targets that have the same instances. */
export const targetKey = ({ Service, Datacenter, Subset }: ChainTarget): string =>
  [Service, Datacenter, Subset.OnlyPassing, Subset.Filter].join("\n");

/** Opens a target's replica. @param isRemote whether it is outside the chain's datacenter */
export function openTarget(
  feedOf: FeedOf,
  clock: Clock,
  { Service, Datacenter, Subset }: ChainTarget,
  isRemote: boolean,
  given: SharedOptions,
): Target {
  const options: SharedOptions = {
    ...(isRemote && { addressTag: "wan" }),
    ...given,
    ...(isRemote && { datacenter: Datacenter }),
    filter: given.filter && Subset.Filter ? `(${Subset.Filter}) and (${given.filter})` : given.filter || Subset.Filter,
    passing: Subset.OnlyPassing || given.passing,
  };
  const { passing, tag } = options;
  const feed = feedOf<ServiceEntry[]>(`health/service/${segment(Service)}`, { passing, tag }, options);
  const decode = (entries: ServiceEntry[]): readonly Instance[] =>
    entries.filter((entry) => passing === false || takesRequests(entry)).map((entry) => instanceOf(entry, options));
  const [replica, peek] = feed.open(instanceOf, decode, [], undefined);
  const loads = feed.shared(balancer, () => {
    const own = balancer(clock, options);
    return { ...own, budget: BUDGET_MAX, choose: picker(own, clock.random) };
  });
  return { feed, replica, peek, loads };
}

/** As in a sidecar, an instance with a warning still serves, unless its weight is 0. */
function takesRequests({ Service, Checks }: ServiceEntry): boolean {
  const has = (status: string): boolean => Checks.some((check) => check.Status === status);
  return !has("critical") && Service.Weights?.[has("warning") ? "Warning" : "Passing"] !== 0;
}
