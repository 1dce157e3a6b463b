// The agent's gauges, computed on demand.
// https://developer.hashicorp.com/consul/docs/monitor/telemetry/agent
import type { AgentConfig } from "../../config/config-types.ts";
import type { GroupHealth } from "../../endpoint/server-group.ts";
import type { MemberView } from "../../gossip/types.ts";
import type { HostFacts } from "../../platform.ts";
import type { Server } from "../../server/server.ts";
import { CONFIG_ENTRY_KINDS } from "../../types/config-entry-kinds.ts";
import { CONNECT_KINDS } from "../../types/connect-kinds.ts";
import type { GaugeSource, Labels } from "../../util/metric-instruments.ts";
import { CONSUL_VERSION } from "../../version.ts";

/** The parts of an agent that the gauges read. */
export interface GaugedAgent {
  readonly config: Pick<AgentConfig, "datacenter" | "server">;
  /** Available only on servers. */
  readonly server: Server;
  readonly platform: { readonly host?: HostFacts };
  readonly lan: { readonly aliveCount: number; readonly serverMembers: readonly MemberView[] };
}

/** Returns an agent's gauges, including the server gauges on a server. */
export function agentGauges(agent: GaugedAgent): GaugeSource {
  const { config, platform } = agent;
  const datacenter: Labels = [["datacenter", config.datacenter]];
  return (gauge) => {
    gauge("version", 1, "Represents the Consul version", [
      ["version", CONSUL_VERSION],
      ["pre_release", ""],
    ]);
    const memory = platform.host?.memory();
    if (memory !== undefined) {
      gauge("runtime.alloc_bytes", memory.heapUsed, "Heap memory in use in bytes");
      gauge("runtime.heap_total_bytes", memory.heapTotal, "Current size of the heap in bytes");
      gauge("runtime.sys_bytes", memory.rss, "Resident memory of the process in bytes");
    }
    const { aliveCount, serverMembers } = agent.lan;
    const servers = serverMembers.filter(({ status }) => status === "alive").length;
    gauge("members.servers", servers, "Measures the current number of server agents", datacenter);
    gauge("members.clients", aliveCount - servers, "Measures the current number of client agents", datacenter);
    if (config.server) serverGauges(agent, datacenter, gauge);
  };
}

/** The leader's replication gauges. `leader.replication.config-entries.status` and `.index` are Consul's names. */
function replicationGauges(server: Server, gauge: Parameters<GaugeSource>[0]): void {
  for (const { name, isFailing, index, behindMs, status } of server.federation.links) {
    const { kind, source, prefix } = name;
    const labels: Labels = [["source", source], ...(kind === "kv" ? ([["prefix", prefix]] as const) : [])];
    const metric = `leader.replication.${kind}`;
    gauge(`${metric}.status`, isFailing ? 0 : 1, "Tracks if replication from another datacenter works", labels);
    gauge(`${metric}.index`, index, "Tracks the last source index that was replicated", labels);
    gauge(`${metric}.lag_ms`, behindMs, "Tracks the maximum replication lag in milliseconds", labels);
    if (kind === "kv")
      gauge(`${metric}.conflicts`, status.conflicts, "Tracks how many keys were written on both sides at once", labels);
  }
}

/** Estimates the group's health from gossip, because only the leader knows each server's progress. */
function healthByGossip({ group }: Server, members: readonly MemberView[]): Omit<GroupHealth, "servers"> {
  const alive = new Set(members.filter(({ status }) => status === "alive").map(({ tags }) => tags["id"]));
  if (group.leader === null || !alive.has(group.leader)) return { healthy: false, failureTolerance: 0 };
  // A witness does not gossip.
  const up = group.servers.filter(({ id, witness }) => witness === true || alive.has(id));
  const quorum = Math.floor(group.servers.filter(({ voter }) => voter).length / 2) + 1;
  return {
    healthy: up.length === group.servers.length,
    failureTolerance: Math.max(0, up.filter(({ voter }) => voter).length - quorum),
  };
}

/** Gives every kind a count, also 0. A series that vanished instead of falling to 0 would set off no alert. */
const withZeros = (kinds: readonly string[], counts: ReadonlyMap<string, number>): Map<string, number> =>
  new Map([...kinds.map((kind) => [kind, 0] as const), ...counts]);

function serverGauges({ server, lan }: GaugedAgent, datacenter: Labels, gauge: Parameters<GaugeSource>[0]): void {
  const { raft, leading } = server;
  gauge("server.isLeader", leading ? 1 : 0, "Tracks if the server is a leader");
  gauge("raft.applied_index", server.appliedIndex, "Represents the raft applied index");
  gauge("raft.last_index", raft.lastIndex, "Represents the raft last index");
  gauge("raft.commit_index", raft.commitIndex, "Represents the raft commit index");
  gauge(
    "raft.disk_full",
    server.group.isDiskFull ? 1 : 0,
    "Tracks if the disk of this server has no room for the raft log",
  );
  gauge("rpc.queries_blocking", server.blocked, "Shows the current number of in-flight blocking queries");
  gauge("session_ttl.active", server.duties.sessions.active, "Tracks the active number of sessions being tracked");
  if (leading) gauge("raft.peers", server.group.servers.length, "Number of servers in the Raft configuration");
  const health = leading ? server.group.health : null;
  const { healthy, failureTolerance } = health ?? healthByGossip(server, lan.serverMembers);
  gauge("autopilot.healthy", healthy ? 1 : 0, "Tracks the overall health of the local server cluster");
  gauge(
    "autopilot.failure_tolerance",
    failureTolerance,
    "Tracks the number of voting servers that the cluster can lose while continuing to function",
  );
  gauge(
    "raft.state_diverged",
    health === null ? Number.NaN : health.servers.filter(({ diverged }) => diverged).length,
    "Tracks how many servers have diverged from the leader's state at the same index",
  );
  replicationGauges(server, gauge);
  // An empty store that is still loading must not be graphed as a loss of all data.
  if (!server.reads.catchUp.isDone) return;
  const usage = server.state.usage().value;
  gauge("state.nodes", usage.nodes, "Measures the current number of nodes registered", datacenter);
  gauge("state.services", usage.services, "Measures the current number of unique services registered", datacenter);
  gauge(
    "state.service_instances",
    usage.serviceInstances,
    "Measures the current number of unique service instances registered",
    datacenter,
  );
  gauge(
    "state.billable_service_instances",
    usage.billableServiceInstances,
    "Measures the service instances other than proxies, gateways and servers",
    datacenter,
  );
  gauge("state.kv_entries", usage.kvEntries, "Measures the current number of entries in the KV store", datacenter);
  gauge("kvs.expiring", server.state.kvExpiringCount, "Measures the current number of keys with a TTL", datacenter);
  for (const [kind, count] of withZeros(CONNECT_KINDS, usage.connectServiceInstances)) {
    const labels: Labels = [...datacenter, ["kind", kind]];
    gauge("state.connect_instances", count, "Measures the current number of mesh instances by kind", labels);
  }
  for (const [kind, count] of withZeros(CONFIG_ENTRY_KINDS, usage.configEntries)) {
    const labels: Labels = [...datacenter, ["kind", kind]];
    gauge("state.config_entries", count, "Measures the current number of configuration entries by kind", labels);
  }
}
