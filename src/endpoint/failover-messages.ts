// The arguments and the result of a prepared query's failover to other datacenters.
import type { InstanceHealth } from "../state/reads/results.ts";
import type { PreparedQuery } from "../types/records.ts";

/** A query that found no instances in its own datacenter. */
export interface FailoverArgs {
  /** The full query with its template rendered, so other datacenters need not store it. */
  readonly query: PreparedQuery;
  /** Set if the query has its own token. The server then ignores `query` and runs the stored query instead. */
  readonly idOrName?: string;
  readonly connect: boolean;
  /** Allows stale reads in the other datacenters too. */
  readonly stale: boolean;
}

export interface FailoverResult {
  /** The datacenter that supplied the instances, or the original one if none were found. */
  readonly datacenter: string;
  /** How many other datacenters were asked. */
  readonly failovers: number;
  readonly nodes: readonly InstanceHealth[];
}
