// Decides whether `init -rebuild` replaces the original datacenter or is only a rehearsal. A rehearsal makes a copy
// that must leave the original alone. So it gets none of the original's links to the outside: its agents, Workers,
// other datacenters and backup archive. The rule is in state/outside-links.ts.
import type { Invocation } from "../../cli/command.ts";
import type { Installer } from "../../cli/io.ts";
import { linksLeftOff } from "../../cli/links-left-off.ts";
import { shownUrl } from "../../config/backup.ts";
import { outsideLinksOf } from "../../state/outside-links.ts";
import { findOriginal } from "./find-original.ts";
import { readRebuild } from "./read-backup.ts";
import type { Rebuild } from "./rebuilt-store.ts";
import { fingerprintOf, type RecoveryFileContents } from "../init/keys/recovery-file.ts";

/** A rebuild, and what to tell the operator once it is done. */
export interface RebuildPlan {
  readonly rebuild: Rebuild;
  readonly notes: readonly string[];
}

/** Without `-rehearse`, it is a rehearsal if the original is found running. */
export async function planRebuild(call: Invocation, host: Installer): Promise<RebuildPlan> {
  const { flags, io } = call;
  const rebuild = await readRebuild(call);
  const { recovery, store } = rebuild;
  const { datacenter, primaryDatacenter, backup } = recovery;
  const sign = flags.has("rehearse")
    ? null
    : ((await findOriginal(recovery, store, host, io)) ?? (await archiveSign(rebuild)));
  if (sign === null && !flags.bool("rehearse")) return { rebuild, notes: [TAKES_OVER] };

  const links = outsideLinksOf(store.purposedTokens(), [datacenter, primaryDatacenter]);
  if (primaryDatacenter !== datacenter) links.push({ Kind: "datacenter", Name: primaryDatacenter, Address: "" });
  if (backup !== null) links.push({ Kind: "backup", Name: "", Address: shownUrl(backup.settings.to) });
  links.push({ Kind: "agents", Name: "", Address: "" });
  const own = withoutLinks(recovery);
  return {
    // With the file's fingerprint, `doctor` would ask for the links to be put back.
    rebuild: { ...rebuild, recovery: own, fingerprint: fingerprintOf(own), isRehearsal: true },
    notes: [
      `This is a rehearsal${sign === null ? "" : `, because the original still runs: ${sign}`}.`,
      ...linksLeftOff(links),
      "To replace the original instead, stop its servers, empty both directories here, and rebuild without -rehearse.",
    ],
  };
}

/**
 * A growing archive is another sign that the original runs. It can be reached from networks that the servers are closed
 * to.
 */
async function archiveSign({ isStillWritten }: Rebuild): Promise<string | null> {
  return (await isStillWritten?.().catch(() => false)) ? "its backup archive is still being written" : null;
}

const TAKES_OVER =
  "Do not start an old server with its old data.\n" +
  "Once started, this server replaces the original for its agents, Workers, other datacenters and backups.\n" +
  "If this is only a test, do not start it: empty both directories, and rebuild with -rehearse.";

/** It names every field, so that a new one does not compile until it is decided here. */
const withoutLinks = (recovery: RecoveryFileContents): RecoveryFileContents => ({
  datacenter: recovery.datacenter,
  primaryDatacenter: recovery.primaryDatacenter,
  domain: recovery.domain,
  savedMs: recovery.savedMs,
  foundedMs: recovery.foundedMs,
  authority: recovery.authority,
  rotation: recovery.rotation,
  gossipKey: recovery.gossipKey,
  caSecrets: recovery.caSecrets,
  hasMesh: recovery.hasMesh,
  grpcPort: recovery.grpcPort,
  backup: null,
  gossipPorts: [],
  joinWan: [],
  replicationToken: "",
});
