// Operator endpoints: https://developer.hashicorp.com/consul/api-docs/operator. The Raft configuration and server
// health are not in the store. They are read through command endpoints, because those run on the leader.
import { toRead, toWrite } from "../acl/rights.ts";
import type { Usage } from "../state/reads/results.ts";
import { refused } from "../types/error.ts";
import type { AutopilotConfig, Uint64, Unindexed, UserMap } from "../types/records.ts";
import { formatDuration, nsPerMs } from "../util/duration.ts";
import { quote } from "../util/quote.ts";
import { toUserMap } from "../util/user-map.ts";
import { type CommandEndpoint, everything, type Prepared, type QueryEndpoint } from "./endpoint.ts";
import type { GroupHealth, ServerHealth } from "./server-group.ts";
import { CONNECT_KINDS } from "../types/connect-kinds.ts";

/** Identifies a server by `id` or `address`. Exactly one is set. */
export interface RaftPeer {
  id: string | null;
  address: string | null;
}

export interface RaftServerReply {
  ID: string;
  Node: string;
  Address: string;
  Leader: boolean;
  ProtocolVersion: string;
  Voter: boolean;
  /** As of the server's last health check. */
  LastIndex: number;
}

/**
 * The servers of the group, in the order of its configuration. `Index` is always 0, as in Consul.
 * With "addresses" it needs no permission, and shows only what /v1/status shows.
 */
export const raftConfiguration: CommandEndpoint<"addresses" | null, { Servers: RaftServerReply[]; Index: number }> = {
  kind: "command",
  name: "operator.raft-configuration",
  gateway: { route: "/v1/operator/raft/configuration", isWrite: false },
  ignoresFence: true,
  allowsStale: true,
  needs: (part) => (part === "addresses" ? [] : [toRead("operator")]),
  visible: ({ Servers, Index }, _rights, part) => ({
    Servers: part === "addresses" ? Servers.map((server) => ({ ...server, ID: "", Node: "", LastIndex: 0 })) : Servers,
    Index,
  }),
  prepare({ group }) {
    const known = new Map(group.health.servers.map((server) => [server.id, server]));
    const Servers = group.servers.map(({ id, address, voter }) => ({
      ID: id,
      Node: group.nameOf(id) || "(unknown)",
      Address: address,
      Leader: id === group.leader,
      ProtocolVersion: "3",
      Voter: voter,
      LastIndex: known.get(id)?.lastIndex ?? 0,
    }));
    return { answer: { Servers, Index: 0 } };
  },
};

/** Removes a server from the group; true once that is committed. */
export const raftRemovePeer: CommandEndpoint<RaftPeer, true> = {
  kind: "command",
  name: "operator.raft-remove-peer",
  gateway: { route: "/v1/operator/raft/peer", isWrite: true, values: null },
  ignoresFence: true,
  needs: () => [toWrite("operator")],
  prepare({ group }, { id, address }): Prepared<true> {
    const server = group.servers.find((known) => (id === null ? known.address === address : known.id === id));
    if (server === undefined) {
      const named = id === null ? `address ${quote(address ?? "")}` : `id ${quote(id)}`;
      throw refused(`${named} was not found in the Raft configuration`);
    }
    return { answer: group.remove(server.id).then(() => true as const) };
  },
};

/** Transfers leadership to the server with this ID, or to the best candidate if the ID is null. */
export const raftTransferLeader: CommandEndpoint<string | null, true> = {
  kind: "command",
  name: "operator.raft-transfer-leader",
  gateway: { route: "/v1/operator/raft/transfer-leader", isWrite: true, values: null },
  ignoresFence: true,
  needs: () => [toWrite("operator")],
  prepare({ group }, id): Prepared<true> {
    const others = group.servers.filter(
      ({ id: other, voter, witness }) => voter && witness !== true && other !== group.leader,
    );
    if (id !== null && !group.servers.some((server) => server.id === id))
      throw refused(`id ${quote(id)} was not found in the Raft configuration`);
    if (others.length === 0 || (id !== null && !others.some((server) => server.id === id)))
      throw refused("cannot find peer: leadership can only be transferred to another voting server");
    return { answer: group.transfer(id).then(() => true as const) };
  },
};

// ------------------------------------------------------------------------------------------------------- autopilot

export type AutopilotSettings = Unindexed<AutopilotConfig>;

/** The autopilot configuration; null until a leader has written the first one. */
export const autopilotConfiguration: QueryEndpoint<null, AutopilotConfig | null> = {
  kind: "query",
  name: "operator.autopilot-configuration",
  gateway: { route: "/v1/operator/autopilot/configuration" },
  ignoresFence: true,
  needs: () => [toRead("operator")],
  visible: everything,
  run: (state) => state.autopilotConfig(),
  key: () => "operator.autopilot-configuration",
};

/** Replaces the autopilot configuration; false when its ModifyIndex is not `cas`. */
export const autopilotSet: CommandEndpoint<{ config: AutopilotSettings; cas: Uint64 | null }, boolean> = {
  kind: "command",
  name: "operator.autopilot-set",
  gateway: { route: "/v1/operator/autopilot/configuration", isWrite: true, values: null },
  ignoresFence: true,
  needs: () => [toWrite("operator")],
  prepare(_context, { config, cas }): Prepared<boolean> {
    return {
      command: { type: "autopilot.set", config, cas },
      reply(result) {
        if (!result.ok) throw refused(result.error.message);
        return result.value as boolean;
      },
    };
  },
};

