// gRPC's frames: a byte that says whether the message is compressed, four bytes of length, and the message.
// https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md
import type { GRPC_STATUS } from "../../../src/features/mesh/xds/grpc-call.ts";

/** The largest message that a client may send, as in gRPC's own servers. */
export const MESSAGE_BYTES_MAX: number = 4 * 1024 * 1024;
const HEAD_BYTES = 5;
const NOTHING = Buffer.alloc(0);

/** Why a call ends. */
export type GrpcEnd = readonly [status: keyof typeof GRPC_STATUS, message: string];

/** Puts a message into a frame. */
export function framed(message: Uint8Array): Buffer {
  const frame = Buffer.allocUnsafe(HEAD_BYTES + message.length);
  frame[0] = 0;
  frame.writeUInt32BE(message.length, 1);
  frame.set(message, HEAD_BYTES);
  return frame;
}

/** Cuts the bytes of one call into messages. */
export class GrpcFrames {
  /** The start of a frame. It grows with what has arrived, and not with what the frame announces. */
  #held: Buffer = NOTHING;
  #length = 0;

  /** The memory that an incomplete frame takes. */
  get heldBytes(): number {
    return this.#held.length;
  }

  /** Calls `take` for each whole message. Returns why the call must end, or null. */
  push(chunk: Buffer, take: (message: Uint8Array) => void): GrpcEnd | null {
    const bytes = this.#length === 0 ? chunk : this.#append(chunk);
    let at = 0;
    while (bytes.length - at >= HEAD_BYTES) {
      if (bytes[at] === 1) return ["unimplemented", "Compressed messages are not supported: turn compression off"];
      if (bytes[at] !== 0) return ["invalidArgument", "The request has a malformed gRPC frame"];
      const size = bytes.readUInt32BE(at + 1);
      if (size > MESSAGE_BYTES_MAX)
        return ["resourceExhausted", `A message of ${size} bytes exceeds the limit of 4 MiB`];
      if (at + HEAD_BYTES + size > bytes.length) break;
      take(bytes.subarray(at + HEAD_BYTES, (at += HEAD_BYTES + size)));
    }
    if (at > 0 || this.#length === 0) {
      // Messages are views, so their buffer is never reused.
      this.#held = NOTHING;
      this.#length = 0;
      if (at < bytes.length) this.#append(bytes.subarray(at));
    }
    return null;
  }

  #append(chunk: Buffer): Buffer {
    const length = this.#length + chunk.length;
    if (length > this.#held.length) {
      const larger = Buffer.allocUnsafeSlow(Math.max(length, Math.min(2 * length, MESSAGE_BYTES_MAX + HEAD_BYTES)));
      this.#held.copy(larger, 0, 0, this.#length);
      this.#held = larger;
    }
    this.#held.set(chunk, this.#length);
    this.#length = length;
    return this.#held.subarray(0, length);
  }
}
