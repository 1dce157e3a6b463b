// The API's request and response types, with Consul's field names. Types shared with the store come from
// `types/records`. Maps and lists are optional or nullable where Consul may omit them or send null.
import type {
  AutopilotConfig,
  CheckStatus,
  Coordinate,
  HealthCheck,
  Indexed,
  Node,
  ServiceAddress,
  ServicePort,
  Uint64,
  UserMap,
  Weights,
} from "../types/records.ts";
import type { AddedKVVerb, TxnCatalogVerb, TxnKVVerb } from "../types/txn-verbs.ts";

export type {
  AutopilotConfig,
  CheckStatus,
  ConfigEntry,
  Coordinate,
  HealthCheck,
  Node,
  NodeCoordinate,
  Session,
  ServiceAddress,
  ServicePort,
  Uint64,
  UserMap,
  Weights,
} from "../types/records.ts";

/** A KV entry with its value decoded: https://developer.hashicorp.com/consul/api-docs/kv#sample-response */
export interface KeyValue extends Indexed {
  Key: string;
  Value: Uint8Array<ArrayBuffer>;
  Flags: Uint64;
  LockIndex: Uint64;
  /** The session that holds the key. */
  Session?: string;
  /** When the key expires, as an RFC 3339 time. Absent if the key has no TTL. */
  ExpiresAt?: string;
}

/** A service instance together with its node: `/v1/catalog/service/:name`. */
export interface CatalogService extends Indexed {
  ID: string;
  Node: string;
  Address: string;
  Datacenter: string;
  TaggedAddresses: UserMap | null;
  NodeMeta: UserMap | null;
  ServiceKind?: string;
  ServiceID: string;
  ServiceName: string;
  ServiceTags: string[] | null;
  ServiceAddress: string;
  ServiceTaggedAddresses?: UserMap<ServiceAddress> | null;
  ServiceMeta: UserMap | null;
  ServicePort: number;
  ServicePorts?: ServicePort[] | null;
  ServiceWeights: Weights;
  ServiceEnableTagOverride: boolean;
  ServiceSocketPath?: string;
  ServiceProxy?: UserMap<unknown>;
  ServiceConnect?: UserMap<unknown>;
  ServiceLocality?: UserMap | null;
}

/** A service instance without its node. */
export interface AgentService {
  ID: string;
  Service: string;
  Kind?: string;
  Tags: string[] | null;
  Meta: UserMap | null;
  Address: string;
  Port: number;
  Ports?: ServicePort[] | null;
  SocketPath?: string;
  TaggedAddresses?: UserMap<ServiceAddress> | null;
  Weights: Weights;
  EnableTagOverride: boolean;
  Proxy?: UserMap<unknown>;
  Connect?: UserMap<unknown>;
  Locality?: UserMap | null;
  PeerName?: string;
  Datacenter?: string;
  ContentHash?: string;
  CreateIndex?: number;
  ModifyIndex?: number;
}

export interface CatalogNode {
  Node: Node;
  Services: UserMap<AgentService>;
}
export interface CatalogNodeServices {
  Node: Node;
  Services: AgentService[];
}
/** One entry from `/v1/health/service/:name`. */
export interface ServiceEntry {
  Node: Node;
  Service: AgentService;
  Checks: HealthCheck[];
}

/** https://developer.hashicorp.com/consul/api-docs/catalog#register-entity */
export interface CatalogRegistration {
  Node: string;
  Address?: string;
  ID?: string;
  Datacenter?: string;
  TaggedAddresses?: UserMap;
  NodeMeta?: UserMap;
  Service?: Partial<Omit<AgentService, "ContentHash">>;
  Check?: CatalogCheck;
  Checks?: CatalogCheck[];
  SkipNodeUpdate?: boolean;
}
export interface CatalogCheck {
  Node?: string;
  CheckID?: string;
  Name: string;
  Status?: CheckStatus;
  Notes?: string;
  Output?: string;
  ServiceID?: string;
  Definition?: UserMap<unknown>;
}
export interface CatalogDeregistration {
  Node: string;
  Datacenter?: string;
  ServiceID?: string;
  CheckID?: string;
}

/** https://developer.hashicorp.com/consul/api-docs/agent/service#register-service */
export interface ServiceRegistration {
  Name: string;
  ID?: string;
  Tags?: string[];
  Address?: string;
  Port?: number;
  Ports?: ServicePort[];
  SocketPath?: string;
  TaggedAddresses?: UserMap<ServiceAddress>;
  Meta?: UserMap;
  Weights?: Weights;
  EnableTagOverride?: boolean;
  Kind?: string;
  Check?: CheckDefinition;
  Checks?: CheckDefinition[];
  Token?: string;
  [field: string]: unknown;
}

