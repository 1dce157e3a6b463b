// An agent's runtime configuration, with every setting resolved, typed and validated. Durations are in milliseconds and
// may be fractional. Unless noted, a field's key is its name in snake case, in the block that the comment names.
import type { KVRuleInput, UserMap } from "../types/records.ts";
import type { IpNetwork } from "../util/ip-address.ts";
import type { RotatedFileOptions } from "./audit.ts";
import type { BackupConfig } from "./backup.ts";
import type { ConnectConfig } from "./connect.ts";
import type { CheckDefinition, ServiceDefinition } from "./definitions/service-definition.ts";
import type { WatchDefinition } from "./definitions/watch-definition.ts";
import type { JournalConfig } from "./journal.ts";
import type { LogLevel } from "./log-level.ts";
import type { MigrationConfig } from "./migration.ts";
import type { Settings } from "./settings.ts";
import type { RawObject } from "./syntax/raw-value.ts";
import type { SyslogConfig } from "./syslog.ts";

/** Where to listen: a TCP (and for DNS also UDP) address, or a Unix socket. */
export type ListenAddress = { type: "tcp"; host: string; port: number } | { type: "unix"; path: string };

/** One of the two gossip pools. */
export interface GossipPoolConfig {
  bindAddress: string;
  advertiseAddress: string;
  port: number;
  /** The networks that member addresses must be in. Empty allows all. */
  allowedCidrs: IpNetwork[];
  gossipNodes: number;
  gossipIntervalMs: number;
  probeIntervalMs: number;
  probeTimeoutMs: number;
  suspicionMult: number;
  retransmitMult: number;
  /** How long a failed member is remembered. */
  reconnectTimeoutMs: number;
}

/** `retry_join` and related settings for one pool. */
export interface RetryJoin {
  /** Addresses, host names or `provider=...` strings. */
  addresses: string[];
  intervalMs: number;
  /** 0 for no limit. */
  attemptsMax: number;
}

/** `dns_config`. `domain`, `alt_domain` and `recursors` are in `AgentConfig`. */
export interface DnsConfig {
  allowStale: boolean;
  maxStaleMs: number;
  nodeTtlMs: number;
  /** Keyed by service name, `prefix*` or `*`. An exact name wins, then the longest prefix. */
  serviceTtlMs: UserMap<number>;
  onlyPassing: boolean;
  enableTruncate: boolean;
  udpAnswerLimit: number;
  aRecordLimit: number;
  disableCompression: boolean;
  /** `enable_additional_node_meta_txt` */
  nodeMetaTxt: boolean;
  recursorStrategy: "sequential" | "random";
  recursorTimeoutMs: number;
  /** In seconds, as in the SOA record. */
  soa: { refresh: number; retry: number; expire: number; minTtl: number };
  useCache: boolean;
  cacheMaxAgeMs: number;
}

/** `http_config` */
export interface HttpConfig {
  blockEndpoints: string[];
  /** Empty allows all addresses. */
  allowWriteHttpFrom: IpNetwork[];
  responseHeaders: UserMap;
  useCache: boolean;
  /** 0 for the runtime's own limit. */
  headerBytesMax: number;
  readTimeoutMs: number;
  readHeaderTimeoutMs: number;
  /** 0 for no limit. */
  writeTimeoutMs: number;
  idleTimeoutMs: number;
}

export type LimitsMode = "disabled" | "permissive" | "enforcing";

/** How often one cache entry may be fetched: `rate` times per second, after a burst. */
export interface FetchLimit {
  rate: number;
  burst: number;
}

/** `limits`. Rates are events per second, `Infinity` for no limit. */
export interface Limits {
  httpMaxConnsPerClient: number;
  /** `http_max_request_body_size` */
  httpRequestBytesMax: number;
  httpsHandshakeTimeoutMs: number;
  /** 0 for the built-in timeouts. */
  rpcClientTimeoutMs: number;
  rpcHandshakeTimeoutMs: number;
  rpcMaxBurst: number;
  rpcMaxConnsPerClient: number;
  rpcRate: number;
  requestLimits: { mode: LimitsMode; readRate: number; writeRate: number };
  /** From the `cache` block. Null for no limit. */
  cacheFetch: FetchLimit | null;
}

