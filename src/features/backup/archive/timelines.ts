// A timeline is the backed-up history of one datacenter, under a random id. An archive has several if a datacenter was
// rebuilt, or if a copy of it, as in a restore drill, writes to the same place. This tells them apart: which one a
// reader means, and which of them are being written side by side.
import { OperationalError } from "../../../types/error.ts";
import type { Moment } from "../../../util/moment.ts";
import type { Archive } from "./archive-and-encryption.ts";
import { notedCourse } from "./time-to-index.ts";
import { ArchiveDamaged, asDamage, type RunRecord, seenName } from "./format.ts";
import { pathOf, type Stretch } from "./chain-runs.ts";
import { startOf } from "./apply-log.ts";
import { countPieces, endOf, type ArchiveRun, runsOf, type ArchiveSurvey } from "./list-contents.ts";

/**
 * A timeline with an empty KV store counts as a rebuilt datacenter that waits for its restore, until it is this old.
 */
const BLANK_MS = 86_400_000;

/** The timeline to read. It is the reader's own if it belongs to the datacenter that asks, or to its past. */
export interface TimelineChoice {
  readonly timeline: string;
  readonly isOwn: boolean;
}

/** The runs of a timeline, or of all if it is "". @throws OperationalError if there are none. */
export function selectRuns({ datacenter }: Archive, found: ArchiveSurvey, timeline: string): readonly ArchiveRun[] {
  const runs = timeline === "" ? found.runs : runsOf(found, timeline);
  if (runs.length > 0) return runs;
  const problem = found.problems.find((each) => found.runs.length === 0 || each.timeline === timeline);
  if (problem !== undefined) throw problem.error;
  if (found.runs.length > 0)
    throw new OperationalError("not-found", `the archive has no timeline ${timeline}: see "backup list"`);
  throw new OperationalError(
    "not-found",
    `there is no backup of datacenter ${datacenter} here: check the URL and -datacenter`,
  );
}

/** True if a run starts at or before a moment. */
export function startsBy({ record: { start } }: ArchiveRun, at: Moment | undefined): boolean {
  return at === undefined || ("index" in at ? start.index <= at.index : start.atMs <= at.atMs);
}

/**
 * Picks the only timeline that can be meant. A rebuilt datacenter that is still empty must not hide the old one, and a
 * copy must not hide its original. @param own the timeline of the datacenter that asks, or ""
 */
export async function chooseTimeline(
  archive: Archive,
  found: ArchiveSurvey,
  at: Moment | undefined,
  own: string,
): Promise<TimelineChoice> {
  const oldest = selectRuns(archive, found, "")[0] as ArchiveRun;
  const begun = await begunBy(archive, found, at);
  const runsIn = (timeline: string): ArchiveRun[] => begun.filter(({ record }) => record.timeline === timeline);
  const all = [...new Set(begun.map(({ record }) => record.timeline))];
  // The oldest timeline is not a rebuild, so it counts even without keys.
  const isUsed = async (timeline: string): Promise<boolean> =>
    timeline === all[0] || (all.includes(timeline) && !(await isBlank(archive, found, runsIn(timeline))));
  let mine = "";
  for (const timeline of lineOf(found, own)) if (mine === "" && (await isUsed(timeline))) mine = timeline;
  // Younger timelines are copies. Older ones compete, unless this one has taken their place.
  const hasOrigin = runsIn(mine).some(({ record }) => record.origin !== "");
  const older = all.slice(0, all.indexOf(mine)).filter((timeline) => !hasOrigin && !lineOf(found, timeline).has(mine));
  const rivals = mine === "" ? all : [...older, mine];
  const current: string[] = [];
  for (const timeline of rivals)
    if (timeline === mine || !(await isSuperseded(archive, found, timeline, begun))) current.push(timeline);
  const candidates = current.length > 0 ? current : all;
  const used: string[] = [];
  for (const timeline of candidates) if (timeline === mine || (await isUsed(timeline))) used.push(timeline);
  if (used.length > 1)
    throw new OperationalError(
      "refused",
      `the archive has several timelines (${used.join(", ")}): see "backup list" and pass -timeline`,
    );
  const chosen = used[0] ?? candidates[0] ?? oldest.record.timeline;
  // What cannot be read may be the timeline that is meant.
  const earlier = found.problems.find(({ run }) => run > 0 && run < (runsIn(chosen)[0]?.record.number ?? 0));
  if (earlier !== undefined && (await isBlank(archive, found, runsIn(chosen)))) throw earlier.error;
  const ofOwn = found.problems.find(({ run, timeline }) => run > 0 && own !== "" && timeline === own);
  if (ofOwn !== undefined && chosen !== own && at === undefined) throw ofOwn.error;
  return { timeline: chosen, isOwn: chosen === mine };
}

