// What a server tells its endpoints about the primary datacenter and replication.
import type { RefusedCluster } from "../types/broken-link.ts";
import type { Primary } from "../types/records.ts";

/** The status of one replication link from another datacenter. Times are epoch milliseconds, or null for never. */
export interface LinkStatus {
  kind: "config-entries" | "acl" | "primary" | "kv";
  source: string;
  /** KV links only. */
  prefix: string;
  toPrefix: string;
  mode: string;
  /** A healthy link is either `comparing` or `following`. */
  state: "comparing" | "following" | "failing";
  /** How far behind the copy may be, in milliseconds. Null if it has never caught up. */
  lagMs: number | null;
  index: number;
  batches: number;
  /** Keys written since the rule took effect. */
  written: number;
  deleted: number;
  conflicts: number;
  failures: number;
  lastSuccessMs: number | null;
  lastErrorMs: number | null;
  lastError: string;
  /** The full code of `lastError`. */
  lastErrorCode?: string;
  nextAttemptMs: number | null;
}

/** The federation as this datacenter's leader sees it. */
export interface FederationStatus {
  datacenter: string;
  primary: Primary;
  /** The value of `primary_datacenter` in this leader's configuration. */
  configured: string;
  /** The other known datacenters. */
  known: string[];
  /** The datacenters that are Workers linked by an invitation. Absent if there is none. */
  workers?: string[];
  links: LinkStatus[];
  /** Absent while ACLs are off. `hasAllTokens` is false until the first copy of the global tokens is complete. */
  acl?: { replicatesTokens: boolean; hasReplicationToken: boolean; hasAllTokens: boolean };
  /** A second cluster that this datacenter refuses to be linked to. Only from an invited Worker. */
  refused?: RefusedCluster;
}

/** The federation state that the leader exposes to endpoints. */
export interface FederationView {
  readonly primary: Primary;
  readonly status: FederationStatus;
  /**
   * Returns the status for a client. A link of which one end sleeps when idle is polled only every few minutes, so its
   * status may be out of date. This also makes such links poll early.
   */
  wanted(): FederationStatus;
}
