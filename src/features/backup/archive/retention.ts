// Deletes the runs of a timeline (format.ts) that are older than the backups that must be kept. The small record that
// starts each run stays, so that no run number is used twice.
import type { Archive } from "./archive-and-encryption.ts";
import { countObjects } from "./find-gaps.ts";
import {
  ArchiveDamaged,
  asDamage,
  EXPIRED,
  type Expired,
  manifestName,
  partName,
  pieceName,
  proofName,
  runName,
  type RunRecord,
} from "./format.ts";
import { chainOf, type ArchiveRun, runsOf, type ArchiveSurvey } from "./list-contents.ts";

/** How long moments can be restored, and how much longer their objects stay for a restore that is reading them. */
export interface Retention {
  readonly keepMs: number;
  readonly graceMs: number;
  readonly snapshotEveryMs: number;
}

const DELETES_AT_ONCE = 500;

/** Deletes what has expired, and finishes an interrupted deletion. Returns the number of runs that expired now. */
export async function expire(
  archive: Archive,
  found: ArchiveSurvey,
  timeline: string,
  retention: Retention,
  nowMs: number,
): Promise<number> {
  const firstKept = oldestNeeded(found, timeline, retention, nowMs);
  const due = found.records
    .filter((run) => run.timeline === timeline && run.number < firstKept)
    .map(({ number }) => number);
  // A lost record expires with the runs around it. Otherwise it would be reported for ever.
  for (const { run, timeline: owner } of found.problems) {
    if (run === 0 || run >= firstKept || found.records.some(({ number }) => number === run)) continue;
    const before = found.records.findLast(({ number }) => number < run);
    if ((owner || (before?.timeline ?? timeline)) === timeline) due.push(run);
  }
  const ranges = withNumbers(found.expired.ranges, due);
  const deleting = [...found.expired.deleting, ...due];
  // Readers must stop offering these runs before their objects go.
  if (due.length > 0) await archive.set(EXPIRED, { ranges, deleting } satisfies Expired);
  const others: number[] = [];
  for (const number of deleting) {
    const object = await archive.require<RunRecord>(runName(number)).catch(asDamage);
    if (object instanceof ArchiveDamaged) continue;
    if (object.header.timeline === timeline) await deleteRun(archive, object.header);
    else others.push(number);
  }
  if (others.length < deleting.length) await archive.set(EXPIRED, { ranges, deleting: others } satisfies Expired);
  return due.length;
}

/** The number of the oldest run that must stay, or 0 if all must. */
function oldestNeeded(found: ArchiveSurvey, timeline: string, retention: Retention, nowMs: number): number {
  const { keepMs, graceMs, snapshotEveryMs } = retention;
  const runs = runsOf(found, timeline);
  const cut = runs.findLastIndex(
    ({ record, manifest, proof }, at) =>
      manifest !== null &&
      proof?.damage === "" &&
      Math.max(record.start.atMs + keepMs, proof.atMs) + graceMs <= nowMs &&
      countedAgeMs(runs.slice(at), snapshotEveryMs, nowMs) >= keepMs + graceMs,
  );
  // A new leader may have continued an older run while that snapshot was still being written.
  return cut < 0 ? 0 : Math.min(...runs.slice(cut).map((run) => chainOf(run)[0].record.number));
}

/**
 * The age of the first of these runs, counted by the snapshots since. By the clock alone, a jump ahead would expire
 * everything. So each snapshot adds at most one interval, and a number of them always stays. A pause of over two
 * intervals may be such a jump: the first counts for nothing, and neither does one since the last snapshot.
 */
function countedAgeMs(runs: readonly ArchiveRun[], everyMs: number, nowMs: number): number {
  const times = runs.filter(({ manifest }) => manifest !== null).map(({ record }) => record.start.atMs);
  const steps = times.map((atMs, at) => Math.max(0, (times[at + 1] ?? nowMs) - atMs));
  const jump = steps.findIndex((stepMs) => stepMs > 2 * everyMs);
  const counted = steps.filter((stepMs, at) => at !== jump && (at < steps.length - 1 || stepMs <= 2 * everyMs));
  return counted.reduce((sum, stepMs) => sum + Math.min(stepMs, everyMs), 0);
}

async function deleteRun(archive: Archive, run: RunRecord): Promise<void> {
  await archive.delete([proofName(run), manifestName(run)]);
  for (const nameOf of [pieceName, partName]) {
    const count = await countObjects(archive, (at) => nameOf(run, at));
    // Delete from the end, so that the rest can still be counted after an interruption.
    for (let left = count; left > 0; left -= DELETES_AT_ONCE)
      await archive.delete(
        Array.from({ length: Math.min(left, DELETES_AT_ONCE) }, (_, at) => nameOf(run, left - 1 - at)),
      );
  }
}

function withNumbers(ranges: Expired["ranges"], numbers: readonly number[]): Expired["ranges"] {
  const merged: [number, number][] = [];
  for (const [from, to] of [...ranges, ...numbers.map((number) => [number, number] as const)].sort(
    (a, b) => a[0] - b[0],
  )) {
    const last = merged.at(-1);
    if (last !== undefined && from <= last[1] + 1) last[1] = Math.max(last[1], to);
    else merged.push([from, to]);
  }
  return merged;
}
