// The frames of a stream between two agents: many calls and their answers, in any order, on one connection.
//   frame   length u32 of the rest · kind u8 · id u32 · payload; big-endian
//   beat    0: no payload. The caller sends numbered ones, and the listener echoes them. Number 0 reports progress
//   call    1: length of the path u8 · path · the whole body, or its last part
//   answer  2: the whole body, or its last part
//   part    3: part of a large call or answer; more follows
//   failed  4: no payload. The call was not answered, and its outcome is unknown
// These have no payload:
//   mark    5: follows pieces, in either direction. Its id counts the marks (rpc/link/send-window.ts)
//   echo    6: the id of the newest mark that has arrived
//   cancel  7: the caller has given the call up
// Input is untrusted: any other frame closes the stream.
import { concat } from "../src/util/bytes.ts";

/** A heartbeat. */
export const BEAT = 0;
/** A call. */
export const CALL = 1;
/** An answer, or its last piece. */
export const ANSWER = 2;
/** A piece of a call or an answer that is not the last. */
export const PART = 3;
/** A call that was not answered. */
export const FAILED = 4;
/** Asks the other end to confirm what it has read. */
export const MARK = 5;
/** Confirms a mark. */
export const ECHO = 6;
/** Ends a call that its caller has given up. */
export const CANCEL = 7;

/** The largest call that goes in one frame. */
const CALL_BYTES_MAX = 1024 * 1024;
/** The largest call that a stream carries in pieces. A larger one is sent as a separate HTTP request. */
export const PACED_CALL_BYTES_MAX: number = 8 * 1024 * 1024;
/** Kind and id. */
const HEAD_BYTES = 5;
const LENGTH_BYTES = 4;
const FRAME_BYTES_MAX = CALL_BYTES_MAX + 1024;
/**
 * A frame that arrives in several chunks is passed on without joining them, if the first chunk is large enough for the
 * head and any path, and the chunks have `CHUNK_BYTES_MIN` on average.
 */
const FIRST_CHUNK_BYTES_MIN = LENGTH_BYTES + HEAD_BYTES + 256;
const CHUNK_BYTES_MIN = 4096;
const NO_REST: readonly Uint8Array[] = [];

/** One frame. `payload` is a view of the received bytes. */
export interface Frame {
  kind: number;
  id: number;
  payload: Uint8Array;
  /** The rest of a large payload that arrived in several chunks. `payload` then has at least a call's path. */
  rest: readonly Uint8Array[];
}

/** A payload that can be kept. It is copied if it would pin a much larger buffer. */
export const kept = (payload: Uint8Array): Uint8Array =>
  4 * payload.length < payload.buffer.byteLength ? new Uint8Array(payload) : payload;

/** The bytes of a frame before its payload. */
export function frameHead(kind: number, id: number, payloadBytes: number): Uint8Array {
  const bytes = new Uint8Array(LENGTH_BYTES + HEAD_BYTES);
  const length = HEAD_BYTES + payloadBytes;
  bytes[0] = length >>> 24;
  bytes[1] = length >>> 16;
  bytes[2] = length >>> 8;
  bytes[3] = length;
  bytes[4] = kind;
  bytes[5] = id >>> 24;
  bytes[6] = id >>> 16;
  bytes[7] = id >>> 8;
  bytes[8] = id;
  return bytes;
}

const u32 = (bytes: Uint8Array, at: number): number =>
  ((bytes[at] as number) << 24) |
  ((bytes[at + 1] as number) << 16) |
  ((bytes[at + 2] as number) << 8) |
  (bytes[at + 3] as number);

const frameIn = (bytes: Uint8Array, from: number, to: number, rest: readonly Uint8Array[]): Frame => ({
  kind: bytes[from + LENGTH_BYTES] as number,
  id: u32(bytes, from + LENGTH_BYTES + 1) >>> 0,
  payload: bytes.subarray(from + LENGTH_BYTES + HEAD_BYTES, to),
  rest,
});

/** Cuts a stream of bytes into frames. */
export class PeerFrameReader {
  readonly #take: (frame: Frame) => void;
  /** The bytes received so far of an incomplete frame. */
  #held: Uint8Array[] = [];
  #heldBytes = 0;
  /** The number of bytes needed before parsing can continue. */
  #wanted = LENGTH_BYTES;

  constructor(take: (frame: Frame) => void) {
    this.#take = take;
  }

  /** True if the bytes so far end within a frame. */
  get isPartial(): boolean {
    return this.#heldBytes > 0;
  }

  /** @throws Error on a malformed frame, after which the stream is unusable. */
  push(chunk: Uint8Array): void {
    let at = 0;
    while (this.#heldBytes > 0 && at < chunk.length) {
      const piece = chunk.subarray(at, at + this.#wanted - this.#heldBytes);
      at += piece.length;
      this.#held.push(piece);
      this.#heldBytes += piece.length;
      if (this.#heldBytes === this.#wanted) this.#release();
    }
    if (at < chunk.length) this.#cut(at === 0 ? chunk : chunk.subarray(at));
  }

  /** Passes on what is held: a whole frame, or only its length. */
  #release(): void {
    const held = this.#held;
    const first = held[0]!;
    const isJoined = first.length < FIRST_CHUNK_BYTES_MIN || this.#heldBytes < held.length * CHUNK_BYTES_MIN;
    this.#held = [];
    this.#heldBytes = 0;
    if (isJoined) this.#cut(concat(held));
    else this.#take(frameIn(first, 0, first.length, held.slice(1)));
  }

  #cut(bytes: Uint8Array): void {
    let at = 0;
    let wanted = LENGTH_BYTES;
    while (bytes.length - at >= LENGTH_BYTES) {
      const length = u32(bytes, at) >>> 0;
      if (length < HEAD_BYTES || length > FRAME_BYTES_MAX) throw new Error(`a frame of ${length} bytes`);
      wanted = LENGTH_BYTES + length;
      if (bytes.length - at < wanted) break;
      const frame = frameIn(bytes, at, at + wanted, NO_REST);
      at += wanted;
      wanted = LENGTH_BYTES;
      this.#take(frame);
    }
    this.#wanted = wanted;
    if (at === bytes.length) return;
    this.#held = [at === 0 ? bytes : bytes.subarray(at)];
    this.#heldBytes = bytes.length - at;
  }
}
