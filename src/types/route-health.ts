// The reply of GET /v1/routes/health, which Consul does not have. See docs/traffic.md.

/** Requests that routers, splitters or resolvers send to one service or subset, and that it cannot be seen to take. */
export interface RouteProblem {
  /** The service that they are sent to. With `off`, and for a chain that is too large, the one that has the entries. */
  Service: string;
  /** Empty for the whole service. */
  Subset: string;
  /**
   * - `failing`: neither it nor its failover has a healthy instance. An unknown datacenter has none.
   * - `failover`: it has none, but its failover has one, or has a target that was not checked.
   * - `planned`: like `failing`, but the whole service is in maintenance.
   * - `unchecked`: its health is not known here, or not to this token.
   * - `off`: the servers store the entries, but do not have `connect.enabled`.
   */
  State: "failing" | "failover" | "planned" | "unchecked" | "off";
  /** With `unchecked`: ACLs hide its health from this token. */
  Hidden?: boolean;
  /** Completes a sentence that begins with `Service`: "has no instance in the subset v2". */
  Cause: string;
  /** Sentences about the requests: "10% of the requests to api fail." */
  Effect: string;
  /** A sentence that says what to do, or "". */
  Remedy: string;
  /** The services whose requests these are. The API names up to 100. */
  Routed: string[];
  /** Those of them whose requests all fail. */
  Outages: string[];
  /** The largest share of a route's requests, from 0 to 1. */
  Share: number;
  /** A critical node that has all the instances, or "". */
  Node: string;
  /** One of the instances, as `node/ID`. Empty if there is none. */
  Instance: string;
}

/** The routes of a datacenter that do not lead to a healthy instance. */
export interface RouteHealth {
  Datacenter: string;
  /** Where entries are written. Another datacenter gets them a moment later. */
  PrimaryDatacenter: string;
  /** The worst first, up to 1,000. */
  Problems: RouteProblem[];
  /** How many more there are. */
  More: number;
  /** There may be routes of services that the token cannot read. */
  Partial: boolean;
}
