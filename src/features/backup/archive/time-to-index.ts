// Finds the place in the log that a time selects: the last write that is not after it, as in the journal. If a leader's
// clock has jumped, that write can lie behind writes with later times.
import { isNoteworthy } from "../../../state/noteworthy-changes.ts";
import type { Archive } from "./archive-and-encryption.ts";
import { asDamage, ArchiveDamaged, pieceName, type SetBack } from "./format.ts";
import type { Stretch } from "./chain-runs.ts";
import { startOf, timesOf } from "./apply-log.ts";
import { PIECES_AHEAD, ReadAhead } from "./read-ahead.ts";

/** Where to start looking for the first write after a time. */
export interface SearchStart {
  /** The position in the path, or -1 if the archive begins later. */
  readonly stretch: number;
  readonly index: number;
  /** False if part of the log could not be searched for a clock that was set back. */
  readonly isCertain: boolean;
}

/** What the leader's clock did in a stretch of log: its last time, and between which times it went back. */
interface Course {
  lastMs: number;
  setBack: SetBack;
}

/** A course, as far as a reader could find it out. `isWhole` is false if some of the log was not covered. */
interface Found extends Course {
  readonly isWhole: boolean;
}

/**
 * The most pieces that are read in search of a jump of the clock, which version 0.2.0 did not note in their headers.
 * This is more than two days of a busy log.
 */
const SEARCHED_PIECES_MAX = 20_000;

/** Follows the clock through more times. */
export function courseAfter({ lastMs, setBack }: Course, times: readonly number[]): Course {
  const course = { lastMs, setBack };
  for (const atMs of times) {
    const [low, high] = course.setBack ?? [Infinity, -Infinity];
    if (atMs < course.lastMs) course.setBack = [Math.min(low, atMs), Math.max(high, course.lastMs)];
    course.lastMs = atMs;
  }
  return course;
}

/**
 * Finds where in a timeline's log (`path`, from chain-runs.ts) a time lies.
 * @throws ArchiveDamaged if the clock went back past this time, and the log around it cannot be replayed.
 */
export async function placeOf(archive: Archive, path: readonly Stretch[], atMs: number): Promise<SearchStart> {
  const usual = path.findLastIndex(({ run }) => run.record.start.atMs <= atMs);
  const courses: Found[] = [];
  let isCertain = true;
  let budget = SEARCHED_PIECES_MAX;
  for (const [at, stretch] of path.entries()) {
    const noted = await notedCourse(archive, stretch);
    // Earlier runs of 0.2.0 matter only if the clock went back at their end, and that shows without a search.
    const isEnough = noted !== null && (noted.isWhole || at < usual);
    const pieces = isEnough ? 0 : Math.min(budget, stretch.pieces);
    const course = isEnough ? noted : await searchCourse(archive, stretch, pieces);
    budget -= pieces;
    isCertain &&= isEnough || course.isWhole;
    courses.push(course);
  }
  const wentBack = ({ setBack }: Course): boolean => setBack !== null && setBack[0] <= atMs && atMs < setBack[1];
  const nextStart = (at: number): number[] => path.slice(at + 1, at + 2).map(({ run }) => run.record.start.atMs);
  if (!courses.some((course, at) => wentBack(courseAfter(course, nextStart(at)))))
    return { stretch: usual, index: 0, isCertain };

  for (const [stretch, { run, pieces }] of [...path.entries()].reverse()) {
    const { start } = run.record;
    const { setBack, isWhole } = courses[stretch] as Found;
    if (Math.min(start.atMs, setBack?.[0] ?? Infinity) > atMs && (isWhole || stretch >= usual)) continue;
    // A snapshot stands for the writes before it, unless the log has them.
    let index = run.parent === null && start.atMs <= atMs ? start.index : -1;
    const playback = await startOf(archive, run);
    await playback.play(pieces, {
      observe(entry) {
        const isWrite = entry.command.forget !== undefined || entry.changes.some(isNoteworthy);
        if (isWrite && entry.atMs <= atMs) index = entry.index;
      },
    });
    if (index >= 0) return { stretch, index, isCertain };
  }
  return { stretch: -1, index: 0, isCertain };
}

/** The course that the last piece notes, or null if that cannot be read. */
export async function notedCourse(archive: Archive, { run, pieces }: Stretch): Promise<Found | null> {
  const { record, lastPieces } = run;
  if (pieces === 0) return { lastMs: record.start.atMs, setBack: null, isWhole: true };
  const last = await lastPieces.require(archive, pieceName(record, pieces - 1)).catch(asDamage);
  if (last instanceof ArchiveDamaged) return null;
  const { end, setBack } = last.header;
  return { lastMs: end.atMs, setBack: setBack ?? null, isWhole: setBack !== undefined };
}

async function searchCourse(archive: Archive, stretch: Stretch, pieces: number): Promise<Found> {
  const { run } = stretch;
  let course: Course = { lastMs: run.record.start.atMs, setBack: null };
  let isWhole = archive.canOpen(run.object.keyId);
  const ahead = new ReadAhead(0, pieces, PIECES_AHEAD, async (at, mark) =>
    timesOf(await (await archive.require(pieceName(run.record, at), mark)).items()),
  );
  try {
    for (let at = isWhole ? 0 : pieces; at < pieces; at++) {
      const times = await ahead.next().catch(asDamage);
      if (times instanceof ArchiveDamaged) isWhole = false;
      else course = courseAfter(course, times);
    }
  } finally {
    ahead.stop();
  }
  return { ...course, isWhole: isWhole && pieces === stretch.pieces };
}
