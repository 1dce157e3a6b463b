// Log recovery at server start. Reads all segments, verifies that they form one chain, finishes work interrupted by a
// crash, makes the result durable, and returns the position for the next write.
import type { LoadedLog } from "../../../src/platform.ts";
import type { Entry } from "../../../src/raft/types.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { assert } from "../../../src/util/assert.ts";
import { equal } from "../../../src/util/bytes.ts";
import { messageOf } from "../../../src/util/error-reason.ts";
import { type FileSystem, type OpenFile, readAll, writeAll } from "./file-system.ts";
import { removeLeftovers } from "./leftovers.ts";
import { LogDamaged } from "./log-damaged.ts";
import type { LogReader } from "./log-reader.ts";
import {
  encodeRecord,
  type LogState,
  type Operation,
  type RecordKey,
  SEAL_BYTES,
  type SegmentHeader,
} from "./log-record.ts";
import {
  createSegment,
  readSegment,
  type ReadSegment,
  segmentName,
  segmentSequence,
  SPARE_BYTES,
} from "./log-segment.ts";
import { erase } from "./log-space.ts";

/** A log file and the highest entry index in it that may still be needed (0 if none). */
export interface SegmentFile {
  sequence: number;
  path: string;
  lastIndex: number;
}

/** The recovered log and the state needed to continue writing. */
export interface RecoveredLog {
  loaded: LoadedLog;
  state: LogState;
  salt: Uint8Array;
  /** Oldest first; the last is the one to write to. */
  segments: SegmentFile[];
  file: OpenFile;
  key: RecordKey;
  /** The offset just past the header. */
  bodyStart: number;
  /** The offset at which the next record goes. */
  end: number;
  /** The checksum of the last record. */
  chain: number;
  /** The file's size. */
  allocated: number;
}

export interface RecoveryOptions {
  /** Bytes to preallocate for a new segment. */
  allocateBytes: number;
  /** Called for each repair. */
  notice(text: string): void;
  /** Learns where the records lie. */
  reader: Pick<LogReader, "note">;
}

/**
 * Reads the log in `dir`, creating it if needed.
 * @throws LogDamaged; OperationalError `storage-failed` or `disk-full` if files cannot be read or written.
 */
export async function recoverLog(fs: FileSystem, dir: string, options: RecoveryOptions): Promise<RecoveredLog> {
  await fs.makeDirectory(dir);
  const sequences = await segmentsIn(fs, dir);
  if (sequences.length === 0) return await beginLog(fs, dir, options);

  const replay = new Replay();
  const segments: SegmentFile[] = [];
  // Keep only the last two segments. Older buffers stay alive through the entries that still refer to them.
  let before: ReadSegment | null = null;
  let active: ReadSegment | null = null;
  for (const [i, sequence] of sequences.entries()) {
    before = active;
    active = await readOne(fs, dir, sequence, replay, before, options);
    detachLarge(replay.entries, active);
    const isLast = i === sequences.length - 1;
    if (before !== null) checkSeal(before, active, isLast);
    if (isLast) checkLast(dir, active, sequence);
    if (replay.wasReset) for (const older of segments) older.lastIndex = 0;
    segments.push({ sequence, path: active.path, lastIndex: replay.lastIndex });
  }
  assert(active !== null, "a log has at least one segment");
  const oldest = segments[0] as SegmentFile;
  if (replay.first > replay.state.base.index + 1) {
    const missing = `entries ${replay.state.base.index + 1} to ${replay.first - 1}`;
    throw new LogDamaged(oldest.path, 0, `the segments before it, with ${missing}, are missing`);
  }
  const file = await fs.open(active.path, "write");
  try {
    if (before !== null && active.end === active.bodyStart) await settleSeal(fs, before, options);
    await settleTail(file, active, options);
    await fs.syncDirectory(dir);
  } catch (error) {
    await file.close().catch(() => {});
    throw error;
  }
  const { hardState, base } = replay.state;
  return {
    loaded: { hardState: hardState && { ...hardState }, base: { ...base }, entries: tighten(replay.entries) },
    state: replay.state,
    salt: active.header.salt,
    segments,
    file,
    key: active.key,
    bodyStart: active.bodyStart,
    end: active.end,
    chain: active.chain,
    allocated: active.bytes.length,
  };
}

/** Sequence numbers of the segments, ascending, after leftovers of a crash were removed. */
async function segmentsIn(fs: FileSystem, dir: string): Promise<number[]> {
  const names = await fs.list(dir);
  await removeLeftovers(fs, dir, names);
  const sequences = names.map(segmentSequence).filter((sequence) => sequence !== null);
  sequences.sort((a, b) => a - b);
  for (let i = 1; i < sequences.length; i++) {
    const expected = (sequences[i - 1] as number) + 1;
    if (sequences[i] !== expected) throw new LogDamaged(`${dir}/${segmentName(expected)}`, 0, "the file is missing");
  }
  return sequences;
}

