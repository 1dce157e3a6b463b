// The facts that `doctor` gathers from an agent's HTTP API. Its checks read nothing else.
import { type Meaning, means } from "../types/error-phrases.ts";
import type { Exposure } from "../util/describe-exposure.ts";
import type { AlertStatus } from "../types/alerts.ts";
import type { BackupStatus } from "../types/backup.ts";
import type { BrokenLink, RefusedCluster } from "../types/broken-link.ts";
import type { EmptiedVoters } from "../types/emptied-voters.ts";
import type { FormatHoldUp } from "../types/format-hold-up.ts";
import type { RouteHealth } from "../types/route-health.ts";
import type { QuotaReport } from "../types/usage.ts";
import type { XdsUnobeyedLists } from "../types/xds.ts";
import type { LinkFigures } from "../types/link-figures.ts";
import type { FullKeys } from "../types/full-keys.ts";
import type { HeldMemory } from "../types/held-memory.ts";

/**
 * Whether one of the agent's own tokens does its job. `unused`: ACLs or DNS are off. `invalid`: it does not resolve.
 * `weak`: it lacks a right. `unknown`: no server could say.
 */
export type TokenState = "good" | "unused" | "missing" | "invalid" | "weak" | "unknown";

/** A server's clock, against that of the agent that was asked. */
export interface ServerClock {
  Node: string;
  /** Positive if it is ahead. Null if the server did not say. */
  OffsetMs: number | null;
  /** The offset may be wrong by half of this. */
  RoundTripMs: number;
  /** Why the server did not say, or "". */
  Error: string;
  /** The error's full code. */
  Code?: string;
}

/** The settings that every server needs, because any may lead. */
export interface SharedSettings {
  /** A digest differs if the receiver's URL, format, severity or services do. */
  Receivers: { Name: string; Digest: string }[];
  HasBackup: boolean;
  /** Its data has been written to an archive at some time. */
  HadBackup: boolean;
}

/** One server's reply when it was asked for its `SharedSettings`. */
export interface ServerSettings {
  Node: string;
  ReadReplica: boolean;
  /** Null if the server did not say. */
  Settings: SharedSettings | null;
  /** Why not, or "". */
  Error: string;
  /** The error's full code. */
  Code?: string;
}

/** What may make an agent slow, as it has measured that itself. */
export interface Pace {
  /** Set if it has lately had no room for an idempotency key. */
  FullKeys?: FullKeys & { AgoMs: number };
  Links: LinkFigures[];
  /** The time in which its process did not get to its timers, within the last `PeriodMs`. Absent on a Worker. */
  Stalls?: { PeriodMs: number; TotalMs: number; LongestMs: number };
  /** The writes of its Raft log in the last minute, and for how long one has been waiting. Only on a server. */
  Disk?: { Writes: number; TotalMs: number; LongestMs: number; StuckMs: number };
  /** Set while it keeps failing to fetch the history before this index from the other servers. */
  MissingHistory?: { Index: number; Error: string };
}

/** One agent's reply when it was asked for its `Pace`. */
export interface AgentPace {
  Node: string;
  /** Null if the agent did not say. */
  Pace: Pace | null;
  /** Why not, or "". */
  Error: string;
  /** The error's full code. */
  Code?: string;
}

/** Why a port did not take a call. `expired` and `authority` are about the other side's certificate. */
export type Fault =
  | "refused"
  | "silent"
  | "foreign"
  | "expired"
  | "authority"
  | "own-certificate"
  | "key"
  | "clock"
  | "other";

/** One call to one port. */
export interface PortProbe {
  Kind: "server" | "gossip";
  Address: string;
  /** Empty if the call was answered. */
  Fault: Fault | "";
  Detail: string;
  /** How far the other clock is ahead, if a refusal said so. */
  OffsetMs: number | null;
}

/** Another server, or an address that the agent would join. */
export interface ServerProbe {
  Name: string;
  Voter: boolean;
  Ports: PortProbe[];
}

/** What an agent finds when it tries its servers. */
export interface Reach {
  /** Whether it knows a leader. Null on a client agent. */
  Leader: boolean | null;
  /** How many servers of its group vote. 0 if it has no group. */
  Voters: number;
  Servers: ServerProbe[];
}

/** A server that answers for another cluster than the one that counts on it. */
export interface StrayServer {
  Name: string;
  Address: string;
  /** An agent of the cluster that counts on it. */
  From: string;
  /** False if an operator has kept it, or no leader has confirmed the claim. */
  IsFenced: boolean;
}

