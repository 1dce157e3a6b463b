// Bugs in continuous backups.
import type { Bug } from "./bug.ts";

const bug = (name: string, what: string, file: string, find: string, replace: string): Bug => ({
  name,
  what,
  backup: true,
  edits: [{ file: `src/${file}.ts`, find, replace }],
});

/** Bugs of src/features/backup/archive and src/features/backup/server. */
export const BACKUP_BUGS: readonly Bug[] = [
  bug(
    "backlog-skipped",
    "a new leader does not ship the entries that its predecessor left",
    "features/backup/archive/shipper",
    "for (const entry of backlog) this.#queue(entry, UNKNOWN);",
    "",
  ),
  bug(
    "gap-linked",
    "a run claims to continue the log although entries were dropped",
    "features/backup/archive/shipper",
    "isLinked: capture.gapSinceMs === Infinity",
    "isLinked: capture.gapSinceMs !== UNKNOWN",
  ),
  bug(
    "lag-ignores-snapshot",
    "a snapshot counts as stored as soon as it is captured",
    "features/backup/archive/shipper",
    ", this.#capture?.gapSinceMs ?? Infinity",
    "",
  ),
  bug(
    "forgotten-object-unnoticed",
    "the writer trusts the storage to keep what it acknowledged",
    "features/backup/archive/run-writer",
    "if (!(await this.#archive.has(this.cursor.last)))",
    "if (false)",
  ),
  bug(
    "run-number-overwritten",
    "a leader takes a run number without a conditional write",
    "features/backup/archive/run-writer",
    "await archive.create(packed)",
    "await archive.set(name, record).then(() => true)",
  ),
  bug(
    "timeline-from-names",
    "a rebuilt datacenter takes the old archive for its own",
    "features/backup/server/continuous-backup",
    "platform.random(6).toHex()",
    "datacenter",
  ),
  bug(
    "empty-timeline-preferred",
    "a restore picks the newest timeline, although it is empty",
    "features/backup/archive/timelines",
    "const chosen = used[0] ??",
    "const chosen = candidates.at(-1) ??",
  ),
  bug(
    "other-timelines-expire",
    "a rebuilt datacenter expires the old archive",
    "features/backup/archive/retention",
    "run.timeline === timeline && run.number",
    "run.number",
  ),
  bug(
    "proven-snapshot-expires",
    "retention deletes the snapshot that the remaining log builds on",
    "features/backup/archive/retention",
    "run.number < firstKept",
    "run.number <= firstKept",
  ),
  bug(
    "restore-reuses-indexes",
    "a restored datacenter continues at the archive's last index",
    "features/backup/archive/state-for-restore",
    "return highest + INDEX_MARGIN;",
    "return highest;",
  ),
  bug(
    "end-found-by-probing",
    "a reader stops at the first long hole in the log",
    "features/backup/archive/find-gaps",
    "for (const at of places ?? []) count = Math.max(count, at + 1);",
    "",
  ),
  bug(
    "lost-end-unnoticed",
    "a restore does not compare the archive with what the servers have stored",
    "features/backup/archive/chain-runs",
    "claim.storedIndex <= index",
    "true",
  ),
  bug(
    "rehearsal-restored",
    "a quiet datacenter is restored from its copy",
    "features/backup/archive/rebuild-at-moment",
    'claim?.timeline ?? ""',
    '""',
  ),
  bug(
    "first-later-write-ends",
    "a restore to a time stops at a write whose clock had jumped",
    "features/backup/archive/time-to-index",
    "setBack !== null && setBack[0] <= atMs",
    "false && setBack[0] <= atMs",
  ),
  bug(
    "clock-alone-expires",
    "one reading of the clock deletes backups",
    "features/backup/archive/retention",
    ">= keepMs + graceMs",
    ">= 0",
  ),
  bug(
    "other-folder-unnoticed",
    "the leader does not ask whether the other servers see its archive",
    "features/backup/server/compare-server-settings",
    'flaw: seenId === id ? "" : flaw',
    'flaw: ""',
  ),
  bug(
    "history-begins-at-rebuild",
    "the archived history leaves out the datacenter that was lost",
    "features/backup/archive/rebuild-at-moment",
    "? pathWithOrigins :",
    "? pathOf :",
  ),
];
