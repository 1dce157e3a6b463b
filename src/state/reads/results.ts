// The results of the store's reads. Rows are replaced and never mutated, so callers may cache and share a result, but
// must not modify it.

import type { HealthCheck, Node, NodeService, PreparedQuery } from "../../types/records.ts";

/**
 * A value with the metadata for a blocking query. `index` is the index of the last change to any of `topics`, and is
 * sent as X-Consul-Index. It is at least 1 and never decreases within one store.
 */
export interface StoreRead<T> {
  value: T;
  index: number;
  topics: readonly string[];
  /** Set if `index` also rises with other topics, whose changes leave the value as it is. */
  beside?: {
    /** A change to this topic raises the index, but wakes nobody. */
    all: string;
    /** A change to this topic may wake a few queries (`server/reads/wake-empty-prefix.ts`). */
    near: string | null;
  };
  /** Set if `index` is Consul's, which follows more than `topics` (`endpoint/consul-indexes.ts`). */
  waits?: WaitIndexes | undefined;
  /** Set if the value may hold expiring keys. It must not be reused from their earliest deadline on. */
  expiry?: { readonly untilMs: number; readonly hasPassed: boolean } | undefined;
}

/**
 * Consul's index often follows a whole table, so it also rises with changes that a query did not read. Which of those
 * end a blocking query depends on its sort. For each sort, this has the index that is compared with the client's. They
 * rise in this order, up to the one that is reported.
 */
export interface WaitIndexes {
  /** For a query that wants only changes to what it read (`?quiet`). */
  readonly quiet: number;
  /** For a query that is already waiting. */
  readonly held: number;
  /** For a query that has just arrived. */
  readonly arriving: number;
  /** The topics that raise `held` above `quiet`. */
  readonly topics: readonly string[];
}

/** A service instance with its node: a row of /v1/catalog/service/:service. */
export interface ServiceInstance {
  Node: Node;
  Service: NodeService;
}

/** An instance with its node's checks followed by its own: a row of /v1/health/service/:service. */
export interface InstanceHealth extends ServiceInstance {
  Checks: readonly HealthCheck[];
}

/** A node with its services, by service ID. */
export interface NodeServices {
  Node: Node;
  Services: readonly NodeService[];
}

/** Filters for the instances of a service. */
export interface ServiceOptions {
  /** An instance must have all of these tags, ignoring case. */
  tags?: readonly string[];
  /** Selects the service's proxies, Connect-native instances and terminating gateways instead. */
  connect?: boolean;
}

/** The query that /v1/query/:idOrName/execute resolves to. */
export interface ResolvedQuery {
  query: PreparedQuery;
  /** True if `query` is a template, which the caller must render with the name. */
  template: boolean;
  /** True if the query was found by ID. A template cannot be executed by ID. */
  byId: boolean;
}

/** Counts of what is stored, for /v1/operator/usage and metrics. */
export interface Usage {
  nodes: number;
  /** Distinct service names. */
  services: number;
  serviceInstances: number;
  /** Instances by kind (`connect-proxy`, …), and `connect-native`. */
  connectServiceInstances: ReadonlyMap<string, number>;
  /** Instances that are neither Consul's own nor a mesh kind. */
  billableServiceInstances: number;
  checks: number;
  sessions: number;
  kvEntries: number;
  queries: number;
  configEntries: ReadonlyMap<string, number>;
}

/** Combines several reads into one, with their highest index and all of their topics. */
export function joined<T>(value: T, ...reads: readonly StoreRead<unknown>[]): StoreRead<T> {
  return {
    value,
    index: Math.max(1, ...reads.map(({ index }) => index)),
    topics: [...new Set(reads.flatMap(({ topics }) => topics))],
  };
}