/** The timings of Raft, already multiplied by `performance.raft_multiplier`. */
export interface RaftConfig {
  multiplier: number;
  heartbeatTimeoutMs: number;
  electionTimeoutMs: number;
  leaderLeaseTimeoutMs: number;
  snapshotThreshold: number;
  snapshotIntervalMs: number;
  trailingLogs: number;
  /** The size at which a new log file starts. */
  segmentBytes: number;
  preVoteDisabled: boolean;
  protocol: number;
}

/** `autopilot`, the values a new cluster starts with. */
export interface AutopilotSettings {
  cleanupDeadServers: boolean;
  lastContactThresholdMs: number;
  maxTrailingLogs: number;
  minQuorum: number;
  serverStabilizationTimeMs: number;
}

/** `acl` */
export interface AclConfig {
  enabled: boolean;
  defaultPolicy: "allow" | "deny";
  downPolicy: "allow" | "deny" | "extend-cache" | "async-cache";
  policyTtlMs: number;
  tokenTtlMs: number;
  roleTtlMs: number;
  enableKeyListPolicy: boolean;
  enableTokenPersistence: boolean;
  enableTokenReplication: boolean;
  tokens: AclTokens;
}
/** Secrets; "" when not given. */
export interface AclTokens {
  initialManagement: string;
  default: string;
  agent: string;
  agentRecovery: string;
  replication: string;
  configFileServiceRegistration: string;
  dns: string;
}

/** `tls.internal_rpc`, `tls.https` or `tls.grpc`, with `tls.defaults` applied. */
export interface TlsListener {
  caFile: string;
  caPath: string;
  certFile: string;
  keyFile: string;
  minVersion: string;
  cipherSuites: string[];
  ecdhCurves: string[];
  verifyIncoming: boolean;
  verifyOutgoing: boolean;
  verifyServerHostname: boolean;
  useAutoCert: boolean;
}

/** `ui_config` */
export interface UiConfig {
  enabled: boolean;
  /** Hides the page's controls that write. It does not restrict the API. */
  readOnly: boolean;
  /** A directory to serve in place of the built-in page; "" for none. */
  dir: string;
  /** Begins and ends with a slash. */
  contentPath: string;
  metricsProvider: string;
  metricsProviderFiles: string[];
  /** A JSON object as text, or "". */
  metricsProviderOptionsJson: string;
  metricsProxy: { baseUrl: string; addHeaders: { name: string; value: string }[]; pathAllowlist: string[] };
  dashboardUrlTemplates: UserMap;
}

/** `telemetry` */
export interface TelemetryConfig {
  metricsPrefix: string;
  disableHostname: boolean;
  filterDefault: boolean;
  allowedPrefixes: string[];
  blockedPrefixes: string[];
  /** How long an idle labelled series is exported. 0 means forever. */
  prometheusRetentionMs: number;
  statsdSinks: StatsdSink[];
  dogstatsdTags: string[];
  otlp: { url: string; headers: UserMap; hasUnits?: boolean } | null;
  retryFailedConnection: boolean;
  enableHostMetrics: boolean;
  certificate: {
    enabled: boolean;
    excludeAutoRenewable: boolean;
    criticalDays: number;
    warningDays: number;
    infoDays: number;
  };
}

/** A server that takes statsd lines. */
export interface StatsdSink {
  name: "statsd" | "statsite" | "dogstatsd";
  address: StatsdAddress;
}

/** `unix` is a Unix socket of either type. */
export type StatsdAddress =
  | { network: "udp" | "tcp"; host: string; port: number }
  | { network: "unix" | "unixgram" | "unixstream"; path: string };

