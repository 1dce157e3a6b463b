// Actions that save and restore the whole store: https://developer.hashicorp.com/consul/api-docs/snapshot
// Both need `acl:write`, because a snapshot holds the secrets of tokens.
import { toWrite } from "../../acl/rights.ts";
import { malformedCall } from "../../rpc/errors.ts";
import type { LeftOut } from "../../types/left-out.ts";
import {
  ACCESS_MODES,
  type AccessMode,
  type AccessReport,
  type Restored,
  type RestoreOptions,
} from "../../types/restore-access.ts";
import type { Chunks } from "../../util/chunks.ts";
import { type DownloadOffer, type SnapshotDownload, pulledSnapshot } from "../serving/snapshot-downloads.ts";
import type { Agent } from "../agent.ts";
import type { Origin } from "../../rpc/request.ts";
import type { AgentAction } from "./action.ts";

/** How long staging a snapshot may take. */
const STAGING_MS = 5 * 60_000;
/** How long a leader may be silent on a restore. */
export const RESTORE_TIMEOUT_MS: number = 10 * 60_000;

/**
 * Reads an `AccessMode`, which decides what a restore does with ACL records, from a call. "" gives undefined, which is
 * the datacenter's default. @throws OperationalError
 */
export function modeIn(access: unknown): AccessMode | undefined {
  const mode = ACCESS_MODES.find((each) => each === access);
  if (mode === undefined && access !== "") throw malformedCall();
  return mode;
}

/** Stages a snapshot on a server. With `stale`, its store need not be current. */
export const snapshotSave: AgentAction<{ stale: boolean }, SnapshotDownload> = {
  kind: "action",
  at: "server",
  isWrite: false,
  readsStore: true,
  name: "snapshot.save",
  gateway: { route: "/v1/snapshot", values: null },
  needs: () => [toWrite("acl")],
  timeoutMs: STAGING_MS,
  wire: {
    pack: (snapshot, { serverRole }) => serverRole.downloads.offer(snapshot),
    unpack: (offer, from) => pulledSnapshot(offer as DownloadOffer, from),
  },
  run: ({ serverRole }, { stale }) => serverRole.downloads.open(stale === true),
};

/**
 * Replaces the store with the state of a snapshot. For a foreign snapshot, it reports what was left out. A stream
 * must be in our format, and cannot be forwarded.
 */
export const snapshotRestore: AgentAction<Chunks, { LeftOut: LeftOut[] } | void> = {
  kind: "action",
  at: "leader",
  isWrite: true,
  name: "snapshot.restore",
  gateway: { route: "/v1/snapshot", values: null, bytesMax: Infinity },
  needs: () => [toWrite("acl")],
  timeoutMs: RESTORE_TIMEOUT_MS,
  isUnlimited: true,
  async run(agent, snapshot, origin) {
    const { LeftOut } = await restoreAny(agent, snapshot, origin, {});
    return LeftOut === null ? undefined : { LeftOut };
  },
};

/**
 * Like `snapshotRestore`, but the caller chooses an `AccessMode`, which decides what becomes of the ACL records, and
 * may ask for a dry run.
 */
export const snapshotRestoreAccess: AgentAction<
  { state: Chunks; access: AccessMode | ""; isDryRun: boolean; isForced?: boolean },
  Restored
> = {
  kind: "action",
  at: "leader",
  isWrite: true,
  name: "snapshot.restore-access",
  gateway: { route: "/v1/snapshot", values: null, bytesMax: Infinity },
  needs: () => [toWrite("acl")],
  timeoutMs: RESTORE_TIMEOUT_MS,
  isUnlimited: true,
  async run(agent, args, origin) {
    if (typeof args?.isDryRun !== "boolean") throw malformedCall();
    const options = { mode: modeIn(args.access), isDryRun: args.isDryRun, isForced: args.isForced === true };
    const { LeftOut, Access } = await restoreAny(agent, args.state, origin, options);
    return { LeftOut: LeftOut ?? [], Access };
  },
};

/** What a restore did. `LeftOut` is null for a snapshot in our own format. */
export interface RestoreResult {
  readonly LeftOut: LeftOut[] | null;
  readonly Access: AccessReport | null;
}

/** Restores a state in our format, or one in another that is held whole. */
export async function restoreAny(
  { serverRole }: Agent,
  snapshot: Chunks,
  origin: Origin,
  options: RestoreOptions,
): Promise<RestoreResult> {
  const isWhole = snapshot instanceof Uint8Array;
  if (!isWhole && snapshot?.[Symbol.asyncIterator] === undefined) throw malformedCall();
  const foreign = isWhole ? serverRole.restoreForeign?.(snapshot, origin, options) : null;
  return foreign ?? { LeftOut: null, Access: await serverRole.restore(snapshot, origin, options) };
}

/** Only checks the permission for a restore. */
export const snapshotMayRestore: AgentAction<null, void> = {
  kind: "action",
  at: "server",
  isWrite: false,
  name: "snapshot.may-restore",
  gateway: { route: "/v1/snapshot", values: null },
  needs: () => [toWrite("acl")],
  run: () => {},
};
