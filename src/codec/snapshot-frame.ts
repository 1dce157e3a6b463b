// Encodes snapshots as a stream of frames, so that truncation or damage is pinpointed and never restored:
//   header   "PCSNAP" and a two-byte version
//   frame    u32 length · u32 CRC-32C of the payload · payload
//   trailer  u32 0xffffffff · u32 CRC-32C of the rest · u64 frame count · SHA-256 of all payloads in order
// Integers are big-endian. Writer and reader both stream, and buffer at most one frame.

import { OperationalError } from "../types/error.ts";
import { assert } from "../util/assert.ts";
import { bulkSha256 } from "../util/bulk-sha256.ts";
import type { Allocate } from "../util/byte-pool.ts";
import { concat, equal } from "../util/bytes.ts";
import { crc32c } from "../util/crc32c.ts";
import type { Sha256 } from "../util/native-hash.ts";

/**
 * Writer and reader refuse longer payloads. The limit is high because records are never split and users control their
 * size (`kv_max_value_size`, check output). A store that cannot be snapshotted could never compact its log.
 */
export const framePayloadBytesMax: number = 1024 * 1024 * 1024;

const HEADER = Uint8Array.from([0x50, 0x43, 0x53, 0x4e, 0x41, 0x50, 0, 1]);
const MAGIC_BYTES = 6;
const FRAME_HEADER_BYTES = 8;
const TRAILER_MARK = 0xffff_ffff;
const COUNT_BYTES = 8;
const HASH_BYTES = 32;
const TRAILER_BODY_BYTES = COUNT_BYTES + HASH_BYTES;
const NOTHING = new Uint8Array(0);

/** True if `bytes` starts with the magic of a frame stream, of any version. */
export function startsAsFrames(bytes: Uint8Array): boolean {
  return equal(bytes.subarray(0, MAGIC_BYTES), HEADER.subarray(0, MAGIC_BYTES));
}

/** Writes a frame stream. Concatenate the results of its methods in order. */
export class FrameWriter {
  readonly #hash = bulkSha256();
  #count = 0;
  #started = false;
  #finished = false;
  readonly #room: Allocate | undefined;

  /** @param room holds each frame. The default is new memory. */
  constructor(room?: Allocate) {
    this.#room = room;
  }

