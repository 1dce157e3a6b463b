// Rebuilds the store as it was at a moment. Restores, proofs and questions about the far past all use this.
import type { StateStore } from "../state/store.ts";
import { OperationalError } from "../types/error.ts";
import { formatMoment, type Moment } from "../util/moment.ts";
import type { Archive } from "./archive.ts";
import { ArchiveDamaged, asDamage, type Position, type RunRecord } from "./format.ts";
import { missingIndex, Playback, type PlayOptions } from "./playback.ts";
import { chainOf, countPieces, endOf, newestOf, type Run, runsOf, survey, type Survey } from "./survey.ts";

/** What to replay. Without `at`, the replay ends at the newest state. */
export interface ReplayOptions extends PlayOptions {
  /** The id of a timeline. It is needed only if the archive has several that could be meant. */
  readonly timeline?: string | undefined;
  /** `observe` sees each archived command once, from the last snapshot before this moment or else from the oldest. */
  readonly since?: Moment | undefined;
}

/** The result of a replay. */
export interface Replayed {
  readonly store: StateStore;
  /** The time of the last entry that was applied, or of the snapshot. */
  readonly atMs: number;
  readonly timeline: string;
  readonly survey: Survey;
  /** Set if the moment may lie in a gap of the log. The store is then the last state before the gap. */
  readonly gapUntil: Position | null;
  /**
   * Compares the state hash with the servers'. This may advance `store` past the moment, to the end of a piece.
   * Returns false if the archive has no hash from the moment on. @throws ArchiveDamaged
   */
  confirm(): Promise<boolean>;
}

/** A timeline without keys counts as a datacenter that waits for its restore, until it is this old. */
const BLANK_MS = 86_400_000;

/** @throws OperationalError if the archive is damaged, a key is missing or the moment is not in it. */
export async function replay(archive: Archive, options: ReplayOptions = {}): Promise<Replayed> {
  const found = await survey(archive);
  const timeline = options.timeline || (await chooseTimeline(archive, found, options.at));
  return replayTimeline(archive, found, timeline, options);
}

async function replayTimeline(
  archive: Archive,
  found: Survey,
  timeline: string,
  options: ReplayOptions,
): Promise<Replayed> {
  const { at, since, observe } = options;
  const runs = selectRuns(archive, found, timeline);
  const newest = (await newestOf(archive, found, timeline)) as Run;
  const last = runs.findLast((run) => startsBy(run, at));
  if (last === undefined) throw tooEarly(runs[0] as Run);
  const target = last === runs.at(-1) && startsBy(newest, at) ? newest : last;
  const pieces = await countPieces(archive, found, target);
  const playback = observe ? await observeUpTo(archive, found, target, since, observe) : await startOf(archive, target);
  const hasArrived = await playback.play(pieces, options);
  const { store, atMs } = playback;
  const next = runs[runs.indexOf(last) + 1]?.record;
  if (!hasArrived) {
    // A run that cannot be read may hold a later state.
    const hidden = found.problems.find(({ run }) => run > target.record.number && run < (next?.number ?? Infinity));
    if (hidden !== undefined) throw Object.assign(hidden.error, { intactIndex: store.lastIndex });
    if (at !== undefined && "index" in at) throw missingIndex(at.index, store.lastIndex, next?.start.index);
  }
  const gapUntil = !hasArrived && next?.parent === null ? next.start : null;
  return { store, atMs, timeline, survey: found, gapUntil, confirm: () => playback.playToHash(pieces) };
}

/** Plays to the start of a run. If the nearest snapshot is damaged, it starts from the one before. */
export async function startOf(archive: Archive, run: Run): Promise<Playback> {
  const [first, ...later] = chainOf(run);
  let playback = await Playback.load(archive, first).catch(asDamage);
  if (playback instanceof ArchiveDamaged) {
    if (first.parent === null) throw playback;
    playback = await startOf(archive, first.parent);
    await playback.enter(first);
  }
  for (const each of later) await playback.enter(each);
  return playback;
}