/** Background timings that are not configurable in Consul. */
export interface InternalTimings {
  antiEntropyIntervalMs: number;
  checkReapIntervalMs: number;
  checkDeregisterIntervalMinMs: number;
  coordinateUpdatePeriodMs: number;
  coordinateBatchSize: number;
  coordinateBatchesMax: number;
  /** The cluster-wide target of coordinate updates per second, and the minimum interval per node. */
  syncCoordinateRateTarget: number;
  syncCoordinateIntervalMinMs: number;
  /** How often the leader asks servers for their health. */
  serverHealthIntervalMs: number;
}

/** A datacenter that is reached only through its gateway. Not in Consul. */
export interface RemoteDatacenter {
  name: string;
  /** `https://host[:port]`. */
  address: string;
  /** The token to present to its gateway, or "" for none. */
  token: string;
  /** The datacenter sleeps when idle, as on Cloudflare, so it is polled only occasionally. */
  sleeps?: boolean;
}

export interface AgentConfig {
  // Identity
  datacenter: string;
  primaryDatacenter: string;
  nodeName: string;
  /** In lower case. If "", the agent generates and persists an id. */
  nodeId: string;
  nodeMeta: UserMap;
  disableHostNodeId: boolean;
  locality: { region: string; zone: string } | null;

  // Mode
  server: boolean;
  bootstrap: boolean;
  bootstrapExpect: number;
  /** Runs a single in-memory server on loopback. Replies are pretty-printed and nothing is persisted. */
  dev: boolean;
  /** "" only under `-dev`. */
  dataDir: string;

  // Addresses
  bindAddress: string;
  advertiseAddress: string;
  advertiseAddressWan: string;
  /** The node's lan and wan addresses, their variants such as lan_ipv4, and any that the user defines. */
  taggedAddresses: UserMap;
  clientAddresses: string[];
  /** Listen addresses for clients. A list is empty if its port is disabled. */
  addresses: {
    dns: ListenAddress[];
    http: ListenAddress[];
    https: ListenAddress[];
    grpc: ListenAddress[];
    grpcTls: ListenAddress[];
    dnsTls: ListenAddress[];
  };
  /** -1 disables a port. */
  ports: {
    dns: number;
    http: number;
    https: number;
    grpc: number;
    grpcTls: number;
    dnsTls: number;
    server: number;
    serfLan: number;
    serfWan: number;
    /** The port for datacenters that reach this one only through its gateway. */
    gateway: number;
    sidecarMin: number;
    sidecarMax: number;
    exposeMin: number;
    exposeMax: number;
  };
  unixSockets: { user: string; group: string; mode: string };
  translateWanAddrs: boolean;

  // DNS and HTTP
  /** May have a trailing dot, which is ignored when names are compared. */
  domain: string;
  altDomain: string;
  recursors: string[];
  dns: DnsConfig;
  httpConfig: HttpConfig;
  uiConfig: UiConfig;

  // Logs, metrics, process
  logLevel: LogLevel;
  logJson: boolean;
  /** "" for standard output only. */
  logFile: string;
  /** 0 for no limit. */
  logRotateBytes: number;
  /** 0 for Consul's 24 hours. */
  logRotateDurationMs: number;
  /** 0 keeps all old files; a negative number keeps none. */
  logRotateMaxFiles: number;
  enableSyslog: boolean;
  syslogFacility: string;
  /** Null while syslog is off. */
  syslog: SyslogConfig | null;
  pidFile: string;
  /** The data directory of the Consul agent that this agent replaces (`-take-over`), or "". */
  takeOverDir: string;
  telemetry: TelemetryConfig;
  enableDebug: boolean;
  autoReloadConfig: boolean;

  // Limits and performance
  limits: Limits;
  kvMaxValueBytes: number;
  txnMaxRequestBytes: number;
  disableKvKeyValidation: boolean;
  disableHttpUnprintableCharFilter: boolean;
  defaultQueryTimeMs: number;
  maxQueryTimeMs: number;
  discoveryMaxStaleMs: number;
  performance: { rpcHoldTimeoutMs: number; leaveDrainTimeMs: number };

