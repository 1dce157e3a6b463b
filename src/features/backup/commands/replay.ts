// Replays the moment that a `backup` command asks for, and describes the result.
import { count } from "../../../causes/words.ts";
import { CliError, type Invocation } from "../../../cli/command.ts";
import { localTime, parseLocalMoment } from "../../../cli/moment.ts";
import { isFrozen } from "../../../state/commands/source-of-truth-fence.ts";
import { asDamage } from "../archive/format.ts";
import { replay, type Replayed } from "../archive/rebuild-at-moment.ts";
import { type OpenArchive, whileReading } from "./archive-flags.ts";
import { printEnd } from "./proof-report.ts";

/** The servers' clocks may be this far ahead of this machine's. */
const SKEW_MS = 60_000;

/** Replays up to `-at`, and prints what it found. @throws CliError, OperationalError */
export async function replayAsked(call: Invocation, opened: OpenArchive): Promise<Replayed> {
  const { archive, timeline, claim } = opened;
  const at = call.flags.has("at") ? parseLocalMoment(call.flags.string("at"), call.io.wall()) : undefined;
  // A mistyped date or zone would otherwise select the newest state, including the damage that is to be undone.
  if (at !== undefined && "atMs" in at && at.atMs > call.io.wall() + SKEW_MS)
    throw new CliError(`${localTime(at.atMs)} is in the future. For the newest state, leave out -at.`);
  const replayed = await whileReading(call, opened, () => replay(archive, { timeline, at, claim })).catch(withAdvice);
  const { store, atMs, gapUntil, survey } = replayed;
  const { kvEntries, serviceInstances } = store.usage().value;
  const whose = claim?.timeline === replayed.timeline ? " (this datacenter's own)" : "";
  const others = survey.runs.some(({ record }) => record.timeline !== replayed.timeline);
  call.print(
    `Using timeline ${replayed.timeline}${whose} of datacenter ${archive.datacenter}.${others ? ' "backup list" shows the others.' : ""}`,
  );
  const origin = survey.records.findLast((record) => record.timeline === replayed.timeline)?.origin;
  if (origin && timeline === "" && whose === "" && survey.runs.some(({ record }) => record.timeline === origin))
    call.warn(`It was restored from timeline ${origin}. If that was only a restore drill, pass -timeline=${origin}.`);
  if (!replayed.isTimeCertain)
    call.warn(
      "Not proven: that the leader's clock never went back past this time, because part of the log is missing or was not read.",
    );
  if (gapUntil !== null)
    call.warn(`This is the last state before a gap or a restore. The archive resumes at ${localTime(gapUntil.atMs)}.`);
  if (isFrozen(store.migration) && store.migration?.Phase !== "returning")
    call.warn(
      "This state is only a copy of Consul, from before a migration's switch. It may be outdated or incomplete.",
    );
  const counts = `${count(kvEntries, "key")}, ${count(serviceInstances, "instance")}`;
  call.print(`Restored in memory: index ${store.lastIndex}, written ${localTime(atMs)}, ${counts}.`);
  if (replayed.isNewest) printEnd(call, opened, survey, replayed.timeline, store.lastIndex);
  return replayed;
}

/** Compares the state hash, which may advance the store. @throws CliError if it differs. */
export async function confirmHash(call: Invocation, opened: OpenArchive, replayed: Replayed): Promise<void> {
  if (await whileReading(call, opened, () => replayed.confirm()).catch(withAdvice))
    call.print("The state hash is the one the servers had.");
  else call.warn("The checksums are right, but the archive has no state hash for its last entries.");
}

function withAdvice(error: unknown): never {
  const { message, intactIndex } = asDamage(error);
  const advice =
    intactIndex === null
      ? 'Choose another moment or timeline from "backup list".'
      : `To use the state before the damage, pass -at=${intactIndex}.`;
  throw new CliError(`${message}\n${advice}`, { cause: error });
}
