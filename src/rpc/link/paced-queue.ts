// The large messages that wait for one connection. They leave in pieces, as the send window allows (`send-window.ts`).
// Small messages do not queue here, so they wait behind one window at most. A piece may be followed by a numbered mark.
// The receiver echoes it, which frees that part of the window.
import { type OnBytesCarried, SendWindow } from "./send-window.ts";

/** A message up to this size is never cut, and waits only if its order matters. */
export const SMALL_BYTES_MAX: number = 8 * 1024;

/** The bytes of a message from `from` to `to`. */
export interface Piece<T> {
  readonly message: T;
  readonly from: number;
  readonly to: number;
  /** The number of the mark that must follow it, or null. */
  readonly mark: number | null;
  /** It measures the link, so it should not share a write with the next piece. */
  readonly isProbe: boolean;
}

interface Waiting<T> {
  readonly message: T;
  readonly bytes: number;
  /** Lower ranks leave first. */
  readonly rank: number;
  at: number;
}

/** One direction of one connection. Times are monotonic milliseconds. */
export class PacedQueue<T> {
  readonly #window = new SendWindow();
  readonly #isOrdered: boolean;
  #waiting: Waiting<T>[] = [];
  #sentBytes = 0;

  /** @param isOrdered messages must arrive in the order of `add`. Otherwise a short one gets past a long one. */
  constructor(isOrdered: boolean) {
    this.#isOrdered = isOrdered;
  }

  get isEmpty(): boolean {
    return this.#waiting.length === 0;
  }

  /** @param follows picks the messages that it must not overtake */
  add(message: T, bytes: number, follows?: (earlier: T) => boolean): void {
    // As in fair queuing, the rank is where the message would end if it were alone. So a long one does not starve.
    const ownRank = this.#isOrdered ? 0 : this.#sentBytes + bytes;
    const rank = Math.max(ownRank, (follows && this.#waiting.findLast((other) => follows(other.message))?.rank) ?? 0);
    const before = this.#waiting.findLastIndex((other) => other.rank <= rank);
    this.#waiting.splice(before + 1, 0, { message, bytes, rank, at: 0 });
  }

  has(matches: (message: T) => boolean): boolean {
    return this.#waiting.some(({ message }) => matches(message));
  }

  /** Drops what is left of the messages that match. */
  remove(matches: (message: T) => boolean): void {
    this.#waiting = this.#waiting.filter(({ message }) => !matches(message));
  }

  /** After `next` has returned null: how soon to try again without an echo. Null if only an echo helps. */
  waitMs(now: number): number | null {
    const { dueMs } = this.#window.pacer;
    return this.isEmpty || dueMs <= now ? null : dueMs - now;
  }

  /** Takes the next piece. Null if there is none, or if it must wait. */
  next(now: number): Piece<T> | null {
    const first = this.#waiting[0];
    const window = this.#window;
    const room = first === undefined ? 0 : window.room(now);
    if (first === undefined || room === 0) return null;
    const { message, bytes, at: from } = first;
    const to = bytes <= SMALL_BYTES_MAX ? bytes : Math.min(bytes, from + room);
    first.at = to;
    if (to === bytes) this.#waiting.shift();
    this.#sentBytes += to - from;
    const { isProbing } = window;
    const isMarked = window.sent(now, to - from, !this.isEmpty);
    return { message, from, to, mark: isMarked ? window.lastMark : null, isProbe: isProbing && isMarked };
  }

  /** Records that the receiver has read up to this mark. */
  echoed(now: number, mark: number, carried?: OnBytesCarried): void {
    this.#window.echoed(now, mark, carried);
  }
}
