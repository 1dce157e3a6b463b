// `backup restore`: replays the archive in this process, and gives the result to the servers as an ordinary snapshot.
import { CliError, type Invocation } from "../../../cli/command.ts";
import { errorText } from "../../../cli/error-text.ts";
import { localTime } from "../../../cli/moment.ts";
import { previewAccess, protectionOf, restoreFile } from "../../../cli/restore-access.ts";
import { adviseAfterRestore, warnOfReplication } from "../../../cli/restore-warning.ts";
import { fetchSnapshot, recordsOf, restoreErrorText } from "../../../cli/snapshot-file.ts";
import type { CommandClient } from "../../../client/command-client.ts";
import { ClientError } from "../../../client/transport.ts";
import { packSnapshotFile, unpackSnapshotFile } from "../../../server/snapshots/pack-snapshot-file.ts";
import { isAccessRecord } from "../../../server/acl/rewrite-restored-access.ts";
import type { SnapshotRecord, StateSnapshot } from "../../../state/snapshot.ts";
import { errorMeans } from "../../../types/error-phrases.ts";
import type { BackupClaim } from "../archive/chain-runs.ts";
import { indexAfterRestore, stateToRestore } from "../archive/state-for-restore.ts";
import { openArchive } from "./archive-flags.ts";
import { type AskedDatacenter, askedDatacenter } from "./asked-datacenter.ts";
import { printChanges } from "./restore-preview.ts";
import { confirmHash, replayAsked } from "./replay.ts";

const LEADER_WAIT_MS = 120_000;
const ATTEMPTS = 3;
const POLL_MS = 250;

/** Runs the command. */
export async function restoreBackup(call: Invocation): Promise<number> {
  const { client, name: target, own } = await untilLeader(call);
  const opened = await openArchive(call, call.args[0], own, true);
  const { archive } = opened;
  const isCopy = archive.datacenter !== target;
  confirmTarget(call, target, own, isCopy);
  if (isCopy)
    call.warn(
      `This agent knows no datacenter ${archive.datacenter}, so that backup replaces the state of its own, ${target}.`,
    );
  else if (target !== own)
    call.warn(`This replaces the state of the linked datacenter ${target}, and not that of this agent's own, ${own}.`);
  // The target's timeline is not in another datacenter's archive.
  const claim = isCopy ? undefined : (opened.claim ?? (await claimInState(call, client)));
  const replayed = await replayAsked(call, { ...opened, claim });
  const source = isCopy ? ` with the backup of ${archive.datacenter}` : "";
  const reached = `index ${replayed.store.lastIndex} of timeline ${replayed.timeline}, written ${localTime(replayed.atMs)}`;
  const view = replayed.store.snapshot();
  await confirmHash(call, opened, replayed);
  const protection = await protectionOf(call, client);
  const access =
    protection === "protected" ? await previewAccess(call, client, protection, await accessIn(view)) : null;
  await printChanges(call, client, view, access);
  const shared = await warnOfReplication(call, client);
  if (!call.flags.bool("yes") && !(await call.io.confirm?.(`Replace the state of ${target}${source}?`)))
    throw new CliError("Nothing was restored. Pass -yes to restore without being asked.");

  const index = await indexAfterRestore(archive, replayed.survey, view.index);
  const file = await packSnapshotFile(stateToRestore(view, index), index, call.io.wall());
  await send(call, () => restoreFile(call, client, protection, file));
  call.print(`Restored ${target}${source} to ${reached}. New writes get indexes above ${index}.`);
  await adviseAfterRestore(call, client, shared);
  return 0;
}

/**
 * Refuses a restore that may hit the wrong datacenter. After a restart or a rebuild, the agent may not know a linked
 * datacenter, whose backup would then replace the agent's own. So a script must name its target with `-into`.
 */
function confirmTarget({ flags }: Invocation, target: string, own: string, isCopy: boolean): void {
  const into = flags.string("into").toLowerCase();
  if (into !== "" && into !== target)
    throw new CliError(
      `Nothing was restored, because this would replace ${target}, and not ${into}. Ask an agent of ${into}.`,
    );
  if (into === "" && target !== own)
    throw new CliError(
      `Nothing was restored, because this would replace the linked datacenter ${target}, and not this agent's own, ${own}. ` +
        `If you mean that, add -into=${target}. To test a restore, use a cluster that is not linked to ${target}.`,
    );
  if (into === "" && isCopy && flags.bool("yes"))
    throw new CliError(
      `Nothing was restored. This agent knows no datacenter ${flags.string("datacenter")}. ` +
        `To recover that one, rebuild it or ask one of its agents. Only to overwrite ${target} with a copy of it, add -into=${target}.`,
    );
}

/** A file with only the tokens and other access, which is enough for a preview. */
function accessIn(view: StateSnapshot): Promise<Uint8Array> {
  function* records(): Generator<SnapshotRecord> {
    for (const record of view.records()) if (isAccessRecord(record) || record.table === "end") yield record;
  }
  return packSnapshotFile(stateToRestore({ ...view, records }, view.index), view.index, 0);
}

/** The datacenter's timeline, for a token that may not read the status, or a leader whose backups are off. */
async function claimInState(call: Invocation, client: CommandClient): Promise<BackupClaim | undefined> {
  const { state } = await unpackSnapshotFile(await fetchSnapshot(call, client));
  for (const row of recordsOf(state)) if (row.table === "timeline") return { timeline: row.record.ID, storedIndex: 0 };
  return undefined;
}

/** An election interrupts a restore before it has any effect. Sending it again saves a second replay. */
async function send(call: Invocation, restore: () => Promise<unknown>): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    try {
      await restore();
      return;
    } catch (error) {
      if (attempt === ATTEMPTS || !errorMeans(error, "restore-interrupted"))
        throw new CliError(`Error restoring backup: ${restoreErrorText(error)}`, { cause: error });
      call.warn("The restore was interrupted. Trying again.");
    }
  }
}

async function untilLeader(call: Invocation): Promise<AskedDatacenter> {
  const untilMs = call.io.now() + LEADER_WAIT_MS;
  for (let attempt = 0; ; attempt++) {
    let reason = "there is none yet";
    try {
      const asked = await askedDatacenter(call);
      if ((await asked.client.status.leader()) !== "") return asked;
    } catch (error) {
      // The servers may still be starting.
      if (!(error instanceof ClientError) || (error.status > 0 && error.status < 500)) throw error;
      reason = errorText(error);
    }
    if (call.io.now() >= untilMs) throw new CliError(`Gave up waiting for a leader: ${reason}`);
    if (attempt === 0) call.warn(`Waiting for a leader: ${reason}`);
    await call.io.sleep(POLL_MS);
  }
}
