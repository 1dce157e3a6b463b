// The instances of a chain's targets. Each target is a replica of its own, with its own balancer and retry budget.
import type { ChainTarget } from "../../types/discovery-chain.ts";
import type { Clock } from "../clock.ts";
import type { DiscoverOptions } from "../discovery/discovery.ts";
import type { Instance } from "../discovery/instance.ts";
import { instanceOf } from "../discovery/instance.ts";
import type { DiscoveryContext, Pool } from "../discovery/instance-pool.ts";
import { poolOf } from "../discovery/instance-pool.ts";
import type { Lookup, Replica } from "../replica/replica.ts";
import type { ServiceEntry } from "../types.ts";
import type { Picker } from "./choice.ts";
import { picker } from "./choice.ts";

/** The options of `discover` that requests can share. */
export type SharedOptions = Omit<DiscoverOptions, "fetch" | "waitUntil">;

/** One target in memory. */
export interface RoutingTarget {
  readonly pool: Pool;
  readonly replica: Replica<readonly Instance[]>;
  peek(): Lookup<readonly Instance[]>;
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
  context: DiscoveryContext,
  { Service, Datacenter, Subset }: ChainTarget,
  isRemote: boolean,
  given: SharedOptions,
): RoutingTarget {
  const options: SharedOptions = {
    ...given,
    ...(isRemote && { datacenter: Datacenter, addressTag: given.addressTag ?? "wan" }),
    filter: given.filter && Subset.Filter ? `(${Subset.Filter}) and (${given.filter})` : given.filter || Subset.Filter,
    passing: Subset.OnlyPassing || given.passing,
  };
  const { passing } = options;
  const pool = poolOf(context, Service, options, passing, passing === false ? undefined : takesRequests);
  const [replica, peek] = pool.feed.open(instanceOf, pool.decode, [], undefined);
  return { pool, replica, peek };
}

/** The picker of a pool. */
export const pickerOf = ({ feed, loads }: Pool, { random }: Clock): Picker =>
  feed.shared(picker, () => picker(loads, random));

/** As in a sidecar, an instance with a warning still serves, unless its weight is 0. */
function takesRequests({ Service, Checks }: ServiceEntry): boolean {
  const has = (status: string): boolean => Checks.some((check) => check.Status === status);
  return !has("critical") && Service.Weights?.[has("warning") ? "Warning" : "Passing"] !== 0;
}
