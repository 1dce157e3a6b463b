// A segment holds the journal's rows between two states of the store. This is its form in memory and as a file.
import { ValueDecoder, encode } from "../../../codec/value.ts";
import { traitsOf } from "../../../host/traits.ts";
import type { Compression } from "../../../platform.ts";
import type { KeyRange } from "../../../state/command.ts";
import { memoryShare } from "../../../util/memory-budget.ts";
import { joined, type Pieces } from "../../../util/pieces.ts";
import { concat, lengthOf } from "../../../util/bytes.ts";
import { crc32c } from "../../../util/crc32c.ts";
import type { JournalBlock } from "./block.ts";
import type { JournalHost } from "./host.ts";
import type { RowKeys } from "./key-filter.ts";
import { inRange, type JournalHead, type JournalPoint, type Thinned } from "./rows.ts";

const FORMAT = 1;
/** The format of a file from which rows have been dropped. */
const THINNED_FORMAT = 2;
const CHECKSUM_BYTES = 4;
const SEGMENT_BYTES = 4 * 1024 * 1024;
/** On table storage, a read of the journal may fetch every row of the tail, so the tail is kept short. */
const STORED_SEGMENT_BYTES = 512 * 1024;
/** The tail's part of the history's memory. The rest is for segments that wait for the disk. */
const TAIL_SHARE = 1 / 32;
/** A segment takes at most this share of `keep` and `max_size`, because it is deleted as a whole. */
export const SEGMENT_SHARE: number = 1 / 8;

/** The prefix of the journal's blobs. */
export const SEGMENT_PREFIX = "journal/";
const NAME = /^journal\/(\d{16})-(\d+)-([\da-f]{16})_(\d{16})-(\d+)-([\da-f]{16})_(\d+)(_forgets)?$/;

/** A state of the store. Its hash keeps segments of different histories from being joined. */
export interface Boundary extends JournalPoint {
  readonly hash: string;
}

/** A `history forget`, which covers the rows before its index. */
export interface Forgetting extends KeyRange {
  readonly index: number;
}

/** A prefix of keys that have no rows, and the index of their last change. */
export type Skipped = [prefix: string, index: number];

/** What a segment holds. */
export interface SegmentContent {
  /** Newest first. A file has one block. */
  readonly blocks: readonly JournalBlock[];
  readonly isCompressed: boolean;
  readonly skipped: readonly Skipped[];
  readonly forgets: readonly Forgetting[];
  readonly thinned?: readonly Thinned[];
  /** A Bloom filter of the keys that have rows here (key-filter.ts). */
  readonly keyFilter?: Uint8Array | undefined;
  /** What the filter is made from, if the keys were noted as the rows were written. */
  readonly keys?: RowKeys | undefined;
}

/** A file's rows without their large values. It is kept in memory, so those can be dropped without reading the file. */
export interface Outline {
  /** The file's content without the bodies. */
  readonly content: SegmentContent;
  /** All its rows, without their large values. */
  readonly light: JournalBlock;
}

/** The rows with an index above `from` and up to `to`. Its content may have other rows too, which readers ignore. */
export interface Segment {
  readonly from: Boundary;
  readonly to: Boundary;
  bytes: number;
  forgets: readonly Forgetting[];
  /** The name of its file, or its content until that file is written. */
  source: string | Promise<SegmentContent>;
  /** Only for the file of a flood that this run has written. */
  outline?: Outline | undefined;
  /** Its file's content without the rows, once a read of single keys has needed it. */
  header?: SegmentContent | undefined;
  /** Set once its rows have moved to another segment, for readers that are under way. */
  replacedBy?: Segment;
}

/** True if the row's values must be neither shown nor stored. */
export function isHidden({ table, key, index }: JournalHead, forgets: readonly Forgetting[]): boolean {
  return table === "kv" && forgets.some((range) => index < range.index && inRange(range, key));
}

/** The name says enough to chain and trim segments without opening them. */
export function segmentName({ from, to, forgets }: Segment, bytes: number): string {
  const part = ({ index, atMs, hash }: Boundary): string =>
    `${String(index).padStart(16, "0")}-${Math.max(0, Math.floor(atMs))}-${hash}`;
  return `${SEGMENT_PREFIX}${part(from)}_${part(to)}_${bytes}${forgets.length > 0 ? "_forgets" : ""}`;
}

