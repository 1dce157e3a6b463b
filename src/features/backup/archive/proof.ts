// Proves an archive by restoring it: each snapshot is loaded, and the log before it must replay to the same hash.
import type { Archive } from "./archive-and-encryption.ts";
import { asDamage, type Proof, proofName } from "./format.ts";
import { Playback, startOf } from "./apply-log.ts";
import { chainOf, countPieces, type ArchiveRun, type ArchiveSurvey } from "./list-contents.ts";

/** The result of verifying a whole archive. */
export interface Verified {
  /** One message for each damaged object. */
  readonly damage: readonly string[];
  /** The result for each run that has a snapshot. */
  readonly proofs: ReadonlyMap<ArchiveRun, Proof>;
  /** The runs that the reader's keys do not open. */
  readonly locked: readonly ArchiveRun[];
}

/** True if the reader's keys open everything that a replay of this run reads. */
export const canReplay = (archive: Archive, run: ArchiveRun): boolean =>
  chainOf(run).every(({ object }) => archive.canOpen(object.keyId));

/** The runs with a snapshot that nobody has tried to prove, and that this reader can open. */
export const unproven = (archive: Archive, runs: readonly ArchiveRun[]): ArchiveRun[] =>
  runs.filter((run) => run.manifest !== null && run.proof === null && canReplay(archive, run));

/** Proves the unproven snapshots among these runs, and records the results. @throws if the storage fails. */
export async function proveNew(archive: Archive, runs: readonly ArchiveRun[], atMs: number): Promise<Proof[]> {
  const proofs: Proof[] = [];
  for (const run of unproven(archive, runs)) {
    const proof = await prove(archive, run, atMs);
    await recordProof(archive, run, proof);
    proofs.push(proof);
  }
  return proofs;
}

/** Proves the snapshot of a run, and the log that leads to it. */
async function prove(archive: Archive, run: ArchiveRun, atMs: number): Promise<Proof> {
  const coversLog = run.parent !== null && canReplay(archive, run.parent);
  try {
    if (coversLog) await (await startOf(archive, run.parent)).enter(run);
    await Playback.load(archive, run);
    return { atMs, coversLog, damage: "" };
  } catch (error) {
    return { atMs, coversLog, damage: asDamage(error).message };
  }
}

/** Stores a proof. An earlier one with the same result stays, because retention counts from its time. */
export async function recordProof(archive: Archive, run: ArchiveRun, proof: Proof): Promise<void> {
  if (run.proof?.damage !== proof.damage) await archive.set(proofName(run.record), proof);
}

/** Reads and replays every object of these runs. @throws if the storage fails. */
export async function verify(
  archive: Archive,
  found: ArchiveSurvey,
  runs: readonly ArchiveRun[],
  atMs: number,
): Promise<Verified> {
  const timelines = new Set(runs.map(({ record }) => record.timeline));
  const isAll = runs.length === found.runs.length;
  const problems = found.problems.filter(({ timeline }) => isAll || timeline === "" || timelines.has(timeline));
  const damage = new Set(problems.map(({ error }) => error.message));
  const proofs = new Map<ArchiveRun, Proof>();
  let playback: Playback | null = null;
  const attempt = async (step: () => Promise<unknown>): Promise<string> => {
    try {
      await step();
      return "";
    } catch (error) {
      const { message } = asDamage(error);
      playback = null;
      damage.add(message);
      return message;
    }
  };
  const locked = runs.filter((run) => !canReplay(archive, run));
  for (const run of runs) {
    if (locked.includes(run)) continue;
    const { parent, manifest, record } = run;
    const coversLog = parent !== null && canReplay(archive, parent);
    const inLog = await attempt(async () => {
      if (!coversLog || record.parent === null) return;
      if (playback?.isAt(record.parent) !== true) playback = await startOf(archive, parent);
      await playback.enter(run);
    });
    if (manifest !== null) {
      // Frees the replayed store first, so that two are not in memory at once.
      playback = null;
      const inSnapshot = await attempt(async () => (playback = await Playback.load(archive, run)));
      proofs.set(run, { atMs, coversLog, damage: inSnapshot || inLog });
    }
    await attempt(async () => playback?.play(await countPieces(archive, found, run)));
  }
  return { damage: [...damage], proofs, locked };
}
