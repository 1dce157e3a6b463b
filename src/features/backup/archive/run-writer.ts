// Writes one run: what one leader adds to the archive from one starting point. It replaces none of the run's objects,
// and notices when the storage loses one that it had acknowledged.
import { encode } from "../../../codec/value.ts";
import type { SnapshotRecord } from "../../../state/snapshot.ts";
import { NO_KEY } from "../../../types/backup.ts";
import { OperationalError } from "../../../types/error.ts";
import { type Archive, notReturned, type PackedObject } from "./archive-and-encryption.ts";
import { courseAfter } from "./time-to-index.ts";
import {
  ArchiveDamaged,
  asDamage,
  type Head,
  headName,
  LATEST,
  type Manifest,
  manifestName,
  partName,
  type PieceHeader,
  pieceName,
  type LogPosition,
  runName,
  type RunRecord,
} from "./format.ts";
import { timesOf } from "./apply-log.ts";
import { newestRun, type RunEnd } from "./list-contents.ts";

/** A piece or part ends at this size before compression, so that writing one blocks the leader only briefly. */
export const OBJECT_BYTES: number = 1024 * 1024;

type Pace = (bytes: number) => Promise<void> | void;

/** Plain data from which a writer can resume. */
export interface RunCursor {
  readonly record: RunRecord;
  readonly end: RunEnd;
  /** The name of the object that was written last. */
  readonly last: string;
}

/** A name in the run has content that this writer does not know. */
export class TakenOver extends ArchiveDamaged {
  constructor(name: string) {
    super(name, "is not what this server wrote");
  }
}

/**
 * The writer of one run. After ArchiveDamaged the run cannot go on. After any other error, the same call must be
 * repeated before another is made.
 */
export class RunWriter {
  cursor: RunCursor;
  readonly #archive: Archive;
  #manifest: Manifest = { parts: 0, bytes: 0 };
  /** A failed write may still have arrived, so a retry sends the same bytes. */
  #pending: PackedObject | null = null;
  #headPieces = -1;

  constructor(archive: Archive, cursor: RunCursor) {
    this.#archive = archive;
    this.cursor = cursor;
  }

  /**
   * Takes the next run number.
   * @param confirmLeader is called between finding a free number and taking it. A deposed leader can therefore never
   * get a higher number than its successor.
   */
  static async begin(
    archive: Archive,
    run: Omit<RunRecord, "number" | "id">,
    confirmLeader: () => Promise<void>,
  ): Promise<RunWriter> {
    const number = 1 + (await takenRuns(archive));
    await confirmLeader();
    const record: RunRecord = { ...run, number, id: archive.newId() };
    const packed = await archive.pack(runName(number), record);
    const { name, digest } = packed;
    if (!(await archive.create(packed))) throw new OperationalError("conflict", `another server has taken ${name}`);
    // Some web servers ignore the condition, and some accept every request.
    if ((await archive.read(name))?.digest !== digest) throw notReturned(name);
    await archive.set(LATEST, number);
    const end = { link: { run: number, pieces: 0, digest }, position: run.start, bytes: 0, setBack: null };
    return new RunWriter(archive, { record, end, last: name });
  }

  /** Writes a piece with these log entries. @param after the state after the last of them */
  async append(entries: readonly Uint8Array[], after: Omit<LogPosition, "atMs">): Promise<void> {
    const { record, end } = this.cursor;
    const { lastMs, setBack } = courseAfter(
      { lastMs: end.position.atMs, setBack: end.setBack ?? null },
      timesOf(entries),
    );
    const position = { ...after, atMs: lastMs };
    const noted = end.setBack === undefined ? {} : { setBack };
    const header: PieceHeader = { previous: end.link.digest, end: position, bytesBefore: end.bytes, ...noted };
    this.#pending ??= await this.#archive.pack(pieceName(record, end.link.pieces), header, entries);
    const { digest, bytes } = await this.#put(this.#pending);
    const link = { run: record.number, pieces: end.link.pieces + 1, digest };
    this.cursor = { ...this.cursor, end: { link, position, bytes: end.bytes + bytes.length, ...noted } };
  }

  /**
   * Writes the next part of the run's snapshot. When no records are left, completes it and returns true.
   * @param pace hears the size of each record, and may let other work run.
   */
  async appendPart(records: Iterator<SnapshotRecord>, pace?: Pace): Promise<boolean> {
    const { record } = this.cursor;
    const { parts, bytes } = this.#manifest;
    if (this.#pending === null) {
      const items = await nextPart(records, pace);
      this.#pending = await (items.length > 0
        ? this.#archive.pack(partName(record, parts), null, items)
        : this.#archive.pack(manifestName(record), this.#manifest));
    }
    const packed = await this.#put(this.#pending);
    this.#manifest = { parts: parts + 1, bytes: bytes + packed.bytes.length };
    return packed.name === manifestName(record);
  }

  /** Checks that the run is still in the archive. */
  async audit(): Promise<void> {
    const { record } = this.cursor;
    const name = runName(record.number);
    if ((await this.#archive.require<RunRecord>(name)).header.id !== record.id) throw new TakenOver(name);
    await this.#checkLast();
  }

  /** Notes how far the timeline reaches, if that has changed. Call it only while the run can be restored. */
  async writeHead(): Promise<void> {
    const { record, end } = this.cursor;
    const { run, pieces } = end.link;
    if (pieces === this.#headPieces) return;
    await this.#archive.set(headName(record.timeline), { run, pieces, id: record.id } satisfies Head);
    this.#headPieces = pieces;
  }

  async #put(packed: PackedObject): Promise<PackedObject> {
    if (!(await this.#archive.create(packed))) throw new TakenOver(packed.name);
    if (!(await this.#archive.has(packed.name))) throw notReturned(packed.name);
    await this.#checkLast();
    this.#pending = null;
    this.cursor = { ...this.cursor, last: packed.name };
    return packed;
  }

  async #checkLast(): Promise<void> {
    if (!(await this.#archive.has(this.cursor.last))) throw new ArchiveDamaged(this.cursor.last, "has disappeared");
  }
}

/**
 * Without a key, only an archive that is unencrypted already is continued.
 * @throws OperationalError `refused`
 */
export async function refuseNewPlaintext(archive: Archive): Promise<void> {
  if (archive.keyId !== "") return;
  const runs = await takenRuns(archive);
  // Where the newest record is damaged or lost, a backup that may have been running goes on.
  const newest = runs === 0 ? null : await archive.require(runName(runs)).catch(asDamage);
  if (newest instanceof ArchiveDamaged || newest?.keyId === "") return;
  throw new OperationalError(
    "refused",
    `${NO_KEY}, because whoever reads the storage would have every value and token: ` +
      'set backup.key_file to a file from "proconsul keygen" (on Cloudflare, the secret PROCONSUL_BACKUP_KEY), or set backup.allow_plaintext = true',
  );
}

async function takenRuns(archive: Archive): Promise<number> {
  const latest = await archive.read<number>(LATEST).catch(asDamage);
  return await newestRun(archive, latest instanceof ArchiveDamaged ? 0 : (latest?.header ?? 0));
}

async function nextPart(records: Iterator<SnapshotRecord>, pace?: Pace): Promise<Uint8Array[]> {
  const items: Uint8Array[] = [];
  for (let bytes = 0; bytes < OBJECT_BYTES;) {
    const next = records.next();
    if (next.done === true) break;
    const item = encode(next.value);
    items.push(item);
    bytes += item.length;
    await pace?.(item.length);
  }
  return items;
}
