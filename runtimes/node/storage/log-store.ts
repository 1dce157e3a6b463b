// The Raft log in files, for Node, Bun and Deno: an append-only chain of checksummed records, split into segments. See
// `runtimes/node/DESIGN.md` for the format, the durability argument and measurements. Invariants:
//
// 1. A record is one write and one sync. The next record is written only once it is durable.
// 2. The last record is followed only by zeros, at least `SPARE_BYTES`, which were durable before it was written.
// 3. Nothing is written after a failed write or sync. The exception is a full disk, where the write is undone.
import type { LoadedLog, LogBatch, LogStore } from "../../../src/platform.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { assert } from "../../../src/util/assert.ts";
import { messageOf } from "../../../src/util/error-reason.ts";
import { onDisk } from "../host/thread-pool.ts";
import { isOutOfDescriptors } from "../sockets/spare-descriptors.ts";
import {
  errorCode,
  type FileSystem,
  isDiskFull,
  nodeFileSystem,
  ON_LOOP_BYTES,
  type OpenFile,
  storageError,
  urgentFileSystem,
  writeAll,
} from "./file-system.ts";
import { findPlace, lostLogError, movedLogWarning, type Place } from "./log-place.ts";
import { addToGroup, emptyState, type CallGroup, newGroup } from "./log-write-batch.ts";
import {
  encodeRecord,
  type LogState,
  type Operation,
  operationBytes,
  recordBytes,
  type RecordKey,
  SEAL_BYTES,
} from "./log-record.ts";
import { LogReader } from "./log-reader.ts";
import { recoverLog, type SegmentFile } from "./log-recovery.ts";
import { createSegment, SPARE_BYTES } from "./log-segment.ts";
import { LogSpace } from "./log-space.ts";
import { offerNativeCrc } from "./native-crc.ts";

export interface LogStoreOptions {
  fileSystem?: FileSystem;
  /** The size at which a new segment starts. Small segments free space sooner; large ones rotate less often. */
  segmentBytes?: number;
  /** A file grows by this many zeros at a time. Larger steps mean fewer but longer pauses. */
  allocateBytes?: number;
  /** Space that entries may not use, so that terms, votes and compaction still fit on a full disk. */
  reserveBytes?: number;
  /** Called with a description of each repair that `load` makes after a crash, and if the log is moved. */
  notice?: (text: string) => void;
  /** With it, the log watches its path. It is called if the files were deleted or replaced, which fails the store. */
  lost?: (error: OperationalError) => void;
  /** The pause between two looks at the path. */
  watchMs?: number;
}

/**
 * Opens the log in `dir`, which `load` creates if needed. The caller must hold the data directory's lock, and must not
 * modify appended entries until they are durable.
 */
export async function openLogStore(dir: string, options: LogStoreOptions = {}): Promise<LogStore> {
  offerNativeCrc();
  return new FileLogStore(dir, options);
}

/** A record takes no further calls past this size. */
const GROUP_BYTES = 8 * 1024 * 1024;
/** The encoding buffer is reused unless it has grown beyond this size. A full batch is just above 1 MiB. */
const SCRATCH_BYTES_MAX = 4 * 1024 * 1024;

class FileLogStore implements LogStore {
  readonly large: LogReader;
  readonly #dir: string;
  readonly #fs: FileSystem;
  /**
   * For reads and deletions. Unlike the writes, these wait for their turn at the thread pool (`thread-pool.ts`), so the
   * log takes only one thread out of turn.
   */
  readonly #backgroundFs: FileSystem;
  readonly #options: Required<Omit<LogStoreOptions, "fileSystem" | "lost">>;
  readonly #lost: LogStoreOptions["lost"];

  #phase: "new" | "loading" | "open" | "closed" = "new";
  #failure: OperationalError | null = null;
  /** The last disk-full error. Cleared once entries are written again. */
  #refusal: OperationalError | null = null;
  /** The durable state, and the state after all queued groups. */
  #written: LogState = emptyState();
  #queued: LogState = this.#written;
  #groups: CallGroup[] = [];
  #isArmed = false;
  /** The record that is being written. */
  #flight: Promise<void> | null = null;
  #deleting: Promise<void> | null = null;
  #place: Place = "same";
  #watchTimer: NodeJS.Timeout | undefined;

  #salt: Uint8Array = new Uint8Array(0);
  #segments: SegmentFile[] = [];
  #file: OpenFile | null = null;
  #key: RecordKey = { seed: 0, trailer: 0 };
  #bodyStart = 0;
  #end = 0;
  #chain = 0;
  #space!: LogSpace;

