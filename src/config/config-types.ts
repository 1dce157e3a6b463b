// The types of an agent's runtime configuration. They are derived from the tables in `settings/`, in which each row
// declares and describes one field of the configuration.
import type { Settings } from "./key-spec.ts";
import type { ValuesOf } from "./settings/row.ts";
import type { AgentRows } from "./schema.ts";

export type { ListenAddress } from "./agent-addresses.ts";
export type { RemoteDatacenter } from "./remote-datacenters.ts";
export type { FetchLimit } from "./settings/limits.ts";
export type { TlsListener } from "./settings/tls.ts";
export type { StatsdAddress, StatsdSink } from "./telemetry.ts";

/** An agent's configuration, with every setting resolved, typed and validated. Durations are in milliseconds. */
export interface AgentConfig extends ValuesOf<AgentRows> {
  /** Runs a single in-memory server on loopback. Replies are pretty-printed and nothing is persisted. */
  dev: boolean;
  /** The data directory of the Consul agent that this agent replaces (`-take-over`), or "". */
  takeOverDir: string;
  /** Identifies the `PROCONSUL_SECRET` that the agent was started with, or "". */
  secretDigest: string;
  /** The `secretHash` of that secret's management token. "" unless it is the current secret of these servers. */
  secretTokenHash: string;
  /** The URL through which a client agent joins its datacenter, `https://host[:port]`. "" if it uses a pool. */
  hubUrl: string;
  /** The merged settings behind this configuration. A reload compares them. */
  settings: Settings;
}

/** `acl` */
export type AclConfig = AgentConfig["acl"];
/** `acl.tokens` */
export type AclTokens = AclConfig["tokens"];
/** One of the two gossip pools. */
export type GossipPoolConfig = AgentConfig["gossipLan"];
/** Background timings that are not configurable in Consul. */
export type InternalTimings = AgentConfig["timings"];
/** The bounds of a server's journal. */
export type JournalConfig = AgentConfig["journal"];
/** The settings of Raft. */
export type RaftConfig = AgentConfig["raft"];
/** `retry_join` and related settings for one pool. */
export type RetryJoin = AgentConfig["retryJoin"];
/** `telemetry` */
export type TelemetryConfig = AgentConfig["telemetry"];
/** `ui_config` */
export type UiConfig = AgentConfig["uiConfig"];
