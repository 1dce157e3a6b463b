// The options of a server.
import type { TokenSecret } from "../acl/rights.ts";
import type { AclConfig } from "../config/config-types.ts";
import type { Timers } from "../host/timers.ts";
import type { Platform } from "../platform.ts";
import type { Configuration, RaftTimings } from "../raft/types.ts";
import type { Gate } from "../rpc/acl-gate.ts";
import type { Peer, PeerClient, PeerDispatcher } from "../rpc/wire/peer-calls.ts";
import type { KVRuleSetting } from "../types/records.ts";
import type { Meter } from "../util/metric-instruments.ts";
import type { RemoteSender } from "./federation/datacenter-link.ts";
import type { MembershipSettings } from "./group/autopilot.ts";
import type { HealthThresholds, ServerMember } from "./group/server-health.ts";

/** What the configuration says about a server. */
export interface ConfiguredServerSettings {
  id: string;
  nodeName: string;
  /** The `host:port` where it accepts calls. */
  ownAddress: string;
  datacenter: string;
  /** The configured `primary_datacenter`. */
  primaryDatacenter: string;
  /** `kv_replication`. */
  kvReplication: readonly KVRuleSetting[];
  timings: RaftTimings;
  sessionTtlMinMs: number;
  acl: AclConfig;
  /** Entries after which a snapshot is due, if the last one is `snapshotIntervalMs` old. */
  snapshotThreshold: number;
  snapshotIntervalMs: number;
  trailingEntries: number;
  /** The health thresholds that apply until the store has an autopilot configuration. */
  healthThresholds: HealthThresholds;
  /** Likewise, the settings for promoting and removing servers. */
  care: MembershipSettings;
}

/** A server's settings and dependencies. The caller supplies group membership and addresses. */
export interface ServerOptions extends ConfiguredServerSettings {
  platform: Platform;
  /** Called if the server has no data. Null if it joins a group or is bootstrapped later. */
  bootstrap(): Configuration | null;
  timers: Timers;
  /** Sends replication requests to other datacenters. Used only by the leader. */
  remote(): RemoteSender;
  /** Makes calls to other servers. */
  client: PeerClient;
  /** Takes their calls. */
  dispatcher: PeerDispatcher;
  /** Returns a server's current address, or null to use the one in the Raft configuration. */
  address(id: string): string | null;
  /** Authorizes requests. */
  gate: Gate;
  /** The token with which this server reads from other datacenters. */
  replicationToken(to?: string): TokenSecret;
  /** The member of the LAN pool that has a server's id, or null. */
  member(id: string): ServerMember | null;
  /** The other live servers of the LAN pool, whether the group has them or not. */
  others?(): readonly Peer[];
  /** As in `MembershipSettings`. */
  isStray(address: string): boolean;
  /** Why no leader can be elected, if the other servers' replies show that. Otherwise "". */
  whyLeaderless?(): string;
  /** Where the server's metrics go. */
  meter: Meter;
  log(level: "debug" | "info" | "warn" | "error", message: string, fields?: Record<string, unknown>): void;
  /** Describes the link to an address if it is slow. Otherwise null. */
  slowLink?(address: string): string | null;
  /** Called when the server has stopped on a fatal error. */
  failed(error: unknown): void;
}
