// `backup list`: one line for each snapshot and the log after it, by timeline.
import type { Invocation } from "../../../cli/command.ts";
import { localTime } from "../../../cli/moment.ts";
import { columns } from "../../../cli/table.ts";
import type { BackupStatus } from "../../../types/backup.ts";
import type { Archive } from "../archive/archive-and-encryption.ts";
import { ArchiveDamaged, asDamage, type LogPosition } from "../archive/format.ts";
import { holesIn } from "../archive/chain-runs.ts";
import { chainOf, endOf, type ArchiveRun, runsOf, type ArchiveSurvey, survey } from "../archive/list-contents.ts";
import { selectRuns } from "../archive/timelines.ts";
import { openArchive, whileReading } from "./archive-flags.ts";
import { checkEnds } from "./proof-report.ts";

/** A snapshot, and the runs that build on it: one line of the list. */
interface Period {
  readonly first: ArchiveRun;
  end: LogPosition;
  bytes: number;
  readonly keyIds: Set<string>;
  /** The run with the next snapshot, if the log leads to it. */
  next: ArchiveRun | null;
  hasHole: boolean;
}

/** Runs the command. */
export async function listBackups(call: Invocation): Promise<number> {
  const opened = await openArchive(call, call.args[0]);
  const { archive, timeline, status } = opened;
  const found = await whileReading(call, opened, () => survey(archive));
  const damage = found.problems.map(({ error }) => error.message);
  const runs = selectRuns(archive, found, timeline);
  const origins = new Map(runs.map(({ record }) => [record.timeline, record.origin]));
  const sections: string[] = [];
  for (const [id, origin] of origins) {
    const periods = await whileReading(call, opened, () => periodsOf(archive, found, id, damage));
    const gaps = periods.slice(1).flatMap(({ first }, at) => {
      const from = (periods[at] as Period).end;
      const to = first.record.start;
      return first.parent === null ? [`A gap or a restore lies between index ${from.index} and ${to.index}.`] : [];
    });
    const isDamaged =
      periods.some(({ hasHole }) => hasHole) ||
      found.problems.some((each) => each.run > 0 && (each.timeline || id) === id);
    if (isDamaged) gaps.push("Objects are missing or damaged.");
    else if (!found.isListed) gaps.push('The storage cannot list. Only "backup verify" finds every missing object.');
    sections.push(
      [
        `Timeline ${id}${origin && `, restored from ${origin}`}${status?.Timeline === id ? liveText(status) : ""}`,
        columns([["From", "To", "Indexes", "Size", "Key", "State"], ...periods.map(rowOf)]),
        ...(gaps.length > 0 ? gaps : ["The log has no gaps."]),
      ].join("\n"),
    );
  }
  call.print(sections.join("\n\n"));
  damage.push(...(await checkEnds(call, opened, found, runs)));
  for (const message of new Set(damage)) call.warn(message);
  return damage.length === 0 ? 0 : 1;
}

async function periodsOf(
  archive: Archive,
  found: ArchiveSurvey,
  timeline: string,
  damage: string[],
): Promise<Period[]> {
  const periods = new Map<ArchiveRun, Period>();
  const periodOf = (run: ArchiveRun): Period => periods.get(chainOf(run)[0]) as Period;
  const holes = await holesIn(archive, found, timeline);
  for (const run of runsOf(found, timeline)) {
    if (run.manifest !== null) {
      periods.set(run, {
        first: run,
        end: run.record.start,
        bytes: run.manifest.bytes,
        keyIds: new Set(),
        next: null,
        hasHole: false,
      });
      if (run.parent !== null) periodOf(run.parent).next = run;
    }
    const period = periodOf(run);
    period.keyIds.add(run.object.keyId || "none");
    const end = await endOf(archive, found, run).catch(asDamage);
    const hole = holes.get(run) ?? end;
    if (hole instanceof ArchiveDamaged) {
      damage.push(hole.message);
      period.hasHole = true;
    }
    if (!(end instanceof ArchiveDamaged)) {
      period.bytes += end.bytes;
      if (end.position.logIndex > period.end.logIndex) period.end = end.position;
    }
  }
  return [...periods.values()];
}

function rowOf(period: Period): string[] {
  const { first, next, bytes, keyIds } = period;
  const from = first.record.start;
  const to = next?.record.start ?? period.end;
  const size = bytes < 1e6 ? `${Math.ceil(bytes / 1e3)} kB` : `${(bytes / 1e6).toFixed(1)} MB`;
  // Rounded up, so that -at accepts the time that is shown.
  const time = ({ atMs }: LogPosition): string => localTime(Math.ceil(atMs / 1000) * 1000);
  return [time(from), time(to), `${from.index}-${to.index}`, size, [...keyIds].join(), stateOf(period)];
}

function stateOf({ first, next, hasHole }: Period): string {
  if (hasHole) return "damaged";
  const ofLog = next?.proof?.coversLog === true ? next.proof : null;
  if (first.proof?.damage || ofLog?.damage) return 'proof failed: run "backup verify"';
  if (ofLog !== null) return "proven";
  return first.proof === null ? "stored, not proven" : "stored, snapshot proven";
}

function liveText({ Healthy, Reason, LagMs }: BackupStatus): string {
  const lag = LagMs ? `${Math.ceil(LagMs / 1000)} s behind` : "up to date";
  return ` (this datacenter: ${Healthy ? lag : Reason})`;
}
