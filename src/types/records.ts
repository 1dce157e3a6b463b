// Consul's record types. They use Consul's field names, so they are returned as stored. Indexes are Raft indexes
// (numbers below 2^53). `Flags` and `LockIndex` are user-supplied uint64 values, and become bigints above 2^53.

/** Fields every stored record has. */
export interface Indexed {
  CreateIndex: number;
  ModifyIndex: number;
}

/** An unsigned 64-bit integer: a number while it is exact, a bigint above `Number.MAX_SAFE_INTEGER`. */
export type Uint64 = number | bigint;

/** A map with user-supplied keys. Create it with a null prototype, never with `{}`. */
export type UserMap<V = string> = Record<string, V>;

/** https://developer.hashicorp.com/consul/api-docs/kv */
export interface KVEntry extends Indexed {
  LockIndex: Uint64;
  Key: string;
  Flags: Uint64;
  Value: Uint8Array;
  /** Absent when no session holds the key. */
  Session?: string;
  /** The key is absent from this time on, in epoch milliseconds. A lasting key has none, and neither has a lock. */
  ExpiresAtMs?: number;
}

/** https://developer.hashicorp.com/consul/api-docs/catalog */
export interface Node extends Indexed {
  ID: string;
  Node: string;
  Address: string;
  Datacenter: string;
  TaggedAddresses: UserMap | null;
  Meta: UserMap | null;
}

export interface ServiceAddress {
  Address: string;
  Port: number;
}
export interface Weights {
  Passing: number;
  Warning: number;
}
export interface ServicePort {
  Name: string;
  Port: number;
  Default: boolean;
}

/** A service instance as the catalog stores it, under its node. */
export interface NodeService extends Indexed {
  /** The node's name. Omitted when the service is listed under its node. */
  Node: string;
  Kind: string;
  ID: string;
  Service: string;
  Tags: string[];
  Address: string;
  TaggedAddresses: UserMap<ServiceAddress> | null;
  Meta: UserMap | null;
  Port: number;
  Ports: ServicePort[] | null;
  SocketPath: string;
  Weights: Weights;
  EnableTagOverride: boolean;
  Proxy: UserMap<unknown>;
  Connect: UserMap<unknown>;
  Locality: UserMap | null;
  PeerName: string;
}

export type CheckStatus = "passing" | "warning" | "critical";

/** A health check as the catalog stores it; `ServiceID` is "" for a node's check. */
export interface HealthCheck extends Indexed {
  Node: string;
  CheckID: string;
  Name: string;
  Status: CheckStatus;
  Notes: string;
  Output: string;
  ServiceID: string;
  ServiceName: string;
  ServiceTags: string[];
  Type: string;
  Interval: string;
  Timeout: string;
  ExposedPort: number;
  Definition: UserMap<unknown>;
}

/** https://developer.hashicorp.com/consul/api-docs/session. LockDelay is nanoseconds, as Consul shows it. */
export interface Session extends Indexed {
  ID: string;
  Name: string;
  Node: string;
  LockDelay: number;
  Behavior: "release" | "delete";
  TTL: string;
  /** The legacy list of checks, if it differs from NodeChecks. It binds the session just as NodeChecks does. */
  Checks?: string[];
  NodeChecks: string[] | null;
  ServiceChecks: { ID: string; Namespace: string }[] | null;
  /** Set if the session stays when its node is removed. It has a TTL and no checks. Not in Consul. */
  OutlivesNode?: boolean;
  /** Set if the session expires just after one TTL, and then frees its locks without a delay. Not in Consul. */
  StrictTTL?: boolean;
}

/** https://developer.hashicorp.com/consul/api-docs/query */
export interface PreparedQuery extends Indexed {
  ID: string;
  Name: string;
  Session: string;
  Token: string;
  Template: { Type: string; Regexp: string; RemoveEmptyTags: boolean };
  Service: {
    Service: string;
    SamenessGroup: string;
    Failover: {
      NearestN: number;
      Datacenters: string[] | null;
      Targets: { Peer: string; Datacenter: string }[] | null;
    };
    OnlyPassing: boolean;
    IgnoreCheckIDs: string[] | null;
    Near: string;
    Tags: string[] | null;
    NodeMeta: UserMap | null;
    ServiceMeta: UserMap | null;
    Connect: boolean;
    Peer: string;
  };
  DNS: { TTL: string };
}

