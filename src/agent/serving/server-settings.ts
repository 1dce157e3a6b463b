// Turns an agent's configuration into the settings of its server.
import type { AgentConfig } from "../../config/config-types.ts";
import { raftTimings } from "../../server/consensus/election-timeout.ts";
import type { ConfiguredServerSettings } from "../../server/server-options.ts";
import { serverAddress } from "../pool/member-address.ts";

/** Picks the server's identity, and its settings for replication, ACLs, Raft and autopilot. */
export function serverSettings(config: AgentConfig): ConfiguredServerSettings {
  const { nodeId: id, nodeName, datacenter, primaryDatacenter, kvReplication, sessionTtlMinMs, acl } = config;
  const { raft, autopilot } = config;
  const ownAddress = serverAddress(config);
  return {
    id,
    nodeName,
    ownAddress,
    datacenter,
    primaryDatacenter,
    kvReplication,
    sessionTtlMinMs,
    acl,
    timings: raftTimings(raft),
    snapshotThreshold: raft.snapshotThreshold,
    snapshotIntervalMs: raft.snapshotIntervalMs,
    trailingEntries: raft.trailingLogs,
    healthThresholds: { lastContactMs: autopilot.lastContactThresholdMs, maxTrailingLogs: autopilot.maxTrailingLogs },
    care: {
      cleanupDeadServers: autopilot.cleanupDeadServers,
      minQuorum: autopilot.minQuorum,
      stabilizationMs: autopilot.serverStabilizationTimeMs,
    },
  };
}
