// Reads the body of a call from another agent. It must be whole before it can be authenticated, so the limits here are
// all that stands between an unauthorized caller and the server's memory.
import type { IncomingMessage } from "node:http";
import type { Readable } from "node:stream";
import { memoryShare } from "../../../src/util/memory-budget.ts";
import { BodyBudget } from "../../peer-body-budget.ts";
import { callBytesMax, PEER_BODY_BYTES_MAX, SMALL_CALL_BYTES_MAX } from "../../peer-call-limits.ts";
import { memoryLimit } from "../host/memory-limit.ts";

const MIB = 1024 * 1024;
/** A call above this size counts until it has been answered. Raft's batches are smaller. */
const LARGE_BYTES = 16 * MIB;
const OK = 200;
const TOO_LARGE = 413;
const TOO_MANY = 429;
const NOTHING = new Uint8Array(0);

/** What is known of a call before its body. */
export interface IncomingCall {
  readonly path: string;
  /** The Content-Length, or NaN. */
  readonly bytes: number;
  /** True if the agent refuses every call that begins with these bytes. */
  readonly refuses?: ((start: Uint8Array) => boolean) | undefined;
}

/** The calls that a process holds in memory. */
export class CallBodies {
  readonly budget: BodyBudget;
  readonly #largeBytesMax: number;

  /** @param largeBytesMax for all large calls together. Others have more room, so that Raft goes on. */
  constructor(largeBytesMax: number) {
    this.#largeBytesMax = largeBytesMax;
    this.budget = new BodyBudget(largeBytesMax + Math.min(8 * LARGE_BYTES, largeBytesMax / 4));
  }

  /** The status with which to refuse a call of this size, or null. */
  refusal({ path, bytes }: IncomingCall): number | null {
    if (bytes > callBytesMax(path)) return TOO_LARGE;
    return bytes > LARGE_BYTES && this.budget.keptBytes + bytes > this.#largeBytesMax ? TOO_MANY : null;
  }

  /**
   * Reads a body and returns its answer, or the status of a refusal.
   * @throws if the body is cut short, goes past its limit, or is dropped to make room.
   */
  async answer(
    message: Readable,
    call: IncomingCall,
    handle: (body: Uint8Array) => Promise<Uint8Array>,
  ): Promise<Uint8Array | number> {
    const body = this.refusal(call) ?? (await this.#read(message, call));
    if (typeof body === "number") return body;
    if (body.length <= LARGE_BYTES) return handle(body);
    return this.refusal({ ...call, bytes: body.length }) ?? this.budget.keep(body.length, () => handle(body));
  }

  async #read(message: Readable, { path, bytes, refuses }: IncomingCall): Promise<Uint8Array> {
    const parts = new Parts(bytes);
    let isRefused = false;
    let total = 0;
    const take = (chunk: Uint8Array): void => {
      if (isRefused) return;
      parts.add(chunk);
      this.budget.grow(message, chunk.length);
      // The agent gets only this start, and gives the same refusal as for the whole.
      if (total <= SMALL_CALL_BYTES_MAX && (total += chunk.length) > SMALL_CALL_BYTES_MAX)
        isRefused = refuses?.(parts.joined()) === true;
    };
    try {
      await eachChunk(message, callBytesMax(path), take);
      return parts.joined();
    } finally {
      this.budget.release(message);
    }
  }
}

/** All listeners share one budget. */
export const callBodies: CallBodies = new CallBodies(memoryShare({ memoryBytes: memoryLimit() }, "peerBodies"));

/** Reads a whole reply. @throws if it is cut short or too large. */
export async function readBody(message: Readable): Promise<Uint8Array> {
  const parts = new Parts(Number.NaN);
  await eachChunk(message, PEER_BODY_BYTES_MAX, (chunk) => parts.add(chunk));
  return parts.joined();
}

/**
 * Like `readBody`, but passes on a successful reply as it arrives, which shows its caller that it moves.
 * @param idleMs after a reply that takes longer, the connection is closed. Its server wrote the reply to a buffer, has
 * counted the connection as idle since, and may be closing it.
 */
export async function arrivingBody(
  reply: IncomingMessage,
  idleMs: number,
): Promise<Uint8Array | ReadableStream<Uint8Array>> {
  if (reply.statusCode !== OK) return readBody(reply);
  const { socket } = reply;
  const startedMs = performance.now();
  reply.once("end", () => performance.now() - startedMs > idleMs && socket.destroy());
  return new ReadableStream({
    async start(controller) {
      await eachChunk(reply, PEER_BODY_BYTES_MAX, (chunk) => controller.enqueue(chunk));
      controller.close();
    },
  });
}

/** Passes on a body as it arrives. @throws if it is cut short or too large. */
export function eachChunk(message: Readable, bytesMax: number, take: (chunk: Uint8Array) => void): Promise<void> {
  return new Promise((resolve, reject) => {
    let total = 0;
    message.on("data", (chunk: Uint8Array) => {
      try {
        if ((total += chunk.length) > bytesMax) throw new Error("too large");
        take(chunk);
      } catch (error) {
        message.destroy(error as Error);
      }
    });
    message.on("end", resolve);
    message.on("error", reject);
    message.on("aborted", () => reject(new Error("aborted")));
  });
}

/** The bytes of a body so far. */
class Parts {
  readonly #declared: number;
  #chunks: Uint8Array[] = [];
  #total = 0;
  /** Joining a large body at its end would hold the thread, and take twice the memory. */
  #whole: Uint8Array | null = null;

  constructor(declared: number) {
    this.#declared = declared;
  }

  add(chunk: Uint8Array): void {
    if (this.#whole === null && this.#total > LARGE_BYTES && this.#declared > this.#total) {
      const start = this.joined();
      (this.#whole = Buffer.allocUnsafeSlow(this.#declared)).set(start);
      this.#chunks = [];
    }
    if (this.#whole === null) this.#chunks.push(chunk);
    else this.#whole.set(chunk, this.#total);
    this.#total += chunk.length;
  }

  joined(): Uint8Array {
    if (this.#whole !== null) return this.#whole.subarray(0, this.#total);
    return this.#chunks.length > 1 ? Buffer.concat(this.#chunks, this.#total) : (this.#chunks[0] ?? NOTHING);
  }
}
