// Reads the backup for `init -rebuild`, and checks that it belongs to the recovery file. It writes nothing.
import { ANONYMOUS_ACCESSOR_ID, GLOBAL_MANAGEMENT_ID } from "../../acl/builtin.ts";
import { CliError, type Invocation, UsageError } from "../../cli/command.ts";
import { localTime } from "../../cli/moment.ts";
import { asciiFileText } from "../../config/file-text.ts";
import { unpackSnapshotFile } from "../../server/snapshots/pack-snapshot-file.ts";
import { INDEX_MARGIN } from "../../server/snapshots/index-margin.ts";
import { SnapshotDecoder } from "../../server/snapshots/snapshot-store.ts";
import { checkSnapshotRecord } from "../../state/record-form.ts";
import type { StateStore } from "../../state/store.ts";
import { durationMs } from "../../util/duration.ts";
import { isConsulState } from "../../util/snapshot-tar.ts";
import { Archive } from "../backup/archive/archive-and-encryption.ts";
import { survey } from "../backup/archive/list-contents.ts";
import { indexAfterRestore, stateToRestore } from "../backup/archive/state-for-restore.ts";
import { confirmHash, replayAsked } from "../backup/commands/replay.ts";
import { forShell } from "../../util/shell-word.ts";
import { changesBetween, fingerprintOf, parseRecovery, type RecoveryFileContents } from "../init/keys/recovery-file.ts";
import type { Rebuild } from "./rebuilt-store.ts";
import { savedMark } from "./saved-mark.ts";

/** The time that a leader gets to store a piece, beyond `backup.every`. */
const UPLOAD_MS = 2000;
const WATCH_MAX_MS = 15_000;
/** An archive whose last write is older than this is not worth a wait. */
const QUIET_MS = 3_600_000;

/** @throws CliError, OperationalError */
export async function readRebuild(call: Invocation): Promise<Rebuild> {
  const { flags, io } = call;
  const path = flags.string("rebuild");
  if (path === "") throw new UsageError('-rebuild is empty: name the file from "proconsul recovery-file save"');
  const saved = parseRecovery(asciiFileText(path === "-" ? await io.stdin() : await io.readFile(path)));
  const to = flags.string("from");
  const recovery = to === "" ? saved : { ...saved, backup: movedBackup(saved, to) };
  const read = await (flags.has("snapshot") ? fromSnapshot(call) : fromArchive(call, recovery));
  check(call, saved, read.store);
  return { recovery, fingerprint: fingerprintOf(saved), ...read };
}

function movedBackup({ backup }: RecoveryFileContents, to: string): RecoveryFileContents["backup"] {
  const settings = backup?.settings ?? { every: "10s", snapshot_every: "1d", keep: "30d", verify: "on" };
  return { settings: { ...settings, to }, keys: backup?.keys ?? [] };
}

function storeOf(state: Uint8Array): StateStore {
  const decoder = new SnapshotDecoder(checkSnapshotRecord);
  decoder.push(state);
  return decoder.finish().store;
}

async function fromSnapshot({ flags, io }: Invocation): Promise<Pick<Rebuild, "store" | "index">> {
  if (["from", "at", "timeline"].some((name) => flags.has(name)))
    throw new UsageError("-snapshot cannot be used with -from, -at or -timeline, which are for an archive");
  const { state } = await unpackSnapshotFile(await io.readFile(flags.string("snapshot")));
  if (isConsulState(state))
    throw new CliError('That is a snapshot of Consul. Run a plain "proconsul init", and then "snapshot restore"');
  const store = storeOf(state);
  return { store, index: store.lastIndex + INDEX_MARGIN };
}