async function beginLog(fs: FileSystem, dir: string, options: RecoveryOptions): Promise<RecoveredLog> {
  const salt = crypto.getRandomValues(new Uint8Array(8));
  const state: LogState = { hardState: null, base: { index: 0, term: 0 }, last: 0 };
  const header = { salt, sequence: 1, previousBytes: 0, state };
  const made = await createSegment(fs, dir, header, 0, options.allocateBytes);
  return {
    ...made,
    loaded: { hardState: null, base: { ...state.base }, entries: [] },
    state,
    salt,
    segments: [{ sequence: 1, path: made.path, lastIndex: 0 }],
    file: await fs.open(made.path, "write"),
    bodyStart: made.end,
  };
}

async function readOne(
  fs: FileSystem,
  dir: string,
  sequence: number,
  replay: Replay,
  before: ReadSegment | null,
  { reader }: RecoveryOptions,
): Promise<ReadSegment> {
  const path = `${dir}/${segmentName(sequence)}`;
  let bytes: Uint8Array<ArrayBuffer>;
  try {
    const file = await fs.open(path, "read");
    try {
      bytes = await readAll(file);
    } finally {
      await file.close();
    }
  } catch (error) {
    throw new OperationalError("storage-failed", `Cannot read the Raft log: ${path}: ${messageOf(error)}`, {
      cause: error,
    });
  }
  const begin = (header: SegmentHeader, previous: number): string | null => {
    if (before !== null) checkLink(before, path, header, previous);
    return replay.begin(header.state, before === null);
  };
  return readSegment(path, sequence, bytes, begin, (operation) => replay.apply(operation), reader);
}

/** Checks that a segment continues from the end of `before`, allowing for a seal that is missing after a crash. */
function checkLink(before: ReadSegment, path: string, header: SegmentHeader, previous: number): void {
  if (!equal(header.salt, before.header.salt)) {
    throw new LogDamaged(path, 0, `the file belongs to a different log than ${before.path}`);
  }
  const end = before.sealed ? before.end : before.end + SEAL_BYTES;
  const chain = before.sealed ? before.chain : sealOf(before).crc;
  if (end === header.previousBytes && chain === previous) return;
  if (before.sealed)
    throw new LogDamaged(before.path, end, `${path} does not continue it: one of them is an older copy`);
  throw unsealed(before, path, header);
}

/**
 * A seal can only be missing after a crash between creating the next segment and sealing this one. The next segment
 * must then be empty and last.
 */
function checkSeal(before: ReadSegment, segment: ReadSegment, isLast: boolean): void {
  const isUntouched = isLast && segment.end === segment.bodyStart && segment.tail.kind === "clean";
  if (!before.sealed && !isUntouched) throw unsealed(before, segment.path, segment.header);
}

function unsealed(before: ReadSegment, path: string, header: SegmentHeader): LogDamaged {
  const why = before.tail.kind === "damaged" ? `: ${before.tail.why}` : "";
  const what = `the record there is bad or missing, while ${path} says that the file had ${header.previousBytes} bytes${why}`;
  return new LogDamaged(before.path, before.end, what);
}

/** Checks the end of the log. */
function checkLast(dir: string, segment: ReadSegment, sequence: number): void {
  if (segment.sealed) throw new LogDamaged(`${dir}/${segmentName(sequence + 1)}`, 0, "the file is missing");
  if (segment.tail.kind === "damaged") {
    throw new LogDamaged(segment.path, segment.end, `the record there is bad, and ${segment.tail.why}`);
  }
  // Zeros are durable before a record is written over them, so a crash cannot explain a short file.
  const size = segment.bytes.length;
  const used = segment.tail.kind === "torn" ? segment.tail.end : segment.end;
  if (size - used < SPARE_BYTES) {
    throw new LogDamaged(segment.path, segment.end, `the file was cut short to ${size} bytes`);
  }
}

function sealOf(segment: ReadSegment): { bytes: Uint8Array<ArrayBuffer>; crc: number } {
  const bytes = new Uint8Array(SEAL_BYTES);
  const at = { offset: segment.end, previous: segment.chain, key: segment.key };
  return { crc: encodeRecord(bytes, [{ type: "seal" }], at), bytes };
}

/**
 * Durably seals the second-to-last segment, in case a crash came before the seal was written or synced. This must
 * precede any write to the last segment.
 */
async function settleSeal(fs: FileSystem, segment: ReadSegment, options: RecoveryOptions): Promise<void> {
  const { sealed, lastRecord, end } = segment;
  const file = await fs.open(segment.path, "write");
  try {
    if (sealed) await writeAll(file, segment.bytes.subarray(lastRecord, end), lastRecord);
    else await writeAll(file, sealOf(segment).bytes, end);
    await file.datasync();
  } finally {
    await file.close();
  }
  if (!sealed) options.notice(`${segment.path}: finished switching to the next segment`);
}

