// Turns an agent's configuration into the settings of its server.
import type { AgentConfig } from "../../config/config-types.ts";
import type { Configuration } from "../../raft/types.ts";
import { raftTimings } from "../../server/consensus/election-timeout.ts";
import type { ServerSettings } from "../../server/server-options.ts";
import { serverAddress } from "../pool/member-address.ts";
import { groupOfOne, looksForGroup } from "./dev-founding.ts";

/** @param bootstrap see `CoreOptions.bootstrap` */
export function serverSettings(config: AgentConfig, bootstrap: Configuration | undefined): ServerSettings {
  const { nodeId: id, nodeName, datacenter, primaryDatacenter, kvReplication, sessionTtlMinMs, acl } = config;
  const { raft, autopilot } = config;
  const ownAddress = serverAddress(config);
  const isAlone = (config.dev && !looksForGroup(config)) || config.bootstrap || config.bootstrapExpect === 1;
  return {
    id,
    nodeName,
    ownAddress,
    datacenter,
    primaryDatacenter,
    kvReplication,
    sessionTtlMinMs,
    acl,
    bootstrap: bootstrap ?? (isAlone ? groupOfOne(config) : null),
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