/** Returns null for another name. If `hasForgets` is set, the caller must read them from the file. */
export function parseSegmentName(name: string): { segment: Segment; hasForgets: boolean } | null {
  const match = NAME.exec(name);
  if (match === null) return null;
  const part = (at: number): Boundary => ({
    index: Number(match[at]),
    atMs: Number(match[at + 1]),
    hash: match[at + 2]!,
  });
  return {
    segment: { from: part(1), to: part(4), bytes: Number(match[7]), forgets: [], source: name },
    hasForgets: match[8] !== undefined,
  };
}

/** Encodes uncompressed content as a file: a CRC-32C of the rest, a header, and the two columns. */
export async function encodeSegment(
  content: SegmentContent,
  compression: Compression | undefined,
): Promise<Uint8Array> {
  return concat(await segmentPieces(content, compression));
}

/** The same file in pieces. Without compression, nothing is copied. */
export async function segmentPieces(
  { blocks, skipped, forgets, thinned = [], keyFilter }: SegmentContent,
  compression: Compression | undefined,
): Promise<Uint8Array[]> {
  const oldestFirst = [...blocks].reverse();
  const columns: Uint8Array[][] = [];
  for (const column of [0, 1] as const) {
    const pieces = oldestFirst.flatMap((each) => each[column]);
    columns.push(compression === undefined ? pieces : [await compressed(pieces, compression)]);
  }
  const sizes = columns.map(lengthOf);
  const format = thinned.length === 0 ? { format: FORMAT } : { format: THINNED_FORMAT, thinned };
  const header = encode({ ...format, isCompressed: compression !== undefined, skipped, forgets, keyFilter, sizes });
  const pieces = [header, ...columns.flat()];
  const checksum = new Uint8Array(CHECKSUM_BYTES);
  const crc = pieces.reduce((seed, piece) => crc32c(piece, seed), 0);
  new DataView(checksum.buffer).setUint32(0, crc);
  return [checksum, ...pieces];
}

/** A busy journal reuses this buffer, and an idle one lets it go. */
let spare: WeakRef<ArrayBuffer> | undefined;

/** Lends `length` bytes of any content until `use` has settled. */
export async function borrowed<T>(length: number, use: (room: Uint8Array<ArrayBuffer>) => T | Promise<T>): Promise<T> {
  let buffer = spare?.deref();
  spare = undefined;
  if (buffer === undefined || buffer.byteLength < length) buffer = new ArrayBuffer(Math.ceil(length * 1.25));
  const result = await use(new Uint8Array(buffer, 0, length));
  spare = new WeakRef(buffer);
  return result;
}

function compressed(pieces: readonly Uint8Array[], compression: Compression): Promise<Uint8Array> {
  return borrowed(lengthOf(pieces), async (room) => {
    const packed = await compression.compress(concat(pieces, room));
    // A program's own `Compression` may return its input.
    return packed.buffer === room.buffer ? new Uint8Array(packed) : packed;
  });
}

/** Returns null if the file is damaged, or if this version or platform cannot read it. */
export function decodeSegment(file: Uint8Array, compression: Compression | undefined): SegmentContent | null {
  const value = file.subarray(CHECKSUM_BYTES);
  if (value.length === 0 || new DataView(file.buffer, file.byteOffset).getUint32(0) !== crc32c(value)) return null;
  const { format, sizes, ...header } = new ValueDecoder(value).read() as Omit<SegmentContent, "blocks"> & {
    format: number;
    sizes: [heads: number, bodies: number];
  };
  if ((format !== FORMAT && format !== THINNED_FORMAT) || (header.isCompressed && compression === undefined))
    return null;
  const bodiesAt = file.length - sizes[1];
  return { ...header, blocks: [[file.subarray(bodiesAt - sizes[0], bodiesAt), file.subarray(bodiesAt)]] };
}

/** Decompresses a column of the content, if necessary. */
export function expand(
  { isCompressed }: SegmentContent,
  column: Pieces,
  compression: Compression | undefined,
): Uint8Array | Promise<Uint8Array> {
  return isCompressed ? compression!.decompress(joined(column)) : joined(column);
}

/** The size of the rows at which a segment ends. */
export const segmentBytes = ({ platform, journal }: JournalHost): number =>
  Math.min(traitsOf(platform).storesRows ? STORED_SEGMENT_BYTES : SEGMENT_BYTES, journal.bytesMax * SEGMENT_SHARE);

/** Like `segmentBytes`, for new rows. A small machine saves them sooner, because that takes several copies. */
export const tailBytes = (host: JournalHost): number =>
  Math.min(segmentBytes(host), memoryShare(host.timers, "history") * TAIL_SHARE);