/** Like `startOf`, but plays all the log from `since` on, across snapshots and gaps. */
async function observeUpTo(
  archive: Archive,
  found: Survey,
  target: Run,
  since: Moment | undefined,
  observe: PlayOptions["observe"],
): Promise<Playback> {
  const runs = runsOf(found, target.record.timeline);
  const path: [Run, ...Run[]] = [target];
  const isEarlyEnough = (run: Run): boolean => run.manifest !== null && since !== undefined && startsBy(run, since);
  while (!isEarlyEnough(path[0])) {
    const before = path[0].parent ?? runs[runs.indexOf(path[0]) - 1];
    if (before === undefined) break;
    path.unshift(before);
  }
  let playback = await Playback.load(archive, path[0]);
  for (const [at, run] of path.slice(1).entries()) {
    const link = run.parent === null ? null : run.record.parent;
    await playback.play(link?.pieces ?? (await countPieces(archive, found, path[at] as Run)), { observe });
    if (link === null) playback = await Playback.load(archive, run);
    else await playback.enter(run);
  }
  return playback;
}

/** Picks the only timeline that can be meant. A rebuilt datacenter that is still empty must not hide the old one. */
async function chooseTimeline(archive: Archive, found: Survey, at: Moment | undefined): Promise<string> {
  const oldest = selectRuns(archive, found, "")[0] as Run;
  const begun = found.runs.filter((run) => startsBy(run, at)).map(({ record }) => record);
  if (begun.length === 0) throw tooEarly(oldest);
  const all = [...new Set(begun.map(({ timeline }) => timeline))];
  const current: string[] = [];
  for (const timeline of all) if (!(await isSuperseded(archive, found, timeline, begun))) current.push(timeline);
  const candidates = current.length > 0 ? current : all;
  const isBlank = async (timeline: string): Promise<boolean> => {
    const records = begun.filter((record) => record.timeline === timeline);
    if (records.some(({ origin, start }) => origin !== "" || start.atMs - records[0]!.start.atMs >= BLANK_MS))
      return false;
    // Only the runs that had begun count: the timeline may have been restored into since.
    const then = { ...found, runs: found.runs.filter(({ record }) => records.includes(record)), problems: [] };
    return (await replayTimeline(archive, then, timeline, {})).store.usage().value.kvEntries === 0;
  };
  const used: string[] = [];
  // The oldest timeline is not a rebuild, so it counts even without keys.
  for (const timeline of candidates) if (timeline === all[0] || !(await isBlank(timeline))) used.push(timeline);
  if (used.length > 1)
    throw new OperationalError(
      "refused",
      `the archive has several timelines (${used.join(", ")}): see "backup list" and pass -timeline`,
    );
  const chosen = used[0] ?? (candidates[0] as string);
  const earlier = found.problems.find(({ run }) => run > 0 && run < oldest.record.number);
  if (earlier !== undefined && (await isBlank(chosen))) throw earlier.error;
  return chosen;
}

/** True if the timeline was restored into another and had stopped by then. If it went on, the other is only a copy. */
async function isSuperseded(
  archive: Archive,
  found: Survey,
  timeline: string,
  begun: readonly RunRecord[],
): Promise<boolean> {
  const heir = begun.find(({ origin }) => origin === timeline);
  if (heir === undefined) return false;
  const last = runsOf(found, timeline).at(-1) as Run;
  const end = await endOf(archive, found, last).catch(asDamage);
  return last.record.number < heir.number && (end instanceof ArchiveDamaged || end.position.atMs <= heir.start.atMs);
}

/** The runs of a timeline, or of all if it is "". @throws OperationalError if there are none. */
export function selectRuns({ datacenter }: Archive, found: Survey, timeline: string): readonly Run[] {
  const runs = timeline === "" ? found.runs : runsOf(found, timeline);
  if (runs.length > 0) return runs;
  if (found.runs.length > 0)
    throw new OperationalError("not-found", `the archive has no timeline ${timeline}: see "backup list"`);
  const advice = `there is no backup of datacenter ${datacenter} here: check the URL and -datacenter`;
  throw found.problems[0]?.error ?? new OperationalError("not-found", advice);
}

function startsBy({ record: { start } }: Run, at: Moment | undefined): boolean {
  return at === undefined || ("index" in at ? start.index <= at.index : start.atMs <= at.atMs);
}

function tooEarly({ record: { start } }: Run): OperationalError {
  return new OperationalError(
    "not-found",
    `the archive begins later, at index ${start.index} (${formatMoment({ atMs: start.atMs })})`,
  );
}
