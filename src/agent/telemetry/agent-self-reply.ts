// Builds the reply of /v1/agent/self, including the statistics for `proconsul info`.
import type { AgentMember } from "../../client/types.ts";
import type { AgentConfig } from "../../config/agent-config.ts";
import { sanitise } from "../../config/debug-config.ts";
import type { Platform } from "../../platform.ts";
import type { Server } from "../../server/server.ts";
import { ENVOY_VERSIONS } from "../../types/envoy-versions.ts";
import type { UserMap } from "../../types/records.ts";
import { toUserMap } from "../../util/user-map.ts";
import { BUILD, CONSUL_VERSION, formatVersionsText } from "../../version.ts";

/** The body of /v1/agent/self. */
export function describeAgent(
  { config, reloaded, platform }: Pick<CountedAgent, "config" | "platform"> & { readonly reloaded: AgentConfig },
  primaryDatacenter: string,
  coordinate: unknown,
  member: AgentMember,
  stats: UserMap<UserMap>,
): unknown {
  const build = {
    version: CONSUL_VERSION,
    versionPrerelease: "",
    versionMetadata: `proconsul-${BUILD}`,
    revision: "",
    buildDate: "0001-01-01 00:00:00 +0000 UTC",
  };
  const DebugConfig = sanitise(config, build, platform.grpcAddresses?.("grpc"), platform.grpcAddresses?.("grpcTls"));
  const Ports = { Plaintext: DebugConfig.GRPCPort as number, TLS: DebugConfig.GRPCTLSPort as number };
  const Port = Ports.TLS > 0 ? Ports.TLS : Ports.Plaintext;
  return {
    Config: {
      Datacenter: config.datacenter,
      PrimaryDatacenter: primaryDatacenter,
      NodeName: config.nodeName,
      NodeID: config.nodeId,
      BindAddr: config.bindAddress,
      Revision: "",
      Server: config.server,
      Version: CONSUL_VERSION,
      BuildDate: "0001-01-01T00:00:00Z",
    },
    DebugConfig,
    Coord: coordinate,
    Member: member,
    Stats: stats,
    Meta: toUserMap([
      ...Object.entries(reloaded.nodeMeta),
      ["consul-network-segment", ""],
      ["consul-version", CONSUL_VERSION],
    ]),
    ...(Port > 0 && { xDS: { SupportedProxies: { envoy: ENVOY_VERSIONS }, Port, Ports } }),
  };
}

/** The parts of the agent that `statistics` reads. */
export interface CountedAgent {
  readonly config: AgentConfig;
  readonly platform: Platform;
  readonly encryption: { readonly enabled: boolean };
  readonly lan: { readonly pool: PoolStatistics; readonly servers: readonly unknown[] };
  readonly role: { readonly server: Server | null; readonly wan: PoolStatistics<UserMap | null> | null };
  readonly local: { readonly counts: { readonly services: number; readonly checks: number; readonly ttls: number } };
  datacenters(): string[];
}

interface PoolStatistics<T = UserMap> {
  statistics(isEncrypted: boolean): T;
}

/** Returns the sections that `info` prints. */
export function statistics(agent: CountedAgent): UserMap<UserMap> {
  const { config, platform, encryption, lan } = agent;
  const { server, wan } = agent.role;
  const { checks, services, ttls } = agent.local.counts;
  const { heapUsed, rss } = platform.host?.memory() ?? { rss: 0, heapUsed: 0 };
  const wanPool = wan?.statistics(encryption.enabled) ?? null;
  return toUserMap<UserMap>([
    [
      "agent",
      section([
        ["check_monitors", checks],
        ["check_ttls", ttls],
        ["checks", checks],
        ["services", services],
      ]),
    ],
    [
      "build",
      section([
        ["prerelease", ""],
        ["revision", ""],
        ["version", CONSUL_VERSION],
        ["version_metadata", ""],
        ["proconsul", BUILD],
        ["levels", formatVersionsText()],
      ]),
    ],
    [
      "consul",
      server === null
        ? clientSection(config, lan.servers.length)
        : serverSection(config, server, agent.datacenters().length),
    ],
    ...(server === null ? [] : [["raft", raftSection(server, platform.now())] as const]),
    [
      "runtime",
      section([
        ...Object.entries(platform.host?.runtime?.() ?? {}),
        ["heap_used", heapUsed],
        ["rss", rss],
        ["blocked_queries", server?.blocked ?? 0],
      ]),
    ],
    ["serf_lan", lan.pool.statistics(encryption.enabled)],
    ...(wanPool === null ? [] : [["serf_wan", wanPool] as const]),
  ]);
}

function section(entries: readonly (readonly [string, string | number | boolean])[]): UserMap {
  return toUserMap(entries.map(([key, value]) => [key, String(value)] as const));
}

function clientSection(config: AgentConfig, knownServers: number): UserMap {
  return section([
    ["acl", config.acl.enabled ? "enabled" : "disabled"],
    ["known_servers", knownServers],
    ["server", false],
  ]);
}

function serverSection(config: AgentConfig, server: Server, datacenters: number): UserMap {
  const leader = server.raft.configuration.servers.find(({ id }) => id === server.leader)?.address ?? "";
  return section([
    ["acl", config.acl.enabled ? "enabled" : "disabled"],
    ["bootstrap", config.bootstrap || config.dev],
    ["known_datacenters", datacenters],
    ["leader", server.leading],
    ["leader_addr", leader],
    ["level", server.state.formatVersion],
    ["server", true],
  ]);
}

function raftSection({ raft, leading, appliedIndex }: Server, now: number): UserMap {
  return section([
    ["applied_index", appliedIndex],
    ["commit_index", raft.commitIndex],
    ["fsm_pending", 0],
    ["last_contact", leading ? "0" : `${Math.round(raft.lastContact(now))}ms`],
    ["last_log_index", raft.lastIndex],
    ["last_log_term", raft.lastTerm],
    ["last_snapshot_index", raft.snapshotIndex],
    ["latest_configuration", JSON.stringify(raft.configuration.servers)],
    ["latest_configuration_index", raft.configurationIndex],
    ["num_peers", Math.max(0, raft.configuration.servers.filter(({ voter }) => voter).length - 1)],
    ["protocol_version", 3],
    ["protocol_version_max", 3],
    ["protocol_version_min", 3],
    ["snapshot_version_max", 1],
    ["snapshot_version_min", 1],
    ["state", raft.role === "leader" ? "Leader" : raft.role === "follower" ? "Follower" : "Candidate"],
    ["term", raft.term],
  ]);
}
