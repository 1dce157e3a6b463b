// Preallocates the space after the last record of the segment that is being written. That space must read as zeros.
// Writing the zeros also reserves blocks of the disk, so a full disk shows before a record is written, but each byte is
// then written twice. So a large record goes into a hole of a sparse file instead. The "reserve" is the space that is
// kept for votes and compactions on a full disk.
import { isDiskFull, type OpenFile, readAll, writeAll } from "./file-system.ts";
import { SPARE_BYTES, writeZeros } from "./log-segment.ts";

/** As in `LogStoreOptions`. */
interface SpaceOptions {
  readonly segmentBytes: number;
  readonly allocateBytes: number;
  readonly reserveBytes: number;
}

/** Filling a hole makes a sync slower, and the reserve must be written again. Below this size, zeros cost less. */
const HOLE_RECORD_BYTES_MIN = 128 * 1024;
/** A hole is this many times `allocateBytes`. It ends with the segment, because a start reads whole files. */
const HOLE_STEPS = 8;
const SECTOR_BYTES = 512;

/** True if a record of this size may lie in a hole. */
const isLargeRecord = (bytes: number): boolean => bytes >= HOLE_RECORD_BYTES_MIN;

/** Makes room in one file. Records are given by the offsets at which they start and end. */
export class LogSpace {
  readonly #file: OpenFile;
  readonly #options: SpaceOptions;
  /** The file's durable size. */
  #size: number;
  /** Up to here, the file is known to have blocks. */
  #reserved: number;
  /** How many zeros to write next. Few after a large record, because the next one would not need them. */
  #stepBytes: number;
  /** Once a record had to be erased, zeros go first again, because they are refused at less cost. */
  #hasRefused = false;

  /** @param end of the last record */
  constructor(file: OpenFile, end: number, size: number, options: SpaceOptions) {
    this.#file = file;
    this.#options = options;
    this.#size = size;
    // A file that an earlier run has extended may have a hole.
    this.#reserved = size <= options.allocateBytes ? size : end;
    this.#stepBytes = options.allocateBytes;
  }

  /** True if a record that ends here leaves the whole reserve. */
  fits(end: number): boolean {
    return end + this.#options.reserveBytes <= this.#reserved;
  }

  /**
   * Makes room for a record and the reserve. Returns false on a full disk, unless the record has no entries (a vote or
   * a compaction) and fits in the reserve. The write of a large record may still find the disk full.
   */
  async make(start: number, end: number, hasEntries: boolean): Promise<boolean> {
    const { allocateBytes, reserveBytes } = this.#options;
    const wanted = end + reserveBytes;
    if (isLargeRecord(end - start) && !this.#hasRefused && (await this.#extendByHole(wanted))) {
      this.#stepBytes = reserveBytes;
      return await this.#zero(end, wanted);
    }
    const step = this.#stepBytes;
    this.#stepBytes = Math.min(allocateBytes, 2 * step);
    if (await this.#reserve(Math.ceil(wanted / step) * step)) return true;
    const needed = hasEntries ? wanted : end + SPARE_BYTES;
    return needed <= this.#size && (await this.#reserve(needed));
  }

  /** Notes that a record is durable. */
  written(start: number, end: number): void {
    if (isLargeRecord(end - start)) this.#reserved = Math.max(this.#reserved, end + this.#options.reserveBytes);
  }

  /** Durably erases a record whose write found the disk full. */
  async undo(start: number, end: number): Promise<void> {
    const file = this.#file;
    this.#hasRefused = true;
    if (end <= this.#reserved) await writeZeros((zeros, position) => writeAll(file, zeros, position), start, end);
    else await erase(file, await readAll(file), start, end);
    await file.datasync();
  }

  async #extendByHole(wanted: number): Promise<boolean> {
    if (wanted + SPARE_BYTES <= this.#size) return true;
    const { allocateBytes, segmentBytes } = this.#options;
    const least = Math.ceil((wanted + SPARE_BYTES) / allocateBytes) * allocateBytes;
    const size = Math.max(least, Math.min(segmentBytes, least + HOLE_STEPS * allocateBytes));
    return await this.#zero(size - SPARE_BYTES, size);
  }

  async #reserve(end: number): Promise<boolean> {
    if (!(await this.#zero(this.#reserved, end))) return false;
    this.#reserved = Math.max(this.#reserved, end);
    return true;
  }

  /** Returns false on a full disk. Within the durable size, zeros change nothing, so they need no sync. */
  async #zero(start: number, end: number): Promise<boolean> {
    try {
      await writeZeros((zeros, position) => writeAll(this.#file, zeros, position), start, end);
    } catch (error) {
      if (isDiskFull(error)) return false;
      throw error;
    }
    if (end <= this.#size) return true;
    await this.#file.datasync();
    this.#size = end;
    return true;
  }
}

/** Zeroes a part of a file that holds `bytes`. It skips blank sectors, for which a full disk may have no blocks. */
export async function erase(file: OpenFile, bytes: Uint8Array, start: number, end: number): Promise<void> {
  const write = (zeros: Uint8Array, position: number): Promise<void> => writeAll(file, zeros, position);
  let from = start;
  for (let at = start; at < end;) {
    const next = Math.min(end, at - (at % SECTOR_BYTES) + SECTOR_BYTES);
    if (bytes.subarray(at, next).every((byte) => byte === 0)) {
      await writeZeros(write, from, at);
      from = next;
    }
    at = next;
  }
  await writeZeros(write, from, end);
}