  // Raft, gossip, membership
  raft: RaftConfig;
  protocolVersion: number;
  autopilot: AutopilotSettings;
  gossipLan: GossipPoolConfig;
  /** Null when `ports.serf_wan` is off. */
  gossipWan: GossipPoolConfig | null;
  retryJoin: RetryJoin;
  retryJoinWan: RetryJoin;
  /** The URL through which a client agent joins its datacenter, `https://host[:port]`. "" if it uses a pool. */
  anchor: string;
  remoteDatacenters: RemoteDatacenter[];
  /** Null if continuous backups are off. */
  backup: BackupConfig | null;
  /** The address and token of a two-server datacenter's witness, or null. */
  witness: { address: string; token: string } | null;
  migration: MigrationConfig | null;
  /** The token that this server's gateway requires, or that a client agent presents to its anchor. "" for none. */
  gatewayToken: string;
  rejoinAfterLeave: boolean;
  leaveOnTerminate: boolean;
  skipLeaveOnInterrupt: boolean;
  /** 0 for no limit. */
  serverRejoinAgeMaxMs: number;
  /** Client agents only: overrides the servers' reconnect timeout for this agent. 0 for no override. */
  advertiseReconnectTimeoutMs: number;
  /** Base64 of 16, 24 or 32 bytes; "" for none. */
  encrypt: string;
  encryptVerifyIncoming: boolean;
  encryptVerifyOutgoing: boolean;
  disableKeyringFile: boolean;
  disableCoordinates: boolean;
  enableCentralServiceConfig: boolean;

  // Services, checks, sessions
  services: ServiceDefinition[];
  checks: CheckDefinition[];
  watches: WatchDefinition[];
  /** `check_output_max_size`: check output is truncated to this many bytes. */
  checkOutputBytesMax: number;
  checkUpdateIntervalMs: number;
  discardCheckOutput: boolean;
  /** Allows script checks from any source. */
  enableScriptChecks: boolean;
  /** Allows script checks from configuration files. */
  enableLocalScriptChecks: boolean;
  sessionTtlMinMs: number;
  disableRemoteExec: boolean;

  // Security
  acl: AclConfig;
  journal: JournalConfig;
  /** Empty while the audit log is off. */
  auditSinks: RotatedFileOptions[];
  tls: {
    internalRpc: TlsListener;
    https: TlsListener;
    grpc: TlsListener;
    /** Gossip requires TLS and a certificate, in both directions. */
    verifyGossip: boolean;
    /** `enable_agent_tls_for_checks` */
    forChecks: boolean;
    /** This client agent gets its certificate from the servers (`auto_encrypt` or `auto_config`). */
    enrols: boolean;
    /** This server gives certificates to client agents. */
    allowsEnrolment: boolean;
  };
  serverName: string;
  connect: ConnectConfig;
  enrolment: EnrolmentConfig;
  /** "allow" or "deny". If it is empty, the default ACL policy applies. */
  defaultIntentionPolicy: string;

  /** `config_entries.bootstrap` as plain data. The config entry endpoint interprets it. */
  configEntries: RawObject[];
  /** `kv_replication`: the key prefixes to replicate from other datacenters. Not in Consul. */
  kvReplication: KVRuleInput[];
  timings: InternalTimings;

  /** The merged settings behind this configuration. A reload compares them. */
  settings: Settings;
}

/** The settings of `auto_encrypt` and `auto_config`. */
export interface EnrolmentConfig {
  /** How this client agent gets its first certificate. Null if it asks for none. */
  mode: "auto_encrypt" | "auto_config" | null;
  /** Additional names for its certificate. */
  dnsNames: string[];
  ipAddresses: string[];
  serverAddresses: string[];
  introToken: string;
  introTokenFile: string;
  /** `auto_encrypt.allow_tls` on a server. */
  allowsAutoEncrypt: boolean;
  /** How a server checks intro tokens. `method` is the `Config` of a JWT auth method. Null if it accepts none. */
  authorization: { method: UserMap<unknown>; assertions: string[] } | null;
}