  #scratch: Uint8Array<ArrayBuffer> = new Uint8Array(16 * 1024);

  constructor(dir: string, options: LogStoreOptions) {
    this.#dir = dir;
    this.#fs = options.fileSystem ?? urgentFileSystem;
    this.#backgroundFs = options.fileSystem ?? nodeFileSystem;
    this.large = new LogReader(this.#backgroundFs);
    this.#options = {
      segmentBytes: options.segmentBytes ?? 16 * 1024 * 1024,
      allocateBytes: options.allocateBytes ?? 1024 * 1024,
      reserveBytes: Math.max(options.reserveBytes ?? 64 * 1024, SPARE_BYTES),
      notice: options.notice ?? (() => {}),
      watchMs: options.watchMs ?? 1000,
    };
    this.#lost = options.lost;
  }

  async load(): Promise<LoadedLog> {
    assert(this.#phase === "new", "a log is loaded once");
    this.#phase = "loading";
    try {
      const recovered = await recoverLog(this.#fs, this.#dir, { ...this.#options, reader: this.large });
      this.#written = recovered.state;
      this.#queued = recovered.state;
      this.#salt = recovered.salt;
      this.#segments = recovered.segments;
      this.#file = recovered.file;
      this.#key = recovered.key;
      this.#bodyStart = recovered.bodyStart;
      this.#end = recovered.end;
      this.#chain = recovered.chain;
      this.#space = new LogSpace(recovered.file, recovered.end, recovered.allocated, this.#options);
      this.#phase = "open";
      this.#deleteSegments();
      if (this.#lost !== undefined) this.#watch();
      return recovered.loaded;
    } catch (error) {
      this.#failure = storageError(`Cannot open the Raft log in ${this.#dir}`, error);
      throw this.#failure;
    }
  }

  append(batch: LogBatch, isUrgent = false): Promise<void> {
    const closed = this.#closedBy();
    if (closed !== null) return Promise.reject(closed);
    const { last, base } = this.#queued;
    const first = batch.entries[0];
    if (first !== undefined) {
      // The caller has not yet learned that the preceding entries were refused.
      if (first.index > last + 1 && this.#refusal !== null) return Promise.reject(this.#refusal);
      assert(first.index > base.index, `append at ${first.index}, which is compacted: the base is ${base.index}`);
      assert(first.index <= last + 1, `append at ${first.index} leaves a gap after ${last}`);
      for (let i = 1; i < batch.entries.length; i++) {
        assert(batch.entries[i]?.index === first.index + i, `entries have a gap after ${first.index + i - 1}`);
      }
    }
    return this.#enqueue({ type: "append", batch }, isUrgent);
  }

  compact(index: number, term: number): Promise<void> {
    const closed = this.#closedBy();
    if (closed !== null) return Promise.reject(closed);
    const { last, base } = this.#queued;
    if (index <= base.index) return Promise.resolve();
    assert(index <= last, `compact to ${index}, past the last entry ${last}`);
    // The snapshot was saved by its path, so it may not be where the log is now.
    if (this.#place === "away") return Promise.resolve();
    return this.#enqueue({ type: "base", index, term });
  }

  reset(index: number, term: number): Promise<void> {
    const closed = this.#closedBy();
    if (closed !== null) return Promise.reject(closed);
    return this.#enqueue({ type: "reset", index, term });
  }

  /** Waits for pending calls and closes the files. Never rejects, even after a failure. */
  async close(): Promise<void> {
    if (this.#phase === "closed") return;
    this.#phase = "closed";
    clearTimeout(this.#watchTimer);
    await this.#groups.at(-1)?.promise.catch(() => {});
    await this.#flight;
    await this.#deleting;
    await this.large.idle();
    const file = this.#file;
    this.#file = null;
    await file?.close().catch(() => {});
  }

  #closedBy(): OperationalError | null {
    if (this.#failure !== null) return this.#failure;
    if (this.#phase === "closed") return new OperationalError("shutting-down", "The Raft log is closed");
    assert(this.#phase === "open", "a log is loaded before it is written to");
    return null;
  }

  #enqueue(operation: Operation, isUrgent = false): Promise<void> {
    const bytes = operationBytes(operation);
    let group = this.#groups.at(-1);
    if (group === undefined || group.isClosed || group.payloadBytes > GROUP_BYTES) {
      group = newGroup(this.#queued);
      this.#groups.push(group);
    }
    addToGroup(group, operation, bytes);
    this.#queued = group.state;
    if (isUrgent && this.#flight === null && !this.#isArmed) this.#startFlight();
    else this.#arm();
    return group.promise;
  }

  /** Schedules a write for the end of this turn of the event loop, so that its calls share a record. */
  #arm(): void {
    if (this.#isArmed || this.#flight !== null) return;
    this.#isArmed = true;
    setImmediate(this.#startFlight);
  }

  readonly #startFlight = (): void => {
    this.#isArmed = false;
    const group = this.#groups[0];
    if (group === undefined || this.#failure !== null) return;
    group.isClosed = true;
    this.#flight = this.#flush(group);
  };

  /** Makes one record durable. If it cannot, it refuses all queued calls or fails the store. Never rejects. */
  async #flush(group: CallGroup): Promise<void> {
    const size = recordBytes(group.payloadBytes);
    let step = `Cannot make room in ${this.#dir}`;
    try {
      const isFull = this.#end + size > this.#options.segmentBytes && this.#end > this.#bodyStart;
      // If the path leads to a copy, a new segment would damage that, and a compaction would damage the original too.
      if (isFull || group.state.base !== this.#written.base) await this.#checkPlace();
      if (this.#failure !== null) throw this.#failure;
      if (isFull && this.#place !== "away") await this.#roll();
      const end = this.#end + size;
      if (this.#space.fits(end) || (await this.#space.make(this.#end, end, group.hasEntries))) {
        const file = this.#openFile();
        const crc = this.#encode(group, size);
        step = `Cannot write ${this.#path()}`;
        // Without an `await` in between, the sync starts in the same call as the write.
        const written = this.#write(file, size);
        if (written === true || (await written)) {
          step = `Cannot sync ${this.#path()}`;
          await file.datasync();
          this.#flushed(group, size, crc);
        }
      } else {
        this.#refuse(size);
      }
    } catch (error) {
      this.#fail(step, error);
    }
    this.#flight = null;
    if (this.#groups.length > 0) this.#arm();
  }

  #encode(group: CallGroup, size: number): number {
    if (this.#scratch.length < size) this.#scratch = new Uint8Array(Math.max(size, this.#scratch.length * 2));
    const at = { offset: this.#end, previous: this.#chain, key: this.#key };
    return encodeRecord(this.#scratch, group.operations, at);
  }

  #flushed(group: CallGroup, size: number, crc: number): void {
    this.#space.written(this.#end, this.#end + size);
    this.large.note(group.operations, { path: this.#path(), key: this.#key, start: this.#end, end: this.#end + size });
    this.#end += size;
    this.#chain = crc;
    this.#written = group.state;
    this.#groups.shift();
    if (group.hasEntries) this.#refusal = null;
    if (this.#scratch.length > SCRATCH_BYTES_MAX) this.#scratch = new Uint8Array(16 * 1024);
    if (group.hasReset) for (const segment of this.#segments) segment.lastIndex = 0;
    const active = this.#segments.at(-1) as SegmentFile;
    active.lastIndex = Math.max(active.lastIndex, group.lastIndex);
    group.resolve();
    if (this.#segments.length > 1) this.#deleteSegments();
  }

  /** Switches to a new segment. Without disk space or a free descriptor, the current segment keeps growing instead. */
  async #roll(): Promise<void> {
    const seal = new Uint8Array(SEAL_BYTES);
    const at = { offset: this.#end, previous: this.#chain, key: this.#key };
    const previous = encodeRecord(seal, [{ type: "seal" }], at);
    const sequence = (this.#segments.at(-1) as SegmentFile).sequence + 1;
    const header = { salt: this.#salt, sequence, previousBytes: this.#end + seal.length, state: this.#written };
    let made: Awaited<ReturnType<typeof createSegment>>;
    try {
      made = await createSegment(this.#fs, this.#dir, header, previous, this.#options.allocateBytes);
    } catch (error) {
      if (isDiskFull(error) || isOutOfDescriptors(error)) return;
      throw error;
    }
    const old = this.#openFile();
    await writeAll(old, seal, this.#end);
    await old.datasync();
    this.#file = await this.#fs.open(made.path, "write");
    this.#segments.push({ sequence, path: made.path, lastIndex: 0 });
    this.#key = made.key;
    this.#bodyStart = made.end;
    this.#end = made.end;
    this.#chain = made.chain;
    this.#space = new LogSpace(this.#file, made.end, made.allocated, this.#options);
    await old.close();
  }

  #watch(): void {
    if (this.#phase !== "open" || this.#failure !== null) return;
    const look = (): void => void onDisk(() => this.#checkPlace()).then(() => this.#watch());
    this.#watchTimer = setTimeout(look, this.#options.watchMs).unref();
  }

  /** Fails the store if its file has been deleted or replaced. */
  async #checkPlace(): Promise<void> {
    const file = this.#file;
    if (file === null) return;
    const place = await findPlace(this.#fs, { path: this.#path(), file, end: this.#end });
    // Meanwhile the log may have left that segment, and deleted it.
    if (file !== this.#file || this.#failure !== null) return;
    if (place === "unknown" || place === this.#place) return;
    this.#place = place;
    if (place === "away") this.#options.notice(movedLogWarning(this.#dir));
    const { hardState } = this.#queued;
    // The path may lead to a new mount of the same files, or to a copy. A copy will lack this record, which changes
    // nothing, so the next look tells them apart without risking a real write.
    if (place === "alike" && hardState !== null) this.append({ hardState, entries: [] }).catch(() => {});
    if (place === "deleted" || place === "replaced") {
      this.#failure = lostLogError(this.#dir, place);
      this.#rejectAll(this.#failure);
      this.#lost?.(this.#failure);
    }
  }

  /** Writes the record. Returns true at once if one small write was enough. Resolves to false on a full disk. */
  #write(file: OpenFile, size: number): true | Promise<boolean> {
    const record = this.#scratch.subarray(0, size);
    const failed = (error: unknown): Promise<false> => this.#undoWrite(size, error);
    let done: number;
    try {
      done = size <= ON_LOOP_BYTES ? (file.writeNow?.(record, this.#end) ?? 0) : 0;
    } catch (error) {
      return failed(error);
    }
    return done === size || writeAll(file, record.subarray(done), this.#end + done).then(() => true, failed);
  }

  /** On a full disk, erases the partial record and refuses it. Any other error is thrown again. */
  async #undoWrite(size: number, error: unknown): Promise<false> {
    if (!isDiskFull(error)) throw error;
    await this.#space.undo(this.#end, this.#end + size);
    this.#refuse(size);
    return false;
  }

  #refuse(size: number): void {
    const message = `No space is left for the Raft log in ${this.#dir}: ${size} bytes are needed`;
    this.#refusal = new OperationalError("disk-full", message);
    this.#rejectAll(this.#refusal);
  }

  #fail(what: string, cause: unknown): void {
    const message = `${what}: ${messageOf(cause)}. What is on disk is unknown now, so this server has to stop.`;
    this.#failure ??= new OperationalError("storage-failed", message, { cause });
    this.#rejectAll(this.#failure);
  }

  /** Rejects all queued calls, because later ones depend on earlier ones. */
  #rejectAll(error: OperationalError): void {
    const groups = this.#groups;
    this.#groups = [];
    this.#queued = this.#written;
    for (const group of groups) group.reject(error);
  }

  /** Deletes obsolete segments oldest first, syncing after each, so that a crash cannot leave a gap. */
  #deleteSegments(): void {
    if (this.#deleting !== null || this.#failure !== null || !this.#isOldestUnwanted()) return;
    this.#deleting = (async () => {
      try {
        while (this.#isOldestUnwanted() && this.#failure === null) {
          const { path } = this.#segments[0] as SegmentFile;
          await this.#backgroundFs.unlink(path).catch((error: unknown) => {
            if (errorCode(error) !== "ENOENT") throw error;
          });
          await this.#backgroundFs.syncDirectory(this.#dir);
          this.#segments.shift();
        }
      } catch (error) {
        // If the directory has been moved, a later write tries again.
        if (errorCode(error) !== "ENOENT") this.#fail(`Cannot delete an old segment in ${this.#dir}`, error);
      } finally {
        this.#deleting = null;
      }
    })();
  }

  #isOldestUnwanted(): boolean {
    const oldest = this.#segments[0];
    if (this.#place === "away") return false;
    return oldest !== undefined && this.#segments.length > 1 && oldest.lastIndex <= this.#written.base.index;
  }

  #openFile(): OpenFile {
    assert(this.#file !== null, "the log's file is open");
    return this.#file;
  }

  #path(): string {
    return this.#segments.at(-1)?.path ?? this.#dir;
  }
}
