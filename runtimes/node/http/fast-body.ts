// A large body on the fast path. It stays in its socket until the agent has the memory for it, and is then copied once.
import type { Socket } from "node:net";
import type { Reply } from "../../../src/http/reply.ts";
import type { FullCode } from "../../../src/types/error.ts";
import { ProgressTimeout } from "../../../src/rpc/link/progress-timeout.ts";
import { backgroundClock } from "../../timeout-clocks.ts";
import { endedEarly } from "./stream-request.ts";

/** How long a client may go on sending a body after its reply. */
export const DISCARDED_MS_MAX = 10_000;
/** A close with unread input is a reset, so a client whose body is shed gets this long to read its refusal. */
export const SHED_LINGER_MS = 500;
const OVERLOADED: FullCode = "rate-limited/overloaded";

/**
 * True if the reply refuses a request because the agent is overloaded. The rest of its body must then stay unread,
 * because reading it would cost half as much as serving it.
 */
export const isShed = ({ headers }: Reply): boolean => headers.includes(OVERLOADED);

/** True for an error that asks for its connection to be closed. */
export const endsConnection = ({ status, headers }: Reply): boolean => status > 420 && headers.includes("Connection");

/**
 * A paused socket goes on reading until its buffer is full. These dummy bytes fill that buffer, so that the body stays
 * with the kernel. They are skipped afterwards.
 */
let filler = Buffer.alloc(0);

/** A body of known length, of which only the start has arrived. */
export class ArrivingBody {
  readonly length: number;
  readonly #socket: Socket;
  readonly #whole = Promise.withResolvers<Uint8Array | null>();
  #timeout: ProgressTimeout;
  /** What came with the head, until the body is read or dropped. */
  #start: Buffer | null;
  /** Null unless the body is wanted. */
  #into: Buffer | null = null;
  #arrivedBytes: number;
  #fillerBytes: number;
  #discarded: (() => void) | null = null;

  /** @param timeout runs only once the body is wanted */
  constructor(socket: Socket, start: Buffer, length: number, timeout: ProgressTimeout) {
    this.length = length;
    this.#socket = socket;
    this.#timeout = timeout;
    this.#start = start;
    this.#arrivedBytes = start.length;
    if (filler.length < socket.readableHighWaterMark) filler = Buffer.alloc(socket.readableHighWaterMark);
    this.#fillerBytes = filler.length;
    socket.pause().unshift(filler);
  }

  /** As in `HttpRequest`. */
  get bufferedBytes(): number {
    return this.#arrivedBytes;
  }

  /** How many more bytes of the socket belong to this request. */
  get missingBytes(): number {
    return this.#fillerBytes + this.length - this.#arrivedBytes;
  }

  /** @throws OperationalError if the connection ends before the body. */
  async read(): Promise<Uint8Array> {
    if (this.#start !== null) {
      this.#into = Buffer.allocUnsafeSlow(this.length);
      this.#into.set(this.#start);
      this.#start = null;
      this.#resume();
    }
    const body = await this.#whole.promise;
    if (body === null) throw endedEarly();
    return body;
  }

  /** Takes up to `missingBytes`. */
  add(bytes: Buffer): void {
    const chunk = bytes.subarray(this.#fillerBytes);
    this.#fillerBytes -= bytes.length - chunk.length;
    if (this.#into !== null) {
      this.#into.set(chunk, this.#arrivedBytes);
      this.#timeout.moved(chunk.length);
    }
    this.#arrivedBytes += chunk.length;
  }

  /** Lets go of what has arrived. */
  drop(): void {
    this.#start = this.#into = null;
    this.#timeout.pause();
  }

  /** Nothing more will arrive, because the body is whole or the connection has ended. */
  end(): void {
    this.#whole.resolve(this.missingBytes === 0 ? this.#into : null);
    this.drop();
    this.#discarded?.();
  }

  /** Skips the rest after an early reply, which closing the connection could destroy. Calls `then` at the end. */
  discard(then: () => void): void {
    this.drop();
    this.#discarded = then;
    this.#timeout = new ProgressTimeout(backgroundClock, DISCARDED_MS_MAX, () => this.#socket.destroy());
    this.#resume();
  }

  #resume(): void {
    this.#timeout.resume();
    this.#socket.resume();
  }
}
