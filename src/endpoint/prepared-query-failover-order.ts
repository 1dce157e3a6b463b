// Failover for a prepared query that has no matching instance in its own datacenter:
// https://developer.hashicorp.com/consul/docs/manage-traffic/failover/prepared-query. A server tries the query's
// datacenters in turn, and each returns only its own instances. The loop and its timeouts are in
// `agent/serving/prepared-query-failover.ts`.
import type { InstanceHealth } from "../state/reads/results.ts";
import type { PreparedQuery } from "../types/records.ts";
import { anyToken, type QueryEndpoint } from "./endpoint.ts";
import type { FailoverArgs } from "./failover-messages.ts";
import { instancesFor } from "./prepared-query.ts";
import { visibleInstances } from "./acl-filter.ts";

/** The local instances that match another datacenter's query. They are neither shuffled nor sorted by distance. */
export const queryExecuteElsewhere: QueryEndpoint<Omit<FailoverArgs, "stale">, readonly InstanceHealth[]> = {
  kind: "query",
  name: "query.execute-elsewhere",
  gateway: { route: "/v1/query/*" },
  needs: anyToken,
  visible: visibleInstances,
  // The caller chooses the conditions, so it must not learn whether a hidden instance meets them.
  isFiltered: () => false,
  run: (state, { query, connect }) => instancesFor(state, query, connect),
  key: () => null,
};

type FailoverRule = PreparedQuery["Service"]["Failover"];

/** True if the query has failover targets. */
export const hasFailover = ({ NearestN, Datacenters, Targets }: FailoverRule): boolean =>
  NearestN > 0 || (Datacenters?.length ?? 0) > 0 || (Targets?.length ?? 0) > 0;

/**
 * The datacenters to try, without duplicates: first the nearest, then the named ones. Skips unknown names, as Consul
 * does, and peers, which are not supported.
 * @param own the datacenter that received the query.
 * @param known all known datacenters, nearest first.
 */
export function failoverOrder(
  { NearestN, Datacenters, Targets }: FailoverRule,
  own: string,
  known: readonly string[],
): string[] {
  const others = known.filter((name) => name !== own);
  const targets = (Targets ?? []).filter(({ Peer }) => Peer === "");
  const named = [...(Datacenters ?? []), ...targets.map(({ Datacenter }) => Datacenter)];
  const wanted = [...others.slice(0, NearestN), ...named];
  return [...new Set(wanted)].filter((name) => others.includes(name));
}
