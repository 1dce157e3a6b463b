// Continuous backups to an archive, and the read-only agent of `backup open`. See DESIGN.md.
import type { Agent } from "../../agent/agent.ts";
import type { BackupConfig } from "../../config/backup.ts";
import type { Feature, FeaturePart } from "../../http/feature.ts";
import { textReply } from "../../http/reply.ts";
import { READ_ONLY } from "../../rpc/errors.ts";
import type { StateStore } from "../../state/store.ts";
import { lazy } from "../../util/lazy.ts";
import { backupRoutes, backupStatus, continuousBackups } from "./status.ts";

/** The options of `createAgent` that this feature reads. */
export interface BackupOptions {
  /** Makes a `-dev` agent serve this store, for `backup open`. It takes no writes, and nothing expires. */
  backupStore?: StateStore | undefined;
}

const loadContinuousBackup = lazy(() => import("./server/continuous-backup.ts"));

/** The feature. */
export const backup: Feature<BackupOptions> = {
  routes: backupRoutes,
  endpoints: [backupStatus],
  attach(agent, { backupStore }) {
    const { server, backup: config } = agent.config;
    if (backupStore !== undefined) return show(agent, backupStore);
    return server && config !== null ? ship(agent, config) : null;
  },
};

async function ship(agent: Agent, config: BackupConfig): Promise<FeaturePart> {
  const { platform, timers, datacenter, server, metrics, logs, network } = agent;
  const { ContinuousBackup } = await loadContinuousBackup();
  const opened = await ContinuousBackup.open({
    platform,
    timers,
    datacenter,
    config,
    server,
    client: network.client,
    meter: metrics,
    log: (level, message, fields) => logs.log(level, "agent.server.backup", message, fields),
  });
  continuousBackups.set(agent, opened);
  server.add(opened);
  metrics.gauges((gauge) => opened.gauges(gauge));
  return { prepareReload: () => opened.prepareReload(), handOver: () => opened.drain() };
}

function show(agent: Agent, store: StateStore): FeaturePart {
  agent.readOnlyStore = store;
  return {
    // Only reads pass. A transaction may be one, so it is left to the server. A snapshot would reveal the secrets of
    // tokens.
    wrap: ({ method, path, handle }) =>
      (method === "GET" ? path !== "/v1/snapshot" : path === "/v1/txn") ? handle : () => textReply(403, READ_ONLY),
  };
}
