// Snapshots on durable storage. Each is written in slices from an immutable view while writes continue, and is verified
// in full before use. The newest two are kept. The file uses the framing of codec/snapshot-frame.ts. Its first record
// is the log position, and the rest come from state/snapshot.ts.
import { FrameReader, FrameWriter } from "../../codec/snapshot-frame.ts";
import { arrayHead } from "../../codec/list-in-parts.ts";
import { decode, Encoder, LOG_ENTRY } from "../../codec/value.ts";
import { pacer, pushInTurns, STEP_BYTES } from "../../host/async-turns.ts";
import type { Timers } from "../../host/timers.ts";
import { lendChunk } from "../../host/lend-chunk.ts";
import type { Blobs, BlobWriter, Platform } from "../../platform.ts";
import type { SnapshotPoint } from "../../raft/types.ts";
import { checkSnapshotRecord } from "../../state/record-form.ts";
import type { SnapshotRecord, StateSnapshot } from "../../state/snapshot.ts";
import { StateRestorer, type StateStore } from "../../state/store.ts";
import type { StateStorage } from "../../state/storage/stored-tables.ts";
import { OperationalError } from "../../types/error.ts";
import { reusedRoom, type Allocate } from "../../util/byte-pool.ts";
import type { Chunks } from "../../util/chunks.ts";
import { nameOf, pruneSnapshots, snapshotNames } from "./snapshot-file-names.ts";
import { blobPath } from "../../host/blob-path.ts";

/** A snapshot that was read back. */
export interface LoadedSnapshot {
  point: SnapshotPoint;
  store: StateStore;
}

/** Writes a snapshot durably and returns its size in bytes. Keeps one older snapshot. */
export async function saveSnapshot(
  blobs: Blobs,
  timers: Timers,
  point: SnapshotPoint,
  view: StateSnapshot,
): Promise<number> {
  const bytes = await writeSnapshot(await blobs.create(nameOf(point)), timers, point, view);
  await pruneSnapshots(blobs);
  return bytes;
}

/** Fills a file and commits it, or else aborts it. Returns its size in bytes. */
export async function writeSnapshot(
  file: BlobWriter,
  timers: Timers,
  point: SnapshotPoint,
  view: StateSnapshot,
): Promise<number> {
  // One frame is encoded while the one before is written, so two buffers take turns.
  const rooms = [reusedRoom(), reusedRoom()];
  let frames = 0;
  let writing = Promise.resolve();
  let bytes = 0;
  try {
    for await (const chunk of encodeSnapshot(timers, point, view, (length) => rooms[frames++ % 2]!(length))) {
      await writing;
      writing = lendChunk(file, chunk);
      // It may fail before it is awaited.
      writing.catch(() => {});
      bytes += chunk.length;
    }
    await writing;
    await file.commit();
  } catch (error) {
    await file.abort();
    throw error;
  }
  return bytes;
}

/** Loads the newest intact snapshot, or returns null. Damaged ones are reported to `damaged` and skipped. */
export async function loadSnapshot(
  platform: Pick<Platform, "blobs">,
  damaged: (name: string, error: unknown) => void,
): Promise<LoadedSnapshot | null> {
  const { blobs } = platform;
  const names = await snapshotNames(blobs);
  for (const name of names.reverse()) {
    const chunks = await blobs.open(name);
    if (chunks === null) continue;
    try {
      const decoder = new SnapshotDecoder();
      for await (const chunk of chunks) decoder.push(chunk);
      return decoder.finish();
    } catch (error) {
      // A newer version wrote this snapshot and the log after it, so falling back to an older snapshot would not help.
      if ((error as OperationalError).code === "unsupported") throw error;
      damaged(blobPath(blobs, name), error);
    }
  }
  return null;
}

/** The bytes of a snapshot, a slice at a time. */
export async function* encodeSnapshot(
  timers: Timers,
  point: SnapshotPoint,
  view: Pick<StateSnapshot, "records">,
  room?: Allocate,
): AsyncGenerator<Uint8Array> {
  const writer = new FrameWriter(room);
  const pace = pacer(timers);
  // A frame ends by its real size, because a row of any table can be large.
  const batch = new Encoder();
  batch.write(point);
  let count = 1;
  for (const record of view.records()) {
    batch.write(record);
    count++;
    if (batch.length < STEP_BYTES) continue;
    yield writer.push(arrayHead(count), batch.view());
    await pace(batch.length);
    batch.reset();
    count = 0;
  }
  if (count > 0) yield writer.push(arrayHead(count), batch.view());
  yield writer.finish();
}

/**
 * Validates a user-supplied snapshot, a slice at a time. Its store is not kept, to leave room for the next.
 * @throws OperationalError if it is damaged or incomplete, or has invalid records.
 */
export async function validateSnapshot(
  timers: Timers,
  snapshot: Chunks,
  checked?: (record: SnapshotRecord) => void,
): Promise<{ formatVersion: number; records: number }> {
  let records = 0;
  const decoder = new SnapshotDecoder((record) => {
    checkSnapshotRecord(record);
    checked?.(record);
    records++;
  });
  await pushInTurns(decoder, snapshot, pacer(timers));
  return { formatVersion: decoder.finish().store.formatVersion, records };
}

/** Decodes a snapshot incrementally. Its methods throw OperationalError if it is damaged or incomplete. */
export class SnapshotDecoder {
  /** Replaces each checked record. Null leaves it out. */
  rewrite: ((record: SnapshotRecord) => SnapshotRecord | null) | null = null;
  readonly #reader: FrameReader;
  readonly #restorer: StateRestorer;
  readonly #check: ((record: SnapshotRecord) => void) | undefined;
  #point: SnapshotPoint | null = null;

  /**
   * @param check validates each record, and throws to reject it.
   * @param storage receives the rows. Without it, the store is built in memory.
   */
  constructor(
    check?: (record: SnapshotRecord) => void,
    storage: StateStorage | null = null,
    reader: FrameReader = new FrameReader(),
  ) {
    this.#reader = reader;
    this.#restorer = new StateRestorer(storage);
    this.#check = check;
  }

  /** The store may keep views into `chunk`, so it must never change. */
  push(chunk: Uint8Array): void {
    for (const frame of this.#reader.push(chunk)) {
      // A large value stays in its frame, as it does in an entry.
      const batch = decode(frame, LOG_ENTRY) as unknown[];
      const from = this.#point === null ? 1 : 0;
      if (this.#point === null) this.#point = batch[0] as SnapshotPoint;
      for (let at = from; at < batch.length; at++) {
        const record = batch[at] as SnapshotRecord;
        this.#check?.(record);
        const kept = this.rewrite === null ? record : this.rewrite(record);
        if (kept !== null) this.#restorer.add(kept);
      }
    }
  }

  /** @param last the records that `rewrite` has kept for the end. */
  finish(last: readonly SnapshotRecord[] = []): LoadedSnapshot {
    this.#reader.finish();
    for (const record of last) this.#restorer.add(record);
    if (this.#point === null) throw new OperationalError("invalid-request", "the snapshot is empty");
    return { point: this.#point, store: this.#restorer.finish() };
  }
}

/** An estimate of a record's encoded size. */
export function sizeOf(record: SnapshotRecord): number {
  return record.table === "kv" ? 64 + record.record.Key.length + record.record.Value.length : 512;
}