/** A check. Set exactly one of HTTP, TCP, UDP, GRPC, H2PING, Args, TTL or Alias. Durations look like "10s". */
export interface CheckDefinition {
  Name?: string;
  CheckID?: string;
  Notes?: string;
  Status?: CheckStatus;
  Interval?: string;
  Timeout?: string;
  TTL?: string;
  HTTP?: string;
  Method?: string;
  Header?: Record<string, string[]>;
  Body?: string;
  TCP?: string;
  UDP?: string;
  GRPC?: string;
  GRPCUseTLS?: boolean;
  H2PING?: string;
  Args?: string[];
  AliasNode?: string;
  AliasService?: string;
  TLSSkipVerify?: boolean;
  TLSServerName?: string;
  SuccessBeforePassing?: number;
  FailuresBeforeWarning?: number;
  FailuresBeforeCritical?: number;
  DeregisterCriticalServiceAfter?: string;
  OutputMaxSize?: number;
}
export interface CheckRegistration extends CheckDefinition {
  Name: string;
  ID?: string;
  ServiceID?: string;
  Token?: string;
}

/** `/v1/agent/self`. */
export interface AgentSelf {
  Config: {
    Datacenter: string;
    PrimaryDatacenter: string;
    NodeName: string;
    NodeID: string;
    BindAddr?: string;
    Revision: string;
    Server: boolean;
    Version: string;
    BuildDate: string;
  };
  DebugConfig: UserMap<unknown>;
  Coord?: Coordinate | null;
  Member: AgentMember;
  Stats: UserMap<UserMap>;
  Meta: UserMap;
  /** Present if a gRPC port listens. A closed port is -1. */
  xDS?: { SupportedProxies: UserMap<string[]>; Port: number; Ports: { Plaintext: number; TLS: number } };
}

/** A member of a gossip pool. Status: 0 none, 1 alive, 2 leaving, 3 left, 4 failed. */
export interface AgentMember {
  Name: string;
  Addr: string;
  Port: number;
  Tags: UserMap;
  Status: number;
  ProtocolMin: number;
  ProtocolMax: number;
  ProtocolCur: number;
  DelegateMin: number;
  DelegateMax: number;
  DelegateCur: number;
}

/** The agent's view of a service's health. The HTTP status is 200, 429 for warning, or 503 for critical. */
export interface AgentServiceHealth {
  AggregatedStatus: string;
  Service: AgentService;
  Checks: HealthCheck[] | null;
}

/** https://developer.hashicorp.com/consul/api-docs/session#create-session */
export interface SessionRequest {
  Name?: string;
  Node?: string;
  /** Such as "15s". */
  LockDelay?: string;
  TTL?: string;
  Behavior?: "release" | "delete";
  NodeChecks?: string[];
  ServiceChecks?: { ID: string; Namespace?: string }[];
  /**
   * Keeps the session when its node is removed. It needs a `TTL` and `NodeChecks: []`. Otherwise,
   * and by Consul, it is ignored.
   */
  OutlivesNode?: boolean;
  /**
   * Ends the session just after one `TTL`, of 1 to 50 s, and then frees its locks without a delay. Consul ignores
   * it, so look for it in the reply to a renewal.
   */
  StrictTTL?: boolean;
}

/** Takes any string, but an editor offers these. */
type Offering<Word> = Word | (string & {});

/** A transaction operation. Set exactly one field. https://developer.hashicorp.com/consul/api-docs/txn */
export interface TxnOperation {
  KV?: {
    Verb: Offering<TxnKVVerb | AddedKVVerb>;
    Key: string;
    Value?: string | Uint8Array;
    Flags?: Uint64;
    Index?: Uint64;
    Session?: string;
    /** Such as "30s". "set-expiring", "cas-expiring" and "expire" need it, and "increment" takes it. Not in Consul. */
    TTL?: string;
    /** What "increment" adds. */
    By?: number;
  };
  Node?: { Verb: Offering<TxnCatalogVerb>; Node: UserMap<unknown> };
  Service?: { Verb: Offering<TxnCatalogVerb>; Node: string; Service: UserMap<unknown> };
  Check?: { Verb: Offering<TxnCatalogVerb>; Check: UserMap<unknown> };
}
export interface TxnResult {
  KV?: KeyValue;
  Node?: Node;
  Service?: AgentService & Indexed;
  Check?: HealthCheck;
}
export interface TxnError {
  OpIndex: number;
  What: string;
}
/** If `ok` is false, nothing was changed and `errors` lists the operations that failed. */
export interface TxnOutcome {
  ok: boolean;
  results: TxnResult[];
  errors: TxnError[];
}

export interface UserEvent {
  ID: string;
  Name: string;
  Payload: Uint8Array<ArrayBuffer>;
  NodeFilter: string;
  ServiceFilter: string;
  TagFilter: string;
  Version: number;
  LTime: number;
}

export interface QueryResult {
  Service: string;
  Nodes: ServiceEntry[];
  DNS: { TTL: string };
  Datacenter: string;
  Failovers: number;
}

export interface RaftServer {
  ID: string;
  Node: string;
  Address: string;
  Leader: boolean;
  ProtocolVersion: string;
  Voter: boolean;
  LastIndex: number;
}
export interface RaftConfiguration {
  Servers: RaftServer[];
  Index: number;
}

