// Finds out what an archive holds. It needs no key and no listing, because runs and their pieces are numbered.
import type { Archive, Unpacked } from "./archive.ts";
import {
  ArchiveDamaged,
  asDamage,
  type Expired,
  EXPIRED,
  LATEST,
  type Link,
  type Manifest,
  manifestName,
  partName,
  type PieceHeader,
  pieceName,
  type Position,
  type Proof,
  proofName,
  runName,
  type RunRecord,
} from "./format.ts";

/** A run as it was found. */
export interface Run {
  readonly record: RunRecord;
  readonly object: Unpacked<RunRecord>;
  /** Null if the run has no complete snapshot. */
  readonly manifest: Manifest | null;
  readonly proof: Proof | null;
  /** The run that this one continues, if that run can be restored. */
  readonly parent: Run | null;
}

/** The end of a run. */
export interface RunEnd {
  readonly link: Link;
  readonly position: Position;
  /** The stored size of the run's pieces. */
  readonly bytes: number;
}

/** Damage that was found in a run. Run 0 stands for the objects that belong to no run. */
export interface Problem {
  readonly run: number;
  readonly error: ArchiveDamaged;
}

/** The contents of an archive. */
export interface Survey {
  /** The runs that can be restored, oldest first. */
  readonly runs: readonly Run[];
  /** All runs that have not expired, including those whose first snapshot was never finished. */
  readonly records: readonly RunRecord[];
  readonly expired: Expired;
  readonly problems: readonly Problem[];
}

const RUNS_AT_ONCE = 8;

/** Reads the records of all runs that have not expired. Damage is reported in the result. */
export async function survey(archive: Archive): Promise<Survey> {
  const problems: Problem[] = [];
  const read = <Header>(run: number, name: string): Promise<Unpacked<Header> | null> =>
    archive.read<Header>(name).catch((error: unknown) => {
      problems.push({ run, error: asDamage(error) });
      return null;
    });
  const readRun = async (number: number): Promise<Omit<Run, "parent"> | null> => {
    const object = await read<RunRecord>(number, runName(number));
    if (object === null) return null;
    const record = object.header;
    const proof = (await read<Proof>(0, proofName(record)))?.header ?? null;
    const manifest = (await read<Manifest>(number, manifestName(record)))?.header ?? null;
    return { record, object, manifest, proof };
  };
  const missing = (run: number, name: string): void => {
    if (!problems.some((problem) => problem.run === run))
      problems.push({ run, error: new ArchiveDamaged(name, "is missing") });
  };

  const expired = (await read<Expired>(0, EXPIRED))?.header ?? { ranges: [], deleting: [] };
  const newest = await newestRun(archive, (await read<number>(0, LATEST))?.header ?? 0);
  const numbers: number[] = [];
  for (let number = 1; number <= newest; number++)
    if (!expired.ranges.some(([from, to]) => from <= number && number <= to)) numbers.push(number);

  const runs = new Map<number, Run>();
  const records: RunRecord[] = [];
  for (let at = 0; at < numbers.length; at += RUNS_AT_ONCE)
    for (const found of await Promise.all(numbers.slice(at, at + RUNS_AT_ONCE).map(readRun))) {
      if (found === null) continue;
      const { record, manifest, proof } = found;
      const parent = runs.get(record.parent?.run ?? 0) ?? null;
      records.push(record);
      if (manifest === null && proof !== null) missing(record.number, manifestName(record));
      if (manifest !== null || parent !== null) runs.set(record.number, { ...found, parent });
      else if (record.parent !== null && (await archive.has(pieceName(record, 0))))
        missing(record.number, `the snapshot that ${runName(record.number)} builds on`);
    }
  const unread = new Set(numbers);
  for (const { number } of records) unread.delete(number);
  for (const needed of [newest, ...records.map(({ parent }) => parent?.run ?? 0)])
    if (unread.has(needed)) missing(needed, runName(needed));
  return { runs: [...runs.values()], records, expired, problems };
}

/** The highest run number that is taken. @param known one that is known to be taken, or 0 */
export function newestRun(archive: Archive, known: number): Promise<number> {
  return countObjects(archive, (at) => runName(at + 1), known);
}

/**
 * Counts numbered objects by doubling and then halving the step. It looks past a single missing object, so that the
 * reader reports the damage instead of silently stopping early.
 */
export async function countObjects(archive: Archive, nameOf: (at: number) => string, least = 0): Promise<number> {
  let count = least;
  let step = 1;
  for (; await archive.has(nameOf(count + step - 1)); step *= 2) count += step;
  for (step /= 2; step >= 1; step /= 2) if (await archive.has(nameOf(count + step - 1))) count += step;
  return (await archive.has(nameOf(count + 1))) ? countObjects(archive, nameOf, count + 2) : count;
}

/** The number of pieces in a run. */
export function countPieces(archive: Archive, { runs }: Survey, run: Run): Promise<number> {
  const linked = runs.findLast(({ parent }) => parent === run)?.record.parent?.pieces;
  return countObjects(archive, (at) => pieceName(run.record, at), linked);
}

/** Reads the end of a run. @throws ArchiveDamaged */
export async function endOf(archive: Archive, found: Survey, run: Run): Promise<RunEnd> {
  const { record, object } = run;
  const pieces = await countPieces(archive, found, run);
  const link = { run: record.number, pieces, digest: object.digest };
  if (pieces === 0) return { link, position: record.start, bytes: 0 };
  const { header, digest, size } = await archive.require<PieceHeader>(pieceName(record, pieces - 1));
  return { link: { ...link, digest }, position: header.end, bytes: header.bytesBefore + size };
}

/** The runs that a replay of this run reads: the nearest one with a snapshot first, and the run itself last. */
export function chainOf(run: Run): [Run, ...Run[]] {
  const chain: [Run, ...Run[]] = [run];
  while (chain[0].manifest === null) chain.unshift(chain[0].parent as Run);
  return chain;
}

/** The runs of a timeline that can be restored, oldest first. */
export const runsOf = ({ runs }: Survey, timeline: string): Run[] =>
  runs.filter(({ record }) => record.timeline === timeline);

/**
 * The run with the newest state of a timeline. That is the last one, except while a new leader has not yet stored an
 * entry of its own term: the old leader may have stored more after the new one looked.
 */
export async function newestOf(archive: Archive, found: Survey, timeline: string): Promise<Run | null> {
  let best: { run: Run; position: Position } | null = null;
  for (const run of runsOf(found, timeline).reverse()) {
    const end = await endOf(archive, found, run).catch(asDamage);
    if (end instanceof ArchiveDamaged) return best?.run ?? run;
    const { position } = end;
    if (best === null || position.logIndex > best.position.logIndex) best = { run, position };
    if (position.term >= run.record.term || run.manifest !== null) break;
  }
  return best?.run ?? null;
}

/**
 * Checks that a new run can build on this place. A storage that loses writes loses the newest ones, and their writer
 * may have stopped before it noticed. So this looks at the last objects of each run. @throws ArchiveDamaged
 */
export async function checkChain(archive: Archive, run: Run, end: Link): Promise<void> {
  const chain = chainOf(run);
  const { record: first, manifest } = chain[0];
  const names = [manifestName(first), partName(first, (manifest as Manifest).parts - 1)];
  for (const [at, { record }] of chain.entries()) {
    const { pieces } = chain[at + 1]?.record.parent ?? end;
    names.push(runName(record.number));
    for (let piece = Math.max(0, pieces - 2); piece < pieces; piece++) names.push(pieceName(record, piece));
  }
  for (const name of names) if (!(await archive.has(name))) throw new ArchiveDamaged(name, "is missing");
}