/**
 * Zeroes a torn record and makes the last good one durable, in case the process was killed before its sync. The good
 * record is rewritten first, because the kernel marks pages clean after a failed sync.
 */
async function settleTail(file: OpenFile, segment: ReadSegment, options: RecoveryOptions): Promise<void> {
  const { tail, end, lastRecord } = segment;
  await writeAll(file, segment.bytes.subarray(lastRecord, end), lastRecord);
  if (tail.kind === "torn") {
    await erase(file, segment.bytes, end, tail.end);
    options.notice(`${segment.path}: cut ${tail.end - end} bytes of a write that had not finished, at offset ${end}`);
  }
  await file.datasync();
}

/** Replays a log's operations, starting at its oldest segment. */
class Replay {
  state: LogState = { hardState: null, base: { index: 0, term: 0 }, last: 0 };
  /** The entries from index `first`. Any between the base and `first` were in segments that no longer exist. */
  entries: Entry[] = [];
  first = 1;
  /** The highest index that the current segment has; 0 when there is none. */
  lastIndex = 0;
  /** True if the current segment contains a `reset`, which makes all earlier segments obsolete. */
  wasReset = false;

  /** Starts a segment with the state from its header. Returns an error message, or null. */
  begin(state: LogState, oldest: boolean): string | null {
    this.lastIndex = 0;
    this.wasReset = false;
    if (oldest) {
      this.state = { hardState: state.hardState, base: { ...state.base }, last: state.last };
      this.first = state.last + 1;
      return null;
    }
    const { hardState, base, last } = this.state;
    const same =
      state.last === last &&
      state.base.index === base.index &&
      state.base.term === base.term &&
      state.hardState?.term === hardState?.term &&
      state.hardState?.vote === hardState?.vote;
    return same ? null : "the file's header does not agree with the segments before it";
  }

  /** Applies an operation. Returns an error message if the log is inconsistent, or null. */
  apply(operation: Operation): string | null {
    const { state } = this;
    switch (operation.type) {
      case "append":
        if (operation.batch.hardState !== null) state.hardState = operation.batch.hardState;
        return this.#append(operation.batch.entries);
      case "base":
        if (operation.index <= state.base.index || operation.index > state.last) return "the base is out of place";
        state.base = { index: operation.index, term: operation.term };
        if (operation.index >= this.first) {
          this.entries.splice(0, operation.index + 1 - this.first);
          this.first = operation.index + 1;
        }
        return null;
      case "reset":
        state.base = { index: operation.index, term: operation.term };
        state.last = operation.index;
        this.entries = [];
        this.first = operation.index + 1;
        this.lastIndex = 0;
        this.wasReset = true;
        return null;
      case "seal":
        return null;
    }
  }

  #append(entries: readonly Entry[]): string | null {
    const start = entries[0];
    if (start === undefined) return null;
    if (start.index <= this.state.base.index || start.index > this.state.last + 1) return "the entry is out of place";
    if (start.index < this.first) {
      this.entries = [];
      this.first = start.index;
    } else {
      this.entries.length = start.index - this.first;
    }
    for (const entry of entries) this.entries.push(entry);
    this.state.last = start.index + entries.length - 1;
    this.lastIndex = Math.max(this.lastIndex, this.state.last);
    return null;
  }
}

/** An entry of this size can share its value with the store, but only if it has a buffer of its own. */
const DETACHED_BYTES = 64 * 1024;

/** Copies the entries out of a file of mostly large ones. A start would otherwise hold their values twice. */
function detachLarge(entries: readonly Entry[], { bytes, end }: ReadSegment): void {
  const read = entries.slice(entries.findLastIndex(({ data }) => data.buffer !== bytes.buffer) + 1);
  const large = read.filter(({ data }) => data.length >= DETACHED_BYTES);
  if (2 * large.reduce((sum, { data }) => sum + data.length, 0) <= end) return;
  for (const entry of large) entry.data = new Uint8Array(entry.data);
  tighten(read);
}

/** Entries are views of whole files. Copies them out of mostly unused buffers, so that those can be freed. */
function tighten(entries: Entry[]): Entry[] {
  const wanted = new Map<ArrayBufferLike, number>();
  for (const { data } of entries) wanted.set(data.buffer, (wanted.get(data.buffer) ?? 0) + data.length);
  for (const [buffer, length] of wanted) {
    if (length * 2 >= buffer.byteLength) continue;
    const tight = new Uint8Array(length);
    let at = 0;
    for (const entry of entries) {
      if (entry.data.buffer !== buffer) continue;
      tight.set(entry.data, at);
      entry.data = tight.subarray(at, at + entry.data.length);
      at += entry.data.length;
    }
  }
  return entries;
}
