// What the parts of continuous backups need from their server.
import type { BackupConfig } from "../../../config/backup.ts";
import type { Peer } from "../../../rpc/wire/peer-calls.ts";
import type { ServerOptions } from "../../../server/server-options.ts";
import type { Server } from "../../../server/server.ts";
import type { Archive } from "../archive/archive-and-encryption.ts";

/** The server that is backed up. */
export interface BackupHost extends Pick<ServerOptions, "platform" | "timers" | "client" | "log"> {
  readonly server: Server;
  readonly config: BackupConfig;
}

/** The same, for the time in which it leads with one set of keys. */
export interface LeadingHost extends BackupHost {
  readonly archive: Archive;
  readonly timeline: string;
  countFailure(message: string): void;
}

/** The other servers that may lead one day. A read replica needs no backup settings. */
export function otherServers({ server: { raft, group } }: BackupHost): Peer[] {
  const others = raft.configuration.servers.filter(({ id, witness }) => id !== raft.id && witness !== true);
  return others.filter(({ id }) => !group.isReadReplica(id)).map(({ id, address }) => ({ id, address }));
}