/** The configuration in the API's format. Durations are strings. */
export const autopilotShape = (config: AutopilotConfig): Record<string, unknown> => ({
  CleanupDeadServers: config.CleanupDeadServers,
  LastContactThreshold: formatDuration(config.LastContactThreshold),
  MaxTrailingLogs: config.MaxTrailingLogs,
  MinQuorum: config.MinQuorum,
  ServerStabilizationTime: formatDuration(config.ServerStabilizationTime),
  RedundancyZoneTag: config.RedundancyZoneTag ?? "",
  DisableUpgradeMigration: config.DisableUpgradeMigration ?? false,
  UpgradeVersionTag: config.UpgradeVersionTag ?? "",
  CreateIndex: config.CreateIndex,
  ModifyIndex: config.ModifyIndex,
});

/** The health of the servers. */
export const autopilotHealth: CommandEndpoint<null, GroupHealth> = {
  kind: "command",
  name: "operator.autopilot-health",
  gateway: { route: "/v1/operator/autopilot/health", isWrite: false },
  ignoresFence: true,
  needs: () => [toRead("operator")],
  prepare: ({ group }) => ({ answer: group.health }),
};

/** The body of /v1/operator/autopilot/health. */
export const healthShape = ({ healthy, failureTolerance, servers }: GroupHealth): Record<string, unknown> => ({
  Healthy: healthy,
  FailureTolerance: failureTolerance,
  Servers: servers.map((server) => ({
    ID: server.id,
    Name: server.name,
    Address: server.address,
    SerfStatus: server.memberStatus,
    Version: server.version,
    Leader: server.leader,
    LastContact: lastContact(server),
    LastTerm: server.lastTerm,
    LastIndex: server.lastIndex,
    Healthy: server.healthy,
    Voter: server.voter,
    StableSince: second(server.stableSinceMs),
    ...reason(server),
  })),
});

/** The body of /v1/operator/autopilot/state. */
export const stateShape = ({ healthy, failureTolerance, servers }: GroupHealth): Record<string, unknown> => ({
  Healthy: healthy,
  FailureTolerance: failureTolerance,
  OptimisticFailureTolerance: failureTolerance,
  Servers: toUserMap(servers.map((server) => [server.id, serverShape(server)] as const)),
  Leader: servers.find(({ leader }) => leader)?.id ?? "",
  Voters: servers.filter(({ voter }) => voter).map(({ id }) => id),
  ...(servers.some(({ readReplica }) => readReplica) && {
    ReadReplicas: servers.filter(({ readReplica }) => readReplica).map(({ id }) => id),
  }),
});

const serverShape = (server: ServerHealth): Record<string, unknown> => ({
  ID: server.id,
  Name: server.name,
  Address: server.address,
  NodeStatus: server.memberStatus,
  Version: server.version,
  LastContact: lastContact(server),
  LastTerm: server.lastTerm,
  LastIndex: server.lastIndex,
  Healthy: server.healthy,
  ...reason(server),
  StableSince: second(server.stableSinceMs),
  ReadReplica: server.readReplica,
  Status: server.leader ? "leader" : server.voter ? "voter" : "non-voter",
  Meta: server.meta,
  NodeType: server.witness ? "witness" : server.readReplica ? "read-replica" : "voter",
});

/** Explains bad health that no other field shows. Consul does not have this field. */
const reason = ({ diverged, fault }: ServerHealth): { Reason?: string } =>
  diverged ? { Reason: "its state differs from that of the group" } : fault ? { Reason: fault } : {};

/** A server that has never responded reports Go's maximum duration. */
const lastContact = ({ lastContactMs }: ServerHealth): string =>
  lastContactMs === Number.POSITIVE_INFINITY ? "2562047h47m16.854775807s" : formatDuration(lastContactMs * nsPerMs);

/** RFC 3339, to the second. */
const second = (epochMs: number): string =>
  new Date(Math.round(epochMs / 1000) * 1000).toISOString().replace(".000Z", "Z");

// ----------------------------------------------------------------------------------------------------------- usage

/** Counts of the stored records. */
export const operatorUsage: QueryEndpoint<null, Usage> = {
  kind: "query",
  name: "operator.usage",
  gateway: { route: "/v1/operator/usage" },
  ignoresFence: true,
  needs: () => [toRead("operator")],
  visible: everything,
  run: (state) => state.usage(),
  key: () => "operator.usage",
};

/** The counts of one datacenter, as /v1/operator/usage shows them. */
export function usageShape(usage: Usage): Record<string, unknown> {
  const kinds: UserMap<number> = toUserMap(CONNECT_KINDS.map((kind) => [kind, 0] as const));
  for (const [kind, count] of usage.connectServiceInstances) kinds[kind] = count;
  return {
    Nodes: usage.nodes,
    Services: usage.services,
    ServiceInstances: usage.serviceInstances,
    ConnectServiceInstances: kinds,
    BillableServiceInstances: usage.billableServiceInstances,
  };
}
