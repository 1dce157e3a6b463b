// Bugs in continuous backups.
import type { Bug } from "./bug.ts";

const bug = (name: string, what: string, file: string, find: string, replace: string): Bug => ({
  name,
  what,
  backup: true,
  edits: [{ file: `src/${file}.ts`, find, replace }],
});

/** Bugs of src/archive and src/server/backup. */
export const BACKUP_BUGS: readonly Bug[] = [
  bug(
    "backlog-skipped",
    "a new leader does not ship the entries that its predecessor left",
    "archive/shipper",
    "for (const entry of backlog) this.#queue(entry, UNKNOWN);",
    "",
  ),
  bug(
    "gap-linked",
    "a run claims to continue the log although entries were dropped",
    "archive/shipper",
    "isLinked: capture.gapSinceMs === Infinity",
    "isLinked: capture.gapSinceMs !== UNKNOWN",
  ),
  bug(
    "lag-ignores-snapshot",
    "a snapshot counts as stored as soon as it is captured",
    "archive/shipper",
    ", this.#capture?.gapSinceMs ?? Infinity",
    "",
  ),
  bug(
    "forgotten-object-unnoticed",
    "the writer trusts the storage to keep what it acknowledged",
    "archive/run-writer",
    "if (!(await this.#archive.has(this.cursor.last)))",
    "if (false)",
  ),
  bug(
    "run-number-overwritten",
    "a leader takes a run number without a conditional write",
    "archive/run-writer",
    "await archive.create(packed)",
    "await archive.set(name, record).then(() => true)",
  ),
  bug(
    "timeline-from-names",
    "a rebuilt datacenter takes the old archive for its own",
    "server/backup/continuous-backup",
    "hex(platform.random(6))",
    "datacenter",
  ),
  bug(
    "empty-timeline-preferred",
    "a restore picks the newest timeline, although it is empty",
    "archive/replay",
    "  return chosen;",
    "  return candidates.at(-1) ?? chosen;",
  ),
  bug(
    "other-timelines-expire",
    "a rebuilt datacenter expires the old archive",
    "archive/retention",
    "run.timeline === timeline && run.number",
    "run.number",
  ),
  bug(
    "proven-snapshot-expires",
    "retention deletes the snapshot that the remaining log builds on",
    "archive/retention",
    "run.number < firstKept",
    "run.number <= firstKept",
  ),
  bug(
    "restore-reuses-indexes",
    "a restored datacenter continues at the archive's last index",
    "archive/restore",
    "return highest + INDEX_MARGIN;",
    "return highest;",
  ),
];
