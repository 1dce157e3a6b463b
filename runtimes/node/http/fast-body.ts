// A large body on the fast path. It stays in its socket until the agent has the memory for it, and is then copied once.
import type { Socket } from "node:net";
import { deferred } from "../../../src/util/deferred.ts";
import { Patience } from "./patience.ts";
import { endedEarly } from "./stream-request.ts";

/** How long a client may go on sending a body after its reply. */
export const DISCARDED_MS_MAX = 10_000;
/** The usual size of one read from a socket. */
const READ_BYTES = 64 * 1024;

/** A body of known length, of which only the start has arrived. */
export class ArrivingBody {
  readonly length: number;
  /** As in `HttpRequest`. */
  readonly bufferedBytes: number;
  readonly #socket: Socket;
  readonly #whole = deferred<Uint8Array | null>();
  #patience: Patience;
  /** Null unless the body is wanted. */
  #into: Buffer | null = null;
  /** The offset in the body of the socket's next byte. It is negative at first. */
  #at: number;
  #isOver = false;
  #discarded: (() => void) | null = null;

  /**
   * @param chunk the last read from the socket, in which the body begins at `bodyAt`
   * @param patience runs only once the body is wanted
   */
  constructor(socket: Socket, chunk: Buffer, bodyAt: number, length: number, patience: Patience) {
    this.length = length;
    this.#socket = socket;
    this.#patience = patience;
    this.#at = -bodyAt;
    // A paused socket goes on reading until its buffer is full. The whole chunk usually fills that.
    socket.pause().unshift(chunk);
    const fullBytes = socket.readableHighWaterMark;
    this.bufferedBytes = chunk.length < fullBytes ? chunk.length + Math.max(fullBytes, READ_BYTES) : chunk.length;
  }

  /** How many more bytes of the socket belong to this request. */
  get missingBytes(): number {
    return this.length - this.#at;
  }

  /** @throws OperationalError if the connection ends before the body. */
  async read(): Promise<Uint8Array> {
    if (this.#into === null && !this.#isOver) {
      this.#into = Buffer.allocUnsafeSlow(this.length);
      this.#resume();
    }
    const body = await this.#whole.promise;
    if (body === null) throw endedEarly();
    return body;
  }

  /** Takes up to `missingBytes`. */
  add(chunk: Buffer): void {
    if (this.#into !== null) {
      this.#into.set(chunk.subarray(Math.max(0, -this.#at)), Math.max(0, this.#at));
      this.#patience.rest(chunk.length);
      this.#patience.wait();
    }
    this.#at += chunk.length;
  }

  /** Nothing more will arrive, because the body is whole or the connection has ended. */
  end(): void {
    this.#isOver = true;
    this.#patience.rest();
    this.#whole.resolve(this.missingBytes === 0 ? this.#into : null);
    this.#discarded?.();
  }

  /** Skips the rest after an early reply, which closing the connection could destroy. Calls `then` at the end. */
  discard(then: () => void): void {
    this.#into = null;
    this.#discarded = then;
    this.#patience.rest();
    this.#patience = new Patience(DISCARDED_MS_MAX, () => this.#socket.destroy());
    this.#resume();
  }

  #resume(): void {
    this.#patience.wait();
    this.#socket.resume();
  }
}