  /** Encodes the parts as one frame, after the stream header if it is the first. Asserts the limit on their size. */
  push(...payload: Uint8Array[]): Uint8Array<ArrayBuffer> {
    assert(!this.#finished, "cannot add a frame to a finished stream");
    const length = payload.reduce((sum, part) => sum + part.length, 0);
    assert(length <= framePayloadBytesMax, "a frame's payload is over the limit");
    let crc = 0;
    for (const part of payload) {
      this.#hash.update(part);
      crc = crc32c(part, crc);
    }
    this.#count += 1;
    const header = new Uint8Array(FRAME_HEADER_BYTES);
    const view = new DataView(header.buffer);
    view.setUint32(0, length);
    view.setUint32(4, crc);
    const start = this.#header();
    return concat([start, header, ...payload], this.#room?.(start.length + header.length + length));
  }

  /** Returns the trailer. */
  finish(): Uint8Array<ArrayBuffer> {
    assert(!this.#finished, "the stream is already finished");
    this.#finished = true;
    const trailer = new Uint8Array(FRAME_HEADER_BYTES + TRAILER_BODY_BYTES);
    const view = new DataView(trailer.buffer);
    view.setUint32(0, TRAILER_MARK);
    view.setBigUint64(FRAME_HEADER_BYTES, BigInt(this.#count));
    trailer.set(this.#hash.digest(), FRAME_HEADER_BYTES + COUNT_BYTES);
    view.setUint32(4, crc32c(trailer.subarray(FRAME_HEADER_BYTES)));
    return concat([this.#header(), trailer]);
  }

  #header(): Uint8Array {
    if (this.#started) return NOTHING;
    this.#started = true;
    return HEADER;
  }
}

type Expecting = "header" | "frame header" | "payload" | "trailer" | "end";

/** Reads a frame stream from chunks of any size. */
export class FrameReader {
  readonly #hash: Sha256 | null;
  #parts: Uint8Array[] = [];
  #have = 0;
  #expecting: Expecting = "header";
  #need: number = HEADER.length;
  #crc = 0;
  #count = 0;

  /** @param isValidated these bytes have passed a reader before, so the checksums of their frames are enough. */
  constructor(isValidated = false) {
    this.#hash = isValidated ? null : bulkSha256();
  }

  /** Whole frames read so far. */
  get count(): number {
    return this.#count;
  }

  /**
   * Consumes a chunk and returns the verified payloads that it completes. A payload may be a view into a chunk.
   * @throws OperationalError invalid-request, naming the frame, if the stream is damaged. The reader is then unusable.
   */
  push(bytes: Uint8Array): Uint8Array[] {
    const payloads: Uint8Array[] = [];
    if (bytes.length > 0) {
      this.#parts.push(bytes);
      this.#have += bytes.length;
    }
    while (this.#have >= this.#need && this.#expecting !== "end") {
      const taken = this.#take(this.#need);
      const payload = this.#read(taken);
      if (payload !== null) payloads.push(payload);
    }
    if (this.#expecting === "end" && this.#have > 0) throw damaged("there is data after its trailer");
    return payloads;
  }

  /** Call at the end of the input. @throws OperationalError invalid-request if the stream is truncated. */
  finish(): void {
    if (this.#expecting === "end") return;
    if (this.#expecting === "header") throw damaged("its header is truncated");
    throw damaged(`it is truncated after ${this.#count} whole frames`);
  }

  /** Parses the next expected part, and returns it if it is a payload. */
  #read(taken: Uint8Array): Uint8Array | null {
    switch (this.#expecting) {
      case "header":
        if (!startsAsFrames(taken)) {
          throw new OperationalError("invalid-request", "not a snapshot: it does not start like one");
        }
        if (!equal(taken, HEADER)) {
          const version = taken[MAGIC_BYTES]! * 256 + taken[MAGIC_BYTES + 1]!;
          throw new OperationalError("invalid-request", `snapshot version ${version} is unknown here`);
        }
        this.#expect("frame header", FRAME_HEADER_BYTES);
        return null;
      case "frame header":
        this.#frameHeader(taken);
        return null;
      case "payload":
        if (crc32c(taken) !== this.#crc) throw damaged(`the checksum of frame ${this.#count + 1} differs`);
        this.#hash?.update(taken);
        this.#count += 1;
        this.#expect("frame header", FRAME_HEADER_BYTES);
        return taken;
      default:
        this.#trailer(taken);
        return null;
    }
  }

  #frameHeader(taken: Uint8Array): void {
    const view = viewOf(taken);
    const length = view.getUint32(0);
    this.#crc = view.getUint32(4);
    if (length === TRAILER_MARK) this.#expect("trailer", TRAILER_BODY_BYTES);
    else if (length > framePayloadBytesMax) throw damaged(`frame ${this.#count + 1} claims ${length} bytes`);
    else this.#expect("payload", length);
  }

  #trailer(taken: Uint8Array): void {
    if (crc32c(taken) !== this.#crc) throw damaged("the checksum of its trailer differs");
    const count = viewOf(taken).getBigUint64(0);
    if (count !== BigInt(this.#count)) throw damaged(`it holds ${this.#count} frames of ${count}`);
    if (this.#hash !== null && !equal(taken.subarray(COUNT_BYTES), this.#hash.digest()))
      throw damaged("its SHA-256 differs");
    this.#expect("end", 0);
  }

  #expect(what: Expecting, bytes: number): void {
    this.#expecting = what;
    this.#need = bytes;
  }

  /** Takes the next `length` bytes. Copies only if they span several chunks. */
  #take(length: number): Uint8Array {
    this.#have -= length;
    if (length === 0) return NOTHING;
    const taken: Uint8Array[] = [];
    let missing = length;
    let used = 0;
    while (missing > 0) {
      const part = this.#parts[used]!;
      if (part.length <= missing) {
        taken.push(part);
        missing -= part.length;
        used += 1;
      } else {
        taken.push(part.subarray(0, missing));
        this.#parts[used] = part.subarray(missing);
        missing = 0;
      }
    }
    if (used > 0) this.#parts = this.#parts.slice(used);
    return taken.length === 1 ? taken[0]! : concat(taken);
  }
}

function viewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
}

function damaged(why: string): OperationalError {
  return new OperationalError("invalid-request", `the snapshot is damaged: ${why}`);
}