async function fromArchive(
  call: Invocation,
  { backup, datacenter }: RecoveryFileContents,
): Promise<Pick<Rebuild, "store" | "index" | "isStillWritten">> {
  if (backup === null)
    throw new UsageError("The recovery file names no continuous backup: pass -snapshot=FILE, or -from=URL");
  if (call.io.archive === undefined) throw new CliError("This runtime cannot read an archive");
  const access = await call.io.archive(backup.settings.to, "", backup.keys);
  const archive = new Archive(access, datacenter);
  const timeline = call.flags.string("timeline");
  const opened = {
    archive,
    timeline,
    status: null,
    claim: undefined,
    unasked: "a rebuild reads only the archive",
    receivedBytes: access.receivedBytes,
  };
  const replayed = await replayAsked(call, opened);
  const view = replayed.store.snapshot();
  await confirmHash(call, opened, replayed);
  // Comparing the hash may have taken the store past the moment.
  const store = replayed.store.lastIndex === view.index ? replayed.store : storeOf(stateToRestore(view, view.index));
  const index = await indexAfterRestore(archive, replayed.survey, view.index);
  const { io } = call;
  const untilMs = io.now() + Math.min(durationMs(backup.settings.every) + UPLOAD_MS, WATCH_MAX_MS);
  // A recent write alone proves nothing, because the disaster may be as recent.
  const isStillWritten = async (): Promise<boolean> => {
    if (!replayed.isNewest || io.wall() - replayed.atMs < QUIET_MS) await io.sleep(Math.max(0, untilMs - io.now()));
    return (await indexAfterRestore(archive, await survey(archive), view.index)) > index;
  };
  return { store, index, isStillWritten };
}

/**
 * The advice for a backup without ACLs. No agent's token is in such a backup, so the file's keys would bring no agent
 * back. A plain restore loses nothing more.
 */
function withoutAcls({ flags }: Invocation, datacenter: string): string {
  const given = (name: string): string => (flags.has(name) ? ` -${name}=${forShell(flags.string(name))}` : "");
  // The archive's URL may hold a password.
  const restore = flags.has("snapshot")
    ? `proconsul snapshot restore ${forShell(flags.string("snapshot"))}`
    : "proconsul recovery-file backup -key-file backup.key RECOVERY_FILE   # if the archive is encrypted\n" +
      `  proconsul backup restore${given("timeline")}${given("at")} [-key-file backup.key] ARCHIVE_URL`;
  return (
    `The backup has no ACLs, so it is from before ${datacenter} was secured, or of another datacenter of that name. ` +
    "Nothing was changed. Rebuild from a later backup if you have one. Otherwise set up a new datacenter, start its " +
    `agent, and restore this backup there:\n  proconsul init -datacenter=${datacenter}\n  ${restore}\n` +
    "Apps then need new tokens, and other machines new invitations."
  );
}

function check(call: Invocation, recovery: RecoveryFileContents, store: StateStore): void {
  const { datacenter, foundedMs, savedMs } = recovery;
  const mark = savedMark(store, datacenter);
  const changed = mark === null ? [] : changesBetween(mark.fingerprint, fingerprintOf(recovery));
  const isSameKeys = mark !== null && changed.length === 0;
  const isSameName = store.nodes().value.some(({ Datacenter }) => Datacenter === datacenter);
  const isSameOrigin = isSameName && store.aclToken(ANONYMOUS_ACCESSOR_ID).value?.CreateTime === foundedMs;
  const hasAcls = store.aclPolicy(GLOBAL_MANAGEMENT_ID).value !== null;
  if (!isSameKeys && !isSameOrigin)
    throw new CliError(
      isSameName && !hasAcls
        ? withoutAcls(call, datacenter)
        : `The backup is not of the datacenter ${datacenter} that the recovery file was saved from. Nothing was changed.`,
    );
  if (mark === null || isSameKeys || mark.savedMs <= savedMs) return;
  const outdated = `A newer recovery file was saved ${localTime(mark.savedMs)}. This one differs in ${changed.join(", ")}.`;
  if (!call.flags.bool("force"))
    throw new CliError(
      `${outdated} Nothing was changed. Use the newer file. If it is lost, pass -force: agents may then need new ` +
        "invitations, and a machine that was locked out may get in again.",
    );
  call.warn(outdated);
}
