// A segment: one file of the log. It begins with a header record, holds zeros where nothing was written yet, and ends
// with a seal when the next one has taken over. Names are `0000000001.log` and so on, without gaps.
import { OperationalError } from "../../../src/types/error.ts";
import { messageOf } from "../../../src/util/error-reason.ts";
import { type FileSystem, writeAll } from "./file-system.ts";
import { LogDamaged } from "./log-damaged.ts";
import type { LogReader } from "./log-reader.ts";
import {
  decodeHeader,
  decodeOperations,
  encodeHeader,
  FORMAT_VERSION,
  type FoundRecord,
  judgeTail,
  type Operation,
  recordAt,
  type RecordKey,
  recordKey,
  segmentIdentity,
  type SegmentHeader,
  type LogTail,
} from "./log-record.ts";

/**
 * At least this many zeros follow any write, even a torn one. They leave room for a seal. A file with fewer has been
 * truncated.
 */
export const SPARE_BYTES = 64;
/** The suffix of temporary files. Those left by a crash are removed at the next start. */
const TEMPORARY = ".tmp";

const NAME = /^(\d{10})\.log$/;

/** The file name of a segment. */
export function segmentName(sequence: number): string {
  return `${String(sequence).padStart(10, "0")}.log`;
}

/** The sequence number in a file name; null for other files. */
export function segmentSequence(name: string): number | null {
  const match = NAME.exec(name);
  return match === null ? null : Number(match[1]);
}

/** A segment that was read. */
export interface ReadSegment {
  path: string;
  bytes: Uint8Array<ArrayBuffer>;
  key: RecordKey;
  header: SegmentHeader;
  /** The offset just past the header. */
  bodyStart: number;
  /** The offset of the last record. */
  lastRecord: number;
  /** The offset at which the next record goes. */
  end: number;
  /** Checksum of the last record. */
  chain: number;
  sealed: boolean;
  tail: LogTail;
}

/**
 * Reads a segment's records up to the first bad one. Passes the header and the previous seal's checksum to `begin`, and
 * each operation to `apply`. Both return an error message or null. `reader` learns where the records lie.
 * @throws LogDamaged for faults that a crash cannot cause in any segment; OperationalError `unsupported` for a newer
 * format.
 */
export function readSegment(
  path: string,
  sequence: number,
  bytes: Uint8Array<ArrayBuffer>,
  begin: (header: SegmentHeader, previous: number) => string | null,
  apply: (operation: Operation) => string | null,
  reader: Pick<LogReader, "note">,
): ReadSegment {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const identity = segmentIdentity(bytes);
  const key = identity === null ? null : recordKey(identity.salt, identity.sequence);
  const first = key === null ? null : recordAt(bytes, view, 0, key);
  if (identity === null || key === null || first === null) throw new LogDamaged(path, 0, "the file's header is wrong");
  if (identity.version !== FORMAT_VERSION) throw newerFormat(path, `format ${identity.version}`);
  if (identity.sequence !== sequence) {
    throw new LogDamaged(path, 0, `the file holds what belongs in ${segmentName(identity.sequence)}`);
  }
  const header = decodeHeader(bytes, view, first);
  complain(path, 0, begin(header, first.previous));

  let record: FoundRecord = first;
  let lastRecord = 0;
  let sealed = false;
  while (!sealed) {
    const offset = record.end;
    const next = recordAt(bytes, view, offset, key);
    if (next === null) break;
    if (next.previous !== record.crc) {
      throw new LogDamaged(path, offset, "the record does not continue the one before it");
    }
    const operations = decodeOperations(bytes, view, next);
    if (operations === null) throw newerFormat(path, `an unknown record at offset ${offset}`);
    for (const operation of operations) {
      if (operation.type === "seal") sealed = true;
      else complain(path, offset, apply(operation));
    }
    reader.note(operations, { path, key, start: offset, end: next.end });
    record = next;
    lastRecord = offset;
  }
  const tail: LogTail = sealed ? { kind: "clean" } : judgeTail(bytes, view, record.end, key);
  return {
    path,
    bytes,
    key,
    header,
    bodyStart: first.end,
    lastRecord,
    end: record.end,
    chain: record.crc,
    sealed,
    tail,
  };
}

function complain(path: string, offset: number, wrong: string | null): void {
  if (wrong !== null) throw new LogDamaged(path, offset, wrong);
}

function newerFormat(path: string, what: string): OperationalError {
  return new OperationalError(
    "unsupported",
    `${path} has ${what}: it was written by a newer version; upgrade to read it`,
  );
}

/** A segment that is ready to be written to. */
export interface NewSegment {
  path: string;
  key: RecordKey;
  /** The offset at which the next record goes. */
  end: number;
  /** The checksum of the last record. */
  chain: number;
  /** The end of the space that is filled with zeros. */
  allocated: number;
}

/**
 * Creates a segment with a header followed by zeros. It gets its final name only once its contents are durable, and the
 * name is durable on return. A failure before the rename leaves at most a temporary file.
 */
export async function createSegment(
  fs: FileSystem,
  dir: string,
  header: SegmentHeader,
  previous: number,
  allocate: number,
): Promise<NewSegment> {
  const path = `${dir}/${segmentName(header.sequence)}`;
  const temporary = path + TEMPORARY;
  const { bytes, crc } = encodeHeader(header, previous);
  const allocated = Math.ceil((bytes.length + SPARE_BYTES) / allocate) * allocate;
  try {
    const file = await fs.open(temporary, "create");
    try {
      await writeZeros((zeros, position) => writeAll(file, zeros, position), 0, allocated);
      await writeAll(file, bytes, 0);
      await file.datasync();
    } finally {
      await file.close();
    }
    await fs.rename(temporary, path);
  } catch (error) {
    await fs.unlink(temporary).catch(() => {});
    throw error;
  }
  // The segment may now survive a crash, so the store must not continue without it, even on a full disk.
  await fs.syncDirectory(dir).catch((error: unknown) => {
    throw new Error(`cannot sync ${dir}: ${messageOf(error)}`, { cause: error });
  });
  return { path, key: recordKey(header.salt, header.sequence), end: bytes.length, chain: crc, allocated };
}

const ZEROS = new Uint8Array(256 * 1024);

/** Calls `write` with pieces of zeros that fill a file between two offsets. */
export async function writeZeros(
  write: (zeros: Uint8Array, position: number) => Promise<void>,
  start: number,
  end: number,
): Promise<void> {
  for (let at = start; at < end;) {
    const length = Math.min(ZEROS.length, end - at);
    await write(ZEROS.subarray(0, length), at);
    at += length;
  }
}