/** A server in a recovery plan. Its self-reported fields are 0 or "" if it is unreachable. */
export interface RaftRecoveryServer {
  ID: string;
  Node: string;
  Address: string;
  Voter: boolean;
  Alive: boolean;
  Role: string;
  Term: number;
  LastTerm: number;
  LastIndex: number;
  /** The highest index that the server knows is committed, even if it lacks that entry. */
  CommitIndex: number;
  Fate: "leads" | "follows" | "left out";
}

/** A preview of recovering the group without its lost servers. */
export interface RaftRecoveryPlan {
  Servers: RaftRecoveryServer[];
  Quorum: number;
  /** Number of reachable voters that have a log. */
  VotersAlive: number;
  /** The id of the new leader, and the last index in its log. */
  Lead: string;
  LastIndex: number;
  /** Number of entries that may never have been acknowledged. Recovery keeps them. */
  Uncommitted: number;
  /** Number of entries that are known to be committed but are on no surviving server. */
  KnownLost: number;
  /** True if the lost servers could have committed writes on their own. */
  MayLoseWrites: boolean;
  /** The reason that recovery is refused, or "" if it is allowed. */
  Refusal: string;
}

/** The status of one replication link from another datacenter. Times are RFC 3339, and year 1 means never. */
export interface ReplicationLinkStatus {
  ReplicationType: "acl" | "config-entries" | "primary" | "kv";
  SourceDatacenter: string;
  /** Only for KV links, like the optional counters below. */
  Prefix?: string;
  ToPrefix?: string;
  Mode?: "one-way" | "two-way";
  Running: boolean;
  State: "comparing" | "following" | "failing";
  /** How far the link may be behind; null if it has never caught up. */
  LagMs: number | null;
  ReplicatedIndex: number;
  Batches: number;
  Written?: number;
  Deleted?: number;
  Conflicts?: number;
  Failures: number;
  LastSuccess: string;
  LastError: string;
  LastErrorMessage: string;
  NextAttempt: string;
}

/** The status of replication into a datacenter. */
export interface ReplicationStatus {
  Datacenter: string;
  PrimaryDatacenter: string;
  /** Counts moves of the primary. At 0, the primary comes from the configuration files. */
  PrimaryEpoch: number;
  ConfiguredPrimary: string;
  KnownDatacenters: string[];
  Links: ReplicationLinkStatus[];
}

/** One datacenter's view of the primary, if that datacenter is reachable. */
export interface SeenDatacenter {
  Datacenter: string;
  Reachable: boolean;
  Error: string;
  PrimaryDatacenter: string;
  PrimaryEpoch: number;
  ConfiguredPrimary: string;
}

/** The primary, as seen by the datacenter that answered. */
export interface PrimaryStatus {
  PrimaryDatacenter: string;
  PrimaryEpoch: number;
  Datacenters: SeenDatacenter[];
}

/** A preview of moving the primary. */
export interface PrimaryMovePlan {
  From: string;
  To: string;
  PrimaryEpoch: number;
  /** Number of configuration entries that differ; null if unknown. */
  Behind: number | null;
  Datacenters: SeenDatacenter[];
  /** Reasons to refuse the move. `force` overrides them. */
  Refusals: string[];
  /** Consequences that do not prevent the move. Absent if there is none. */
  Warnings?: string[];
  /** The reason that even a forced move is impossible, or "". */
  Impossible: string;
}

/** The plan and outcome of a move that has started. */
export interface PrimaryMove extends PrimaryMovePlan {
  /** If false, the target takes over when it learns of the move. Until then there is no primary. */
  TakenOver: boolean;
}

/** Durations are strings such as "200ms", as the endpoint returns them, or numbers of nanoseconds. */
export interface AutopilotConfiguration extends Omit<
  AutopilotConfig,
  "LastContactThreshold" | "ServerStabilizationTime"
> {
  LastContactThreshold: string | number;
  ServerStabilizationTime: string | number;
  /** This setting and the next two belong to Consul Enterprise, and have no effect. */
  RedundancyZoneTag?: string;
  DisableUpgradeMigration?: boolean;
  UpgradeVersionTag?: string;
}
export interface AutopilotServer {
  ID: string;
  Name: string;
  Address: string;
  NodeStatus: string;
  Version: string;
  LastContact: string;
  LastTerm: number;
  LastIndex: number;
  Healthy: boolean;
  /** Why the server is unhealthy, if the other fields do not show it. Proconsul only. */
  Reason?: string;
  StableSince: string;
  ReadReplica?: boolean;
  Status: string;
  Meta: UserMap | null;
  NodeType: string;
}
export interface AutopilotState {
  Healthy: boolean;
  FailureTolerance: number;
  OptimisticFailureTolerance: number;
  Servers: UserMap<AutopilotServer>;
  Leader: string;
  Voters: string[];
  ReadReplicas?: string[] | null;
}

export interface KeyringResponse {
  WAN: boolean;
  Datacenter: string;
  Segment?: string;
  Keys: UserMap<number>;
  PrimaryKeys: UserMap<number>;
  NumNodes: number;
  Messages?: UserMap | null;
  Error?: string;
}

export interface DatacenterCoordinates {
  Datacenter: string;
  AreaID: string;
  Coordinates: { Node: string; Segment?: string; Coord: Coordinate }[];
}
