// The lookups that the DNS interface needs from the agent. They return synchronously if the catalog is local, and
// return a promise if they must call another agent. Results are immutable. A lookup may throw or reject with an
// OperationalError: `no-path-to-datacenter` and `not-found` become NXDOMAIN, and all other codes SERVFAIL.

import type { HealthCheck, Node, NodeService } from "../types/records.ts";

/** A value or a promise of one. */
export type Awaitable<T> = T | Promise<T>;

export type DnsTransport = "udp" | "tcp";

/** A service instance, as returned by /v1/health/service. `PeerName` is set if it was imported from a peer. */
export interface DnsInstance {
  Node: Node & { PeerName?: string };
  Service: NodeService;
  /** Both node checks and service checks. */
  Checks: readonly HealthCheck[];
}

/** The base of all lookup results. */
export interface Result {
  /**
   * Returns true if repeating the lookup would give the same result. Answers stay cached until it returns false. Must
   * be cheap and must not throw. Absent if the result is not cacheable, for example if it depends on the client.
   */
  isFresh?(): boolean;
  /** Called each time the cache answers with this result. */
  reused?(): void;
}

export interface InstancesLookup {
  kind: "service" | "connect" | "ingress";
  /** In lower case. Must be matched case-insensitively. */
  service: string;
  /** Matched case-insensitively; "" means no filter. */
  tag: string;
  /** "" if `peer` is set. */
  datacenter: string;
  peer: string;
  /** A hint that only passing instances will be used. The caller filters the result anyway. */
  passingOnly: boolean;
}

export interface InstancesResult extends Result {
  instances: readonly DnsInstance[];
}
export interface NodeResult extends Result {
  node: (Node & { PeerName?: string }) | null;
}
export interface AddressedServiceResult extends Result {
  service: { Name: string; Datacenter: string } | null;
}
export interface VirtualAddressResult extends Result {
  /** "" when the service has none. */
  address: string;
}
export interface PreparedQueryResult extends Result {
  instances: readonly DnsInstance[];
  service: string;
  /** The datacenter of the instances. */
  datacenter: string;
  /** The query's TTL, or null to use the service's. */
  ttlSeconds: number | null;
  /**
   * Each instance's rank, in ascending order, for example by distance. Instances of equal rank are shuffled in each
   * reply. If it is null, all are shuffled.
   */
  ranks: readonly number[] | null;
}

export interface DnsSource {
  /** Returns the instances of a service. The list is empty for an unknown service. */
  serviceInstances(lookup: InstancesLookup): Awaitable<InstancesResult>;
  /** Finds a node by name, case-insensitively. Either `datacenter` or `peer` is "". */
  node(name: string, where: { datacenter: string; peer: string }): Awaitable<NodeResult>;
  /** The first node of the local datacenter with this address. Compare by `canonicalAddress`. */
  nodeByAddress(address: string): Awaitable<NodeResult>;
  /** The first service in the local datacenter that has an instance with this service address. */
  serviceByAddress(address: string): Awaitable<AddressedServiceResult>;
  /** The service's virtual address in the local datacenter, or as a peer exports it. */
  virtualAddress(service: string, peer: string): Awaitable<VirtualAddressResult>;
  /** Runs a prepared query, or returns null if it does not exist. `from` is the client's address, "" if unknown. */
  preparedQuery(nameOrId: string, where: { datacenter: string; from: string }): Awaitable<PreparedQueryResult | null>;
  /**
   * Sends a packet to a recursor (`address:port`) and returns the reply with the same id. Rejects on timeout. Absent on
   * runtimes without sockets, where every recursor counts as failed.
   */
  recurse?(packet: Uint8Array, transport: DnsTransport, recursor: string, timeoutMs: number): Promise<Uint8Array>;
}
