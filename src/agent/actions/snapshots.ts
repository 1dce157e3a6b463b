// Actions that save and restore the whole store: https://developer.hashicorp.com/consul/api-docs/snapshot
// Both need `acl:write`, because a snapshot holds the secrets of tokens.
import { toWrite } from "../../acl/rights.ts";
import { malformedCall } from "../../rpc/legacy-calls.ts";
import { checkConsulSize } from "../../server/snapshots/restore-into-tables.ts";
import type { LeftOut } from "../../types/left-out.ts";
import type { Chunks } from "../../util/chunks.ts";
import { isConsulState } from "../../util/snapshot-tar.ts";
import { BACKUP_TIMEOUT_MS, type BackupOffer, type OpenBackup, pulledBackup } from "../serving/snapshot-downloads.ts";
import type { AgentAction } from "./action.ts";
import { commonLevel } from "./autopilot.ts";

/** How long a forwarded restore may take. */
export const RESTORE_TIMEOUT_MS: number = 10 * 60_000;

/** Stages a backup on a server. With `stale`, that server's store need not be current. */
export const snapshotSave: AgentAction<{ stale: boolean }, OpenBackup> = {
  kind: "action",
  at: "server",
  isWrite: false,
  readsStore: true,
  name: "snapshot.save",
  needs: () => [toWrite("acl")],
  timeoutMs: BACKUP_TIMEOUT_MS,
  wire: {
    pack: (backup, { serverRole }) => serverRole.backups.offer(backup),
    unpack: (offer, from) => pulledBackup(offer as BackupOffer, from),
  },
  run: ({ serverRole }, { stale }) => serverRole.backups.open(stale === true),
};

/**
 * Replaces the store with the state of a snapshot. For a snapshot of Consul, it reports what was left out. A stream
 * must be in our format, and cannot be forwarded.
 */
export const snapshotRestore: AgentAction<Chunks, { LeftOut: LeftOut[] } | void> = {
  kind: "action",
  at: "leader",
  isWrite: true,
  name: "snapshot.restore",
  needs: () => [toWrite("acl")],
  timeoutMs: RESTORE_TIMEOUT_MS,
  async run(agent, snapshot, origin) {
    const { serverRole, log, platform } = agent;
    const isWhole = snapshot instanceof Uint8Array;
    if (!isWhole && snapshot?.[Symbol.asyncIterator] === undefined) throw malformedCall();
    if (!isWhole || !isConsulState(snapshot)) return serverRole.restore(snapshot, origin);
    if (platform.tables !== undefined) checkConsulSize(snapshot.length);
    const { convertConsulState } = await import("../../features/migration/consul/snapshot-file.ts");
    const converted = await convertConsulState(serverRole.server.timers, snapshot, commonLevel(agent));
    await serverRole.restore(converted.snapshot, origin);
    // Consul's own command line ignores the reply.
    for (const { What, Count } of converted.leftOut)
      log.warn("left out of the restored Consul snapshot", { what: What, count: Count });
    return { LeftOut: converted.leftOut };
  },
};

/** Only checks the permission for a restore. */
export const snapshotMayRestore: AgentAction<null, void> = {
  kind: "action",
  at: "server",
  isWrite: false,
  name: "snapshot.may-restore",
  needs: () => [toWrite("acl")],
  run: () => {},
};
