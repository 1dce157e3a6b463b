// `backup verify`: restores one moment, the new snapshots or the whole archive in memory.
import { count } from "../../../causes/words.ts";
import { type Invocation, UsageError } from "../../../cli/command.ts";
import { errorText } from "../../../cli/error-text.ts";
import { type Archive, wrongKey } from "../archive/archive-and-encryption.ts";
import { holeInNewest } from "../archive/chain-runs.ts";
import { canReplay, proveNew, recordProof, verify } from "../archive/proof.ts";
import { chainOf, type ArchiveRun, type ArchiveSurvey, survey } from "../archive/list-contents.ts";
import { selectRuns } from "../archive/timelines.ts";
import { openArchive, whileReading } from "./archive-flags.ts";
import { checkEnds } from "./proof-report.ts";
import { confirmHash, replayAsked } from "./replay.ts";

/** Runs the command. */
export async function verifyBackups(call: Invocation): Promise<number> {
  const { flags } = call;
  if (flags.has("at") && flags.bool("unproven")) throw new UsageError("-at and -unproven cannot be used together");
  const opened = await openArchive(call, call.args[0], undefined, flags.bool("unproven") ? false : undefined);
  if (flags.has("at")) {
    await confirmHash(call, opened, await replayAsked(call, opened));
    return 0;
  }
  const { archive, timeline } = opened;
  const failures = await whileReading(call, opened, async () => {
    const found = await survey(archive);
    const runs = selectRuns(archive, found, timeline);
    return flags.bool("unproven")
      ? await verifyNew(call, archive, found, runs)
      : [...(await verifyAll(call, archive, found, runs)), ...(await checkEnds(call, opened, found, runs))];
  });
  for (const failure of new Set(failures)) call.warn(failure);
  return failures.length === 0 ? 0 : 1;
}

async function verifyNew(
  call: Invocation,
  archive: Archive,
  found: ArchiveSurvey,
  runs: readonly ArchiveRun[],
): Promise<string[]> {
  const [newest] = chainOf(runs.at(-1) as ArchiveRun);
  if (!canReplay(archive, newest)) return keyErrors(archive, [newest]);
  const proofs = await proveNew(archive, runs, call.io.wall());
  call.print(`Proved ${count(proofs.filter(({ damage }) => damage === "").length, "new snapshot")}.`);
  const { timeline, number } = newest.record;
  const later = found.problems.find((each) => each.run > number && (each.timeline || timeline) === timeline);
  const lost = later?.error ?? (await holeInNewest(archive, found, timeline));
  return [...[...proofs, newest.proof].map((proof) => proof?.damage ?? ""), lost?.message ?? ""].filter(Boolean);
}

async function verifyAll(
  call: Invocation,
  archive: Archive,
  found: ArchiveSurvey,
  runs: readonly ArchiveRun[],
): Promise<string[]> {
  const { damage, proofs, locked } = await verify(archive, found, runs, call.io.wall());
  if (damage.length === 0 && proofs.size > 0)
    call.print(
      `Restored ${count(proofs.size, "snapshot")} and the log in memory. Every state hash is the one the servers had.`,
    );
  try {
    for (const [run, proof] of proofs) await recordProof(archive, run, proof);
  } catch (error) {
    // Whoever only checks the archive may have no right to write.
    call.warn(`The result was not recorded: ${errorText(error)}`);
  }
  return [...damage, ...keyErrors(archive, locked)];
}

function keyErrors(archive: Archive, runs: readonly ArchiveRun[]): string[] {
  const missing = runs.map(({ object }) => object.keyId).filter((id) => !archive.canOpen(id));
  return missing.map((id) => wrongKey("Not verified: part of the archive", id).message);
}
