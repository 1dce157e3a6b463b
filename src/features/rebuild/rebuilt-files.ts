// What `init -rebuild` writes in place of new keys.
import type { AgentConfig } from "../../config/config-types.ts";
import type { SigningHost } from "../init/keys/agent-ca.ts";
import { FILES } from "../init/init-files.ts";
import type { RebuiltFiles, RebuiltServer } from "../init/machine/initialize.ts";
import { type Rebuild, rebuiltStore } from "./rebuilt-store.ts";

/** Describes the server that brings this backup's datacenter back, in the form that `initialize` takes. */
export function rebuiltServer(rebuild: Rebuild): RebuiltServer {
  const { datacenter, domain } = rebuild.recovery;
  return { datacenter, domain, files: (config, host) => rebuiltFiles(rebuild, config, host) };
}

/** It writes nothing. @throws as `rebuiltStore` */
function rebuiltFiles(rebuild: Rebuild, config: AgentConfig, host: SigningHost): RebuiltFiles {
  const { seed, tokens, management, replaces } = rebuiltStore(rebuild, config, host);
  const { recovery } = rebuild;
  const { datacenter, primaryDatacenter, gossipKey, authority, caSecrets, hasMesh, rotation, backup } = recovery;
  const keys = backup?.keys ?? [];
  const keyFile = keys.length > 0 && { key_file: `${config.dataDir}/${FILES.backupKey}` };
  const takeOver = [
    [FILES.rebuiltAt, String(Math.floor(host.wall()))],
    [FILES.replaces, JSON.stringify(replaces)],
  ] as const;
  return {
    welcome: {
      datacenter,
      primaryDatacenter,
      members: recovery.joinWan,
      gossipKey,
      tokens: { ...tokens, ...(recovery.replicationToken !== "" && { replication: recovery.replicationToken }) },
      server: { authority, caSecrets },
      certificate: null,
      hasMesh,
      ...(recovery.grpcPort > 0 && { grpcPort: recovery.grpcPort }),
      ...(rotation && { rotation }),
    },
    authority,
    seed,
    settings: backup === null ? {} : { backup: { ...backup.settings, ...keyFile } },
    files: [
      [FILES.managementToken, `${management}\n`],
      [FILES.recall, JSON.stringify(recovery.gossipPorts)],
      ...(rebuild.isRehearsal ? [] : takeOver),
      ...(keyFile ? [[FILES.backupKey, `${keys.join("\n")}\n`] as const] : []),
    ],
  };
}