/** An address that the agent uses, but that its machine does not have. */
export interface LostAddress {
  Address: string;
  /** The settings name it. Otherwise a restart finds another. */
  Given: boolean;
  /** The machine once had it. Otherwise it could be behind NAT, but other agents have failed to reach it. */
  Had: boolean;
  /** What the machine has of that family, without loopback and link-local addresses. At most 16. */
  Present: string[];
}

/** What a Worker that an invitation has linked to this cluster, as another datacenter, says of that link. */
export interface WorkerFacts {
  Name: string;
  Address: string;
  /** It has not copied the primary's tokens. */
  LacksTokens?: boolean;
  Broken?: BrokenLink;
  Refused?: RefusedCluster;
  /** Why it could not be asked. */
  Error?: string;
}

/** Another datacenter, of which a server finds no live server. */
export interface LostDatacenter {
  Name: string;
  /** The address of a Worker that answers, but lacks the invitation. */
  UninvitedAt?: string;
  Primary: boolean;
  /** It is reached through `remote_datacenters`, and not by gossip. */
  ByGateway: boolean;
  /** Its failed servers in the WAN pool. At most 16. */
  Members: string[];
  /** What to do, if an invitation links a Worker to it or if it is that Worker. */
  Advice?: string;
}

/** The last lock-out that an agent knows of. A lock-out shuts out a compromised node by replacing the keys it knew. */
export interface LockOutFacts {
  Finished: boolean;
  /** Where it started. */
  Datacenter: string;
  Nodes: readonly string[];
  ReplacesAuthority: boolean;
  /** The agent's `ca_file` if it holds a CA certificate that was replaced, or "". */
  OutdatedFile: string;
  /** How many replication tokens a compromised server knew. Only servers count them. */
  OpenTokens: number;
}

/** How much of a limited resource, such as a disk or the heap, is in use. */
export interface Fill {
  Used: number;
  Limit: number;
}

/** The reply of GET /v1/agent/doctor, which Consul does not have. Null means that the runtime cannot tell. */
export interface AgentFacts {
  Node: string;
  Datacenter: string;
  /** The datacenter for which `init` set the machine up, if that is known. */
  SetUpFor?: string;
  /** As in certificates' names, without a final dot. */
  Domain: string;
  Server: boolean;
  /** The agent's clock, in epoch milliseconds. */
  TimeMs: number;
  /** When the agent started, which a Durable Object does at each wake-up. */
  StartedMs: number;
  /** `init` set this agent up. */
  Managed: boolean;
  /** Set for a server that talks to no agent beyond loopback. */
  LoopbackOnly?: true;
  /** The datacenter's server is a Durable Object. */
  OnWorkers: boolean;
  /** Only from a Worker: the names of its secrets that could be guessed. */
  WeakSecrets?: string[];
  /** The addresses that anybody on the network can use. Null on a Worker, which has no ports. */
  Exposure: Exposure | null;
  /** A warning for each setting that would keep somebody out, but has no effect. Absent if there is none. */
  IdleSettings?: string[];
  /** The changed settings that protect the agent or its data, and wait for a restart. Absent if there is none. */
  PendingProtections?: string[];
  Tokens: { Agent: TokenState; DNS: TokenState };
  /** The first 100 services and checks that the agent cannot update in the catalog. */
  Unsynced?: { Kind: "service" | "check"; ID: string; Reason: string }[];
  /** Set instead of `Unsynced` if the agent's services and checks do not fit in memory. */
  NotLoaded?: boolean;
  /** `File` is empty for a certificate that renews itself. */
  Certificates: { Kind: "cert" | "ca"; File: string; ExpiresMs: number }[];
  /** Absent before the first lock-out. */
  LockOut?: LockOutFacts;
  Clocks: ServerClock[];
  Servers: ServerSettings[];
  /** The agent itself, and the servers that it believes to be alive. */
  Paces: AgentPace[];
  /** Absent without gossip. */
  Reach?: Reach;
  Strays?: StrayServer[];
  /** Who keeps the group from the newest format version. Absent if the leader could not be asked. */
  FormatHoldUps?: FormatHoldUp[];
  LostAddress?: LostAddress;
  /** Only from a server, and absent if there is none. At most 16. */
  LostDatacenters?: LostDatacenter[];
  /**
   * The failing links to other datacenters, at most 16. Absent if there is none. A string says why the leader could not
   * be asked.
   */
  BrokenLinks?: BrokenLink[] | string;
  /** From a server: the invited Workers that it is connected to. A Worker lists itself if it refuses a cluster. */
  Workers?: WorkerFacts[];
  /** The agent's address, if it is new and no leader has heard of it. Of client agents, only those from `init` know. */
  MovedTo?: string;
  /** False on a server that has not caught up since its start, and has no `initial_management`. */
  ChecksTokens?: boolean;
  /** Set on a voter that has lost its log and kept its ID. */
  LostLog?: boolean;
  /** Set on a voter if its leader says that it lacks entries that it has acknowledged. */
  LostEntries?: boolean;
  /** The voters that have lost their data. Only from a server without a leader. */
  Emptied?: EmptiedVoters;
  /** `acl.enable_token_persistence`. */
  KeepsTokens: boolean;
  /** The folder of init.hcl, if there is one. */
  ConfigDir?: string;
  /** The requests that the agent has shed in an overload, which ended this long ago. */
  Shed?: { DNS: number; Abandoned: number; Memory: number; AgoMs: number };
  OpenFilesMax: number | null;
  /** In bytes. */
  Heap: Fill | null;
  /** The bytes of the process, and of its machine or container, if the runtime tells them. */
  Resident?: Fill;
  /** Only from a datacenter that accounts for its memory. */
  Held?: HeldMemory;
  /** The folders whose large values the journal dropped in the last day. Null stands for those that ACLs hide. */
  CrowdedFolders?: (string | null)[];
  /** Empty if the agent stores nothing. */
  DataDir: string;
  Disk: { Bytes: Fill; Inodes: Fill } | null;
  /** This agent's `backup.snapshot_every`, or 0. */
  SnapshotEveryMs: number;
  /** Its `backup.key_file`, if it has one. */
  BackupKeyFile?: string;
  /** Its `backup.to` has parts that the API does not show. */
  BackupUrlHasSecrets?: boolean;
}