/** The log that led to a timeline: that of the datacenters from which it was rebuilt, and then its own. */
export async function pathWithOrigins(
  archive: Archive,
  found: ArchiveSurvey,
  timeline: string,
): Promise<(Stretch & { untilMs?: number })[]> {
  let path: (Stretch & { untilMs?: number })[] = await pathOf(archive, found, timeline);
  for (const visited = new Set([timeline]); ;) {
    const restored = path.findIndex(({ run }) => run.record.origin !== "");
    const heir = path[restored]?.run.record;
    if (heir === undefined || heir.timeline !== timeline || visited.has(heir.origin)) return path;
    const before = path.slice(0, restored).map(({ run }) => run);
    if (before.length > 0 && !(await isBlank(archive, found, before))) return path;
    const runs = found.runs.filter(({ record }) => record.number < heir.number);
    const earlier = await pathOf(archive, { ...found, runs }, heir.origin);
    if (earlier.length === 0) return path;
    // What an original wrote after it was copied is not the copy's past.
    const until = (await isSuperseded(archive, found, heir.origin, found.runs)) ? {} : { untilMs: heir.start.atMs };
    path = [...earlier.map((stretch) => ({ ...stretch, ...until })), ...path.slice(restored)];
    visited.add((timeline = heir.origin));
  }
}

/**
 * The other timelines that have been written since this one began. If there are younger ones, it notes that this one is
 * still alive: a quiet datacenter writes nothing else, and would seem to have been replaced.
 */
export async function meetOthers(
  archive: Archive,
  { records, heads }: ArchiveSurvey,
  timeline: string,
): Promise<string[]> {
  const first = records.find((record) => record.timeline === timeline)?.number ?? Infinity;
  const others = records.filter((record) => record.timeline !== timeline);
  const newest = others.at(-1)?.number ?? 0;
  if (newest > first && newest > (await seenBy(archive, timeline))) await archive.set(seenName(timeline), newest);
  const active = new Set(others.filter(({ number }) => number > first).map((record) => record.timeline));
  for (const other of heads.keys())
    if (other !== timeline && (await seenBy(archive, other)) >= first) active.add(other);
  return [...active];
}

/** The newest run of another timeline that this timeline's leader has seen, or 0. */
async function seenBy(archive: Archive, timeline: string): Promise<number> {
  const seen = await archive.read<number>(seenName(timeline)).catch(asDamage);
  // The `seen` object exists only if the leader has seen such a run, so a damaged one counts as having seen all.
  return seen instanceof ArchiveDamaged ? Infinity : (seen?.header ?? 0);
}

/** The runs that had begun by a moment, also by a clock that was corrected only after their start. */
async function begunBy(archive: Archive, found: ArchiveSurvey, at: Moment | undefined): Promise<ArchiveRun[]> {
  if (new Set(found.runs.map(({ record }) => record.timeline)).size === 1) return [...found.runs];
  const begun = found.runs.filter((run) => startsBy(run, at));
  if (at === undefined || "index" in at) return begun;
  for (const run of found.runs) {
    if (begun.some(({ record }) => record.timeline === run.record.timeline && record.origin === run.record.origin))
      continue;
    const course = await notedCourse(archive, { run, pieces: await countPieces(archive, found, run) });
    if ((course?.setBack?.[0] ?? Infinity) <= at.atMs) begun.push(run);
  }
  return begun.sort((a, b) => a.record.number - b.record.number);
}

/** A timeline, the one from which it was restored, and so on. */
function lineOf({ records }: ArchiveSurvey, timeline: string): Set<string> {
  const line = new Set<string>();
  for (let at = timeline; at !== "" && !line.has(at);) {
    const current = at;
    line.add(current);
    at = records.findLast((record) => record.timeline === current)?.origin ?? "";
  }
  return line;
}

/** True if these runs of one timeline are those of a datacenter that waits for its restore. */
async function isBlank(archive: Archive, found: ArchiveSurvey, runs: readonly ArchiveRun[]): Promise<boolean> {
  const first = runs[0]?.record as RunRecord;
  if (runs.some(({ record }) => record.origin !== "" || record.start.atMs - first.start.atMs >= BLANK_MS)) return false;
  const { run, pieces } = (await pathOf(archive, { ...found, runs }, first.timeline)).at(-1) as Stretch;
  const playback = await startOf(archive, run);
  await playback.play(pieces);
  return playback.store.usage().value.kvEntries === 0;
}

/** True if the timeline was restored into another and had stopped by then. If it went on, the other is only a copy. */
async function isSuperseded(
  archive: Archive,
  found: ArchiveSurvey,
  timeline: string,
  begun: readonly ArchiveRun[],
): Promise<boolean> {
  const heir = begun.find(({ record }) => record.origin === timeline)?.record;
  if (heir === undefined || (await seenBy(archive, timeline)) >= heir.number) return false;
  const last = runsOf(found, timeline).at(-1) as ArchiveRun;
  const end = await endOf(archive, found, last).catch(asDamage);
  return last.record.number < heir.number && (end instanceof ArchiveDamaged || end.position.atMs <= heir.start.atMs);
}
