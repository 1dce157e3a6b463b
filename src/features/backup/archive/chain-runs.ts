// Each leadership and each snapshot starts a new run in the archive, so a datacenter's log is spread over many runs.
// This puts the runs of one timeline (format.ts) into one line, and says what is missing between them and at the end.
import type { Archive } from "./archive-and-encryption.ts";
import { countObjects } from "./find-gaps.ts";
import { ArchiveDamaged, asDamage, pieceName, type LogPosition, type RunRecord, runName } from "./format.ts";
import {
  checkChain,
  checkRun,
  countPieces,
  endOf,
  newestOf,
  type ArchiveRun,
  runsOf,
  type ArchiveSurvey,
} from "./list-contents.ts";

/**
 * The part of a run that belongs to the line: its first `pieces` pieces of log. That may not be all, because an old
 * leader may have stored more after its successor had taken over.
 */
export interface Stretch {
  readonly run: ArchiveRun;
  readonly pieces: number;
}

/** What the leader of a running datacenter says about its backup. Ask before the archive is read. */
export interface BackupClaim {
  readonly timeline: string;
  /** The newest index that it has stored, or 0 if that is unknown. */
  readonly storedIndex: number;
  /** True if it writes to the URL that is being read. */
  readonly isHere?: boolean;
  /** From this time on, it has writes that are not stored yet. */
  readonly unsentMs?: number | undefined;
}

/** The log of a timeline, oldest first. Each stretch follows the one before, directly or after a gap. */
export async function pathOf(archive: Archive, found: ArchiveSurvey, timeline: string): Promise<Stretch[]> {
  const path: Stretch[] = [];
  for (let before = Infinity; ;) {
    const runs = found.runs.filter(({ record }) => record.number < before);
    let run = await newestOf(archive, { ...found, runs }, timeline);
    if (run === null) return path.reverse();
    path.push({ run, pieces: await countPieces(archive, found, run) });
    for (; run.parent !== null; run = run.parent)
      path.push({ run: run.parent, pieces: run.record.parent?.pieces ?? 0 });
    before = run.record.number;
  }
}

/** True if the state may have changed after `end` and by a time, in a gap that ends with this run. */
export function hidesWrites(
  end: Pick<LogPosition, "logIndex" | "hash">,
  { start, quiet }: RunRecord,
  atMs: number,
): boolean {
  const missing = start.logIndex - end.logIndex;
  // A recovery from a lost quorum can go back in the log.
  if (missing <= 0) return start.atMs <= atMs && start.hash !== end.hash;
  // Version 0.2.0 did not say what is missing. A restore takes up one entry.
  if (quiet === undefined) return missing > 1 || start.atMs <= atMs;
  return quiet.afterLogIndex > end.logIndex || quiet.untilMs <= atMs;
}

/** True if writes are missing between these stretches. */
export async function hasGap(archive: Archive, found: ArchiveSurvey, path: readonly Stretch[]): Promise<boolean> {
  for (const [at, { run }] of path.slice(1).entries()) {
    if (run.parent !== null) continue;
    const end = await endOf(archive, found, (path[at] as Stretch).run).catch(asDamage);
    if (end instanceof ArchiveDamaged || hidesWrites(end.position, run.record, -Infinity)) return true;
  }
  return false;
}

/** The error for a later run that was begun but cannot be restored, if the state by this time may be in it. */
export async function unfinishedAfter(
  archive: Archive,
  found: ArchiveSurvey,
  { timeline, number }: RunRecord,
  end: Pick<LogPosition, "logIndex" | "hash">,
  atMs: number,
): Promise<ArchiveDamaged | null> {
  for (const record of found.records) {
    if (record.timeline !== timeline || record.number <= number || found.runs.some((run) => run.record === record))
      continue;
    if (hidesWrites(end, record, atMs)) return incomplete(record);
    if (record.start.atMs <= atMs && (await countObjects(archive, (at) => pieceName(record, at))) > 0)
      return incomplete(record);
  }
  return null;
}

/** The error for a state that only an unfinished snapshot has. */
const incomplete = ({ number, start }: RunRecord): ArchiveDamaged =>
  new ArchiveDamaged(
    `the snapshot of ${runName(number)}, at index ${start.index},`,
    "is missing or not complete. If the servers are running, try again when they have written it.",
    "the archive lacks its newest state",
  );

/** The error for an archive that ends before the index that the servers have stored, or null. */
export function shortfall(claim: BackupClaim | undefined, timeline: string, index: number): ArchiveDamaged | null {
  if (claim?.timeline !== timeline || claim.storedIndex <= index) return null;
  const flaw = `ends at index ${index}, but the servers have stored index ${claim.storedIndex}`;
  return new ArchiveDamaged("the log", `${flaw}. Its last objects are missing, or this is an outdated copy.`);
}

/** The error for an archive that has nothing of what the servers have stored in it, or null. */
export function absence(found: ArchiveSurvey, claim: BackupClaim | undefined): ArchiveDamaged | null {
  if (claim?.isHere !== true || claim.storedIndex === 0 || runsOf(found, claim.timeline).length > 0) return null;
  const flaw = `is missing, although the servers have stored it up to index ${claim.storedIndex}.`;
  const advice = "If the URL is a local folder, run this on the leader. To read another timeline, pass -timeline.";
  return new ArchiveDamaged(`timeline ${claim.timeline}`, `${flaw} ${advice}`);
}

/** The end of a timeline that has runs, or the damage that hides its true end. */
export async function checkedEnd(
  archive: Archive,
  found: ArchiveSurvey,
  timeline: string,
  claim?: BackupClaim,
): Promise<LogPosition | ArchiveDamaged> {
  const run = (await newestOf(archive, found, timeline)) as ArchiveRun;
  const end = await endOf(archive, found, run).catch(asDamage);
  if (end instanceof ArchiveDamaged) return end;
  const { position } = end;
  const { number } = run.record;
  const hidden = found.problems.find((each) => each.run > number && (each.timeline || timeline) === timeline);
  const error = hidden?.error ?? shortfall(claim, timeline, position.index);
  return error ?? (await unfinishedAfter(archive, found, run.record, position, Infinity)) ?? position;
}

/** Finds the missing objects of a timeline, without reading the others. */
export async function holesIn(
  archive: Archive,
  found: ArchiveSurvey,
  timeline: string,
): Promise<Map<ArchiveRun, ArchiveDamaged>> {
  const holes = new Map<ArchiveRun, ArchiveDamaged>();
  for (const run of runsOf(found, timeline)) {
    const hole = await checkRun(archive, run, await countPieces(archive, found, run)).catch(asDamage);
    if (hole !== undefined) holes.set(run, hole);
  }
  return holes;
}

/** Finds an object that a restore of the newest state needs, and that is missing. */
export async function holeInNewest(
  archive: Archive,
  found: ArchiveSurvey,
  timeline: string,
): Promise<ArchiveDamaged | null> {
  const run = await newestOf(archive, found, timeline);
  return run && checkChain(archive, run, await countPieces(archive, found, run)).then(() => null, asDamage);
}