/** A Vivaldi coordinate, in seconds (Dabek et al. 2004; Serf's form). */
export interface Coordinate {
  Vec: number[];
  Error: number;
  Adjustment: number;
  Height: number;
}
/** A node's coordinate in the store. */
export interface NodeCoordinate {
  Node: string;
  Segment: string;
  Coord: Coordinate;
}

/** A configuration entry, identified by `Kind` and `Name`. The other fields depend on the kind. */
export interface ConfigEntry extends Indexed {
  Kind: string;
  Name: string;
  [field: string]: unknown;
}

/** Durations are nanoseconds. */
export interface AutopilotConfig extends Indexed {
  CleanupDeadServers: boolean;
  LastContactThreshold: number;
  MaxTrailingLogs: number;
  MinQuorum: number;
  ServerStabilizationTime: number;
  /** This setting and the next two belong to Consul Enterprise, and have no effect. */
  RedundancyZoneTag?: string;
  DisableUpgradeMigration?: boolean;
  UpgradeVersionTag?: string;
}

/** The datacenter that accepts writes that apply to all datacenters. */
export interface Primary {
  Datacenter: string;
  /** Counts the moves of the primary; 0 is the configured one. Of two claims, the higher epoch wins. */
  Epoch: number;
  /** The datacenter that stepped down and whose data this one takes over, or "". */
  From: string;
  /** The original primary. Datacenters that started with a different primary ignore this family's moves. */
  Family: string;
}

/** A key prefix that is replicated from another datacenter. */
export interface KVRule {
  From: string;
  Prefix: string;
  ToPrefix: string;
  Mode: "one-way" | "two-way";
  /** The index at which the rule took effect. Earlier changes have no stamps. */
  Since: number;
}

/** A rule before it takes effect. */
export type KVRuleInput = Omit<KVRule, "Since">;

/** A rule as written in configuration files. `Overwrite` is not stored, since it matters only until the first copy. */
export type KVRuleSetting = KVRuleInput & { Overwrite?: true };

/** A datacenter's federation state. There is at most one record. */
export interface Federation extends Indexed {
  /** This datacenter's name. */
  Datacenter: string;
  /** Identifies this history of the store. "" until first requested. */
  StoreID: string;
  /** The index of the last restore, 0 when there was none. */
  RestoredIndex: number;
  /** Null until the primary first moves. */
  Primary: Primary | null;
  Rules: KVRule[];
  /** The highest index of any deletion whose stamp has been discarded. */
  ForgottenIndex: number;
}

/** The replication progress of one rule. */
export interface ReplicationLink extends Indexed {
  Link: string;
  /** Identifies the source's history. If it changes, the recorded progress is void. */
  Identity: string;
  /** `compare` scans all keys in order. `follow` reads changes by index. */
  Phase: "compare" | "follow";
  /** The source index up to which changes are replicated, or will be once the scan ends. */
  Index: number;
  /** The last key processed, in the scan or among the changes at `Index` + 1. "" for none. */
  After: string;
  /** The datacenters from which the source itself replicates these keys. */
  Via: string[];
  /** Any local write after this index came from something other than this link. */
  LocalIndex: number;
  /** Counts since the rule began. */
  Written: number;
  Deleted: number;
  Conflicts: number;
}

/** Records where and when a key was written, for keys that several datacenters write. */
export interface KVStamp {
  Key: string;
  /** Epoch milliseconds on the writer's clock, raised above every version that this one replaced. */
  Ms: number;
  /** The datacenter of the write. */
  Origin: string;
  /** A version vector: the latest version from each datacenter that this version has seen. */
  Seen: UserMap<number>;
  /** The local index at which this version was stored. */
  Index: number;
  Deleted: boolean;
}

/** A row without its indexes, which only the store sets. */
export type Unindexed<T extends Indexed> = Omit<T, keyof Indexed>;

/** A config entry without its indexes (`Omit` would lose the kind's own fields). */
export interface ConfigEntryInput {
  Kind: string;
  Name: string;
  [field: string]: unknown;
}