/** What `doctor` reads of /v1/operator/autopilot/health. */
export interface GroupFacts {
  FailureTolerance: number;
  Servers: { Name: string; Address: string; Voter: boolean; Healthy: boolean; Reason?: string }[];
}

/** The reply of GET /v1/operator/recovery-file, which Consul does not have. */
export interface RecoveryFileFacts {
  /** When it was saved last, in epoch milliseconds. Null if never. */
  SavedMs: number | null;
  /** What has changed since, in words. */
  Changed: string[];
  /** The saved file has a backup or a key that the leader lacks, so a new file could not open that archive. */
  LosesBackup?: boolean;
  /** Absent unless an agent was started with `PROCONSUL_SECRET`. */
  Secrets?: SecretsFacts | undefined;
}

/** The running agents that were started with `PROCONSUL_SECRET`, with which one joins again after losing its disk. */
export interface SecretsFacts {
  /** The names of those whose secret is not a current one. */
  Outdated: string[];
  /** The names of the servers whose `bootstrap_expect` is below `Servers`. */
  ExpectTooFew: string[];
  /** How many servers run, without read replicas. */
  Servers: number;
}

/** What `doctor` reads of /v1/agent/members. */
export interface MemberFacts {
  alive: { name: string; build: string }[];
  readReplicas?: string[];
  failedReadReplicas?: string[];
  /** The living agents with the tag `trouble`. */
  troubled?: string[];
  /** ACLs hid some. */
  isPartial: boolean;
}

/** Stands for facts that could not be had, and says why. */
export class Unknown {
  readonly why: string;
  /** The full code of the error behind it, if there is one. */
  readonly code: string | undefined;
  constructor(why: string, code?: string) {
    this.why = why;
    this.code = code;
  }

  /** Whether the reason is one of these. */
  means(...meanings: Meaning[]): boolean {
    return means(this.code, this.why, ...meanings);
  }
}

/** Everything that the checks read. */
export interface Facts {
  readonly agent: AgentFacts | Unknown;
  readonly group: GroupFacts | Unknown;
  readonly members: MemberFacts | Unknown;
  /** Null if backups are off. */
  readonly backup: BackupStatus | null | Unknown;
  /** Only from a datacenter on Cloudflare. */
  readonly usage?: QuotaReport | Unknown;
  readonly mesh?: XdsUnobeyedLists | Unknown;
  readonly routes?: RouteHealth | Unknown;
  readonly alerts?: AlertStatus | Unknown;
  /** Only from an agent that `init` set up. */
  readonly recovery?: RecoveryFileFacts | Unknown;
}
