// Finds out what an archive holds: its runs (format.ts), which of them can be restored, and what is damaged. It needs
// no key. The storage's listing helps, but may be stale or absent. So runs and their pieces are numbered, and are also
// asked for by name.
import type { Archive, Unpacked } from "./archive-and-encryption.ts";
import { checkObjects, countObjects } from "./find-gaps.ts";
import {
  ArchiveDamaged,
  asDamage,
  type Expired,
  EXPIRED,
  folderOf,
  type Head,
  headName,
  LATEST,
  type RunOffset,
  type Manifest,
  manifestName,
  partName,
  pieceName,
  type LogPosition,
  type Proof,
  proofName,
  type RunFolder,
  runName,
  type RunRecord,
  type SetBack,
} from "./format.ts";
import { LastPieces } from "./last-pieces.ts";

/** A run as it was found. */
export interface ArchiveRun {
  readonly record: RunRecord;
  readonly object: Unpacked<RunRecord>;
  /** Null if the run has no complete snapshot. */
  readonly manifest: Manifest | null;
  readonly proof: Proof | null;
  /** The run that this one continues, if that run can be restored. */
  readonly parent: ArchiveRun | null;
  /** Shared by the runs of a survey. */
  readonly lastPieces: LastPieces;
}

/** The end of a run. */
export interface RunEnd {
  readonly link: RunOffset;
  readonly position: LogPosition;
  /** The stored size of the run's pieces. */
  readonly bytes: number;
  /** Between which times the leader's clock went back in the run. Absent if version 0.2.0 wrote some of its pieces. */
  readonly setBack?: SetBack;
}

/** Damage that was found in a run. Run 0 stands for the objects that belong to no run. */
export interface ArchiveProblem {
  readonly run: number;
  /** "" if that cannot be told. */
  readonly timeline: string;
  readonly error: ArchiveDamaged;
}

/** The contents of an archive. */
export interface ArchiveSurvey {
  /** The runs that can be restored, oldest first. */
  readonly runs: readonly ArchiveRun[];
  /** All runs that have not expired, including those whose first snapshot was never finished. */
  readonly records: readonly RunRecord[];
  readonly expired: Expired;
  readonly problems: readonly ArchiveProblem[];
  /** The recorded end of each timeline's log. Version 0.2.0 wrote none. */
  readonly heads: ReadonlyMap<string, Head>;
  /** False if the storage cannot list. */
  readonly isListed: boolean;
}

const RUNS_AT_ONCE = 8;

/** Reads the records of all runs that have not expired. Damage is reported in the result. */
export async function survey(archive: Archive): Promise<ArchiveSurvey> {
  const problems: ArchiveProblem[] = [];
  const read = <Header>(name: string, run = 0, timeline = ""): Promise<Unpacked<Header> | null> =>
    archive.read<Header>(name).catch((error: unknown) => {
      problems.push({ run, timeline, error: asDamage(error) });
      return null;
    });
  const missing = (run: number, timeline: string, name: string): void => {
    if (!problems.some((problem) => problem.run === run))
      problems.push({ run, timeline, error: new ArchiveDamaged(name, "is missing") });
  };

  // Whatever points to an object is read before that object, because a writer may be at work.
  const expired = (await read<Expired>(EXPIRED))?.header ?? { ranges: [], deleting: [] };
  const isKept = (number: number): boolean => !expired.ranges.some(([from, to]) => from <= number && number <= to);
  const listed = await listFolders(archive);
  const folders = (listed ?? []).filter(({ number }) => isKept(number));
  const objects = new Map<number, Unpacked<RunRecord>>();
  let newest = 0;
  const readRecords = async (until: number): Promise<void> => {
    const numbers: number[] = [];
    while (newest < until) if (isKept(++newest)) numbers.push(newest);
    await inBatches(numbers, async (number) => {
      const timeline = folders.find((folder) => folder.number === number)?.timeline ?? "";
      const object = await read<RunRecord>(runName(number), number, timeline);
      if (object === null) missing(number, timeline, runName(number));
      else objects.set(number, object);
    });
  };
  const latest = (await read<number>(LATEST))?.header ?? 0;
  await readRecords(
    await newestRun(
      archive,
      folders.reduce((most, { number }) => Math.max(most, number), latest),
    ),
  );
  const heads = new Map<string, Head>();
  for (const timeline of new Set([...objects.values()].map(({ header }) => header.timeline))) {
    const head = (await read<Head>(headName(timeline), 0, timeline))?.header;
    if (head === undefined) continue;
    heads.set(timeline, head);
    folders.push({ timeline, number: head.run, id: head.id });
    await readRecords(head.run);
  }

  const sorted = [...objects.values()].sort((a, b) => a.header.number - b.header.number);
  const records = sorted.map(({ header }) => header);
  const runs = new Map<number, ArchiveRun>();
  const lastPieces = new LastPieces();
  const readRun = async (object: Unpacked<RunRecord>): Promise<Omit<ArchiveRun, "parent">> => {
    const record = object.header;
    const proof = (await read<Proof>(proofName(record), 0, record.timeline))?.header ?? null;
    const manifest = (await read<Manifest>(manifestName(record), record.number, record.timeline))?.header ?? null;
    return { record, object, manifest, proof, lastPieces };
  };
  for (const found of await inBatches(sorted, readRun)) {
    const { record, manifest, proof } = found;
    const { number, timeline } = record;
    const before = runs.get(record.parent?.run ?? 0);
    const parent = before?.record.timeline === timeline ? before : null;
    const isHead = heads.get(timeline)?.id === record.id;
    if (manifest === null && proof !== null) missing(number, timeline, manifestName(record));
    if (manifest !== null || parent !== null) runs.set(number, { ...found, parent });
    else if (record.parent === null) {
      if (isHead) missing(number, timeline, manifestName(record));
    } else if (isHead || (await archive.has(pieceName(record, 0))))
      missing(number, timeline, `the snapshot that ${runName(number)} builds on`);
  }
  // Another datacenter can take the number of a lost record. That matters until the runs around it have expired.
  for (const folder of folders) {
    const { number, timeline } = folder;
    const first = records.find((record) => record.timeline === timeline)?.number ?? 0;
    const isTaken = (objects.get(number)?.header.timeline ?? timeline) !== timeline;
    if (isTaken && number > first) missing(number, timeline, `the record of ${folderOf(folder)}`);
  }
  problems.sort((a, b) => a.run - b.run);
  return { runs: [...runs.values()], records, expired, problems, heads, isListed: listed !== null };
}

