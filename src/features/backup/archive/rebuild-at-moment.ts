// Rebuilds the store as it was at a moment, or fails. Restores and questions about the far past use this.
import type { StateStore } from "../../../state/store.ts";
import { OperationalError } from "../../../types/error.ts";
import { formatMoment, type Moment } from "../../../util/moment.ts";
import type { Archive } from "./archive-and-encryption.ts";
import { placeOf } from "./time-to-index.ts";
import { ArchiveDamaged, type LogPosition } from "./format.ts";
import {
  absence,
  checkedEnd,
  type BackupClaim,
  hasGap,
  hidesWrites,
  pathOf,
  shortfall,
  type Stretch,
  unfinishedAfter,
} from "./chain-runs.ts";
import { missingIndex, Playback, type PlayOptions, startOf } from "./apply-log.ts";
import { type ArchiveRun, survey, type ArchiveSurvey } from "./list-contents.ts";
import { chooseTimeline, pathWithOrigins, selectRuns, startsBy } from "./timelines.ts";

/** What to replay. Without `at`, the replay ends at the newest state. */
export interface ReplayOptions extends PlayOptions {
  /** The id of a timeline. It is needed only if the archive has several that could be meant. */
  readonly timeline?: string | undefined;
  /**
   * `observe` sees each archived command once, from the last snapshot before this moment or else from the oldest.
   * Without `timeline`, that includes the datacenters from which this one was rebuilt.
   */
  readonly since?: Moment | undefined;
  /** What the running datacenter says about its backup. Its timeline is preferred, and must reach as far as it says. */
  readonly claim?: BackupClaim | undefined;
}

/** The result of a replay. */
export interface Replayed {
  readonly store: StateStore;
  /** The time of the last entry that was applied, or of the snapshot. */
  readonly atMs: number;
  readonly timeline: string;
  readonly survey: ArchiveSurvey;
  /** Set if the store is the last state before a restore or a recovery. */
  readonly gapUntil: LogPosition | null;
  /** True if the replay ran into the end of the archive. */
  readonly isNewest: boolean;
  /** False if the clock may have gone back past the moment, in a part of the log that could not be searched. */
  readonly isTimeCertain: boolean;
  /**
   * Compares the state hash with the servers'. This may advance `store` past the moment, to the end of a piece.
   * Returns false if the archive has no hash from the moment on. @throws ArchiveDamaged
   */
  confirm(): Promise<boolean>;
}

/** @throws OperationalError if the archive is damaged, a key is missing or the moment is not in it. */
export async function replay(archive: Archive, options: ReplayOptions = {}): Promise<Replayed> {
  const { at, since, observe, claim } = options;
  const found = await survey(archive);
  const absent = options.timeline ? null : absence(found, claim);
  if (absent !== null) throw absent;
  const { timeline, isOwn } = options.timeline
    ? { timeline: options.timeline, isOwn: true }
    : await chooseTimeline(archive, found, at, claim?.timeline ?? "");
  selectRuns(archive, found, timeline);
  const path = await (observe && !options.timeline && !at ? pathWithOrigins : pathOf)(archive, found, timeline);
  const place =
    at !== undefined && "atMs" in at
      ? await placeOf(archive, path, at.atMs)
      : { stretch: path.findLastIndex(({ run }) => startsBy(run, at)), index: 0, isCertain: true };
  // A run that cannot be read may hold the state. Unless the timeline is certain, that goes for those of others too.
  const hiddenAfter = (after: number, before = Infinity): ArchiveDamaged | undefined =>
    found.problems.find(
      (each) => each.run > after && each.run < before && (!isOwn || each.timeline === "" || each.timeline === timeline),
    )?.error;
  const target = path[place.stretch];
  const next = path[place.stretch + 1]?.run;
  if (target === undefined) throw hiddenAfter(0, next?.record.number) ?? tooEarly(next as ArchiveRun);
  const { run, pieces } = target;

  const playback = observe
    ? await observeUpTo(archive, path.slice(0, place.stretch + 1), since, observe)
    : await startOf(archive, run);
  await playback.play(pieces, { at: { index: place.index }, observe });
  const hasArrived = await playback.play(pieces, options);
  const { store, atMs } = playback;
  const isAtGap = !hasArrived && (next?.parent ?? null) === null;
  if (isAtGap) {
    const after = run.record.number;
    const before = next?.record.number;
    const end = { logIndex: playback.logIndex, hash: store.hash() };
    const untilMs = at !== undefined && "atMs" in at ? at.atMs : Infinity;
    const error =
      hiddenAfter(after, before) ??
      (next === undefined
        ? (shortfall(claim, timeline, store.lastIndex) ??
          (await unfinishedAfter(archive, found, run.record, end, untilMs)))
        : null);
    if (error !== null) throw Object.assign(error, { intactIndex: store.lastIndex });
    if (untilMs < Infinity && next !== undefined && hidesWrites(end, next.record, untilMs))
      throw missingTime(store.lastIndex, `lies in a gap of the log, which resumes at index ${next.record.start.index}`);
    const unsentMs = next === undefined && claim?.timeline === timeline ? (claim.unsentMs ?? Infinity) : Infinity;
    if (untilMs < Infinity && untilMs >= unsentMs)
      throw missingTime(
        store.lastIndex,
        "is not in the archive yet: try again when the servers have sent their writes",
      );
  }
  if (!hasArrived && at !== undefined && "index" in at)
    throw missingIndex(at.index, store.lastIndex, next?.record.start.index);
  const isTimeCertain =
    at === undefined ||
    "index" in at ||
    (place.isCertain &&
      !(await hasGap(archive, found, path.slice(place.stretch))) &&
      // An earlier run counts too: only its log shows whether the clock was set back before a snapshot.
      hiddenAfter(0) === undefined &&
      !((await checkedEnd(archive, found, timeline, claim)) instanceof ArchiveDamaged));
  return {
    store,
    atMs,
    timeline,
    survey: found,
    gapUntil: isAtGap ? (next?.record.start ?? null) : null,
    isNewest: !hasArrived && next === undefined,
    isTimeCertain,
    confirm: () => playback.playToHash(pieces),
  };
}

/** Plays to the start of the last stretch, through all the log from `since` on, across snapshots and gaps. */
async function observeUpTo(
  archive: Archive,
  path: readonly (Stretch & { untilMs?: number })[],
  since: Moment | undefined,
  observe: PlayOptions["observe"],
): Promise<Playback> {
  // A later snapshot with an earlier time was taken by a clock that had been set back.
  const later = path.findIndex(({ run }) => since === undefined || !startsBy(run, since));
  const first = path.findLastIndex(({ run }, at) => run.manifest !== null && (at === 0 || later < 0 || at < later));
  let before = path[first] as (typeof path)[number];
  let playback = await Playback.load(archive, before.run);
  for (const stretch of path.slice(first + 1)) {
    const { pieces, untilMs = Infinity } = before;
    await playback.play(pieces, { observe: (entry) => void (entry.atMs <= untilMs && observe?.(entry)) });
    if (stretch.run.parent === null) playback = await Playback.load(archive, stretch.run);
    else await playback.enter(stretch.run);
    before = stretch;
  }
  return playback;
}

function missingTime(lastIndex: number, flaw: string): OperationalError {
  return new OperationalError("not-found", `that time ${flaw}. For the last state before it, pass -at=${lastIndex}`);
}

function tooEarly({ record: { start } }: ArchiveRun): OperationalError {
  return new OperationalError(
    "not-found",
    `the archive begins later, at index ${start.index} (${formatMoment({ atMs: start.atMs })})`,
  );
}