async function inBatches<Item, Result>(
  items: readonly Item[],
  act: (item: Item) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = [];
  for (let at = 0; at < items.length; at += RUNS_AT_ONCE)
    results.push(...(await Promise.all(items.slice(at, at + RUNS_AT_ONCE).map(act))));
  return results;
}

/** The folders of all runs, or null if the storage cannot list. */
async function listFolders(archive: Archive): Promise<RunFolder[] | null> {
  const top = await archive.list("");
  if (top === null) return null;
  const folders: RunFolder[] = [];
  for (const name of top.filter((each) => each.endsWith("/") && each !== "runs/"))
    for (const inner of (await archive.list(name)) ?? []) {
      const [, number, id] = /^(\d{6,7})-([\da-f]{12})\/$/.exec(inner) ?? [];
      if (id !== undefined) folders.push({ timeline: name.slice(0, -1), number: Number(number), id });
    }
  return folders;
}

/** The highest run number that is taken. @param known one that is known to be taken, or 0 */
export function newestRun(archive: Archive, known: number): Promise<number> {
  return countObjects(archive, (at) => runName(at + 1), known);
}

/** The number of pieces in a run, including those that are lost. */
export async function countPieces(
  archive: Archive,
  { records, heads }: ArchiveSurvey,
  run: ArchiveRun,
): Promise<number> {
  const {
    record,
    lastPieces: { counts },
  } = run;
  const head = heads.get(record.timeline);
  let least = Math.max(head?.id === record.id ? head.pieces : 0, counts.get(record.number) ?? 0);
  for (const { parent, timeline } of records)
    if (parent?.run === record.number && timeline === record.timeline) least = Math.max(least, parent.pieces);
  const count = await countObjects(archive, (at) => pieceName(record, at), least);
  counts.set(record.number, count);
  return count;
}

/** Reads the end of a run. @throws ArchiveDamaged */
export async function endOf(archive: Archive, found: ArchiveSurvey, run: ArchiveRun): Promise<RunEnd> {
  const { record, object } = run;
  const pieces = await countPieces(archive, found, run);
  const link = { run: record.number, pieces, digest: object.digest };
  if (pieces === 0) return { link, position: record.start, bytes: 0 };
  const { header, digest, size } = await run.lastPieces.require(archive, pieceName(record, pieces - 1));
  return { link: { ...link, digest }, position: header.end, bytes: header.bytesBefore + size };
}

/** The runs that a replay of this run reads: the nearest one with a snapshot first, and the run itself last. */
export function chainOf(run: ArchiveRun): [ArchiveRun, ...ArchiveRun[]] {
  const chain: [ArchiveRun, ...ArchiveRun[]] = [run];
  while (chain[0].manifest === null) chain.unshift(chain[0].parent as ArchiveRun);
  return chain;
}

/** The runs of a timeline that can be restored, oldest first. */
export const runsOf = ({ runs }: ArchiveSurvey, timeline: string): ArchiveRun[] =>
  runs.filter(({ record }) => record.timeline === timeline);

/**
 * The run with the newest state of a timeline. That is the last one, except while a new leader has not yet stored an
 * entry of its own term: the old leader may have stored more after the new one looked.
 */
export async function newestOf(archive: Archive, found: ArchiveSurvey, timeline: string): Promise<ArchiveRun | null> {
  let best: { run: ArchiveRun; position: LogPosition } | null = null;
  for (const run of runsOf(found, timeline).reverse()) {
    const end = await endOf(archive, found, run).catch(asDamage);
    if (end instanceof ArchiveDamaged) return best?.run ?? run;
    const { position } = end;
    if (best === null || position.logIndex > best.position.logIndex) best = { run, position };
    if (position.term >= run.record.term || run.manifest !== null) break;
  }
  return best?.run ?? null;
}

/** Checks that a run has its snapshot, if it has one, and its first `pieces` pieces. @throws ArchiveDamaged */
export async function checkRun(archive: Archive, { record, manifest }: ArchiveRun, pieces: number): Promise<void> {
  for (const name of [runName(record.number), ...(manifest === null ? [] : [manifestName(record)])])
    if (!(await archive.has(name))) throw new ArchiveDamaged(name, "is missing");
  if (manifest !== null) await checkObjects(archive, (at) => partName(record, at), manifest.parts);
  if (pieces > 0) await checkObjects(archive, (at) => pieceName(record, at), pieces);
}

/** Checks that nothing is missing from the last snapshot up to this place in a run. @throws ArchiveDamaged */
export async function checkChain(archive: Archive, run: ArchiveRun, pieces: number): Promise<void> {
  const chain = chainOf(run);
  for (const [at, each] of chain.entries())
    await checkRun(archive, each, chain[at + 1]?.record.parent?.pieces ?? pieces);
}
