// One end of a stream between two agents. Frames sent in one turn of the event loop share one write. Small frames go at
// once. Large calls and answers go in pieces, as fast as the other end confirms them.
import { PacedQueue, SMALL_BYTES_MAX } from "../src/rpc/link/paced-queue.ts";
import type { OnBytesCarried } from "../src/rpc/link/send-window.ts";
import { overlaps } from "../src/rpc/link/write-order.ts";
import { type Cancel, realClock, type StreamClock } from "./peer-clock.ts";
import { ANSWER, BEAT, CALL, CANCEL, ECHO, type Frame, frameHead, MARK, PART, PeerFrameReader } from "./peer-frames.ts";

/** A link's output. Its creator must also call the link's `chunk`, `drained` and `close`. */
export interface LinkSink {
  /** Writes `parts`, `bytes` in total, as one unit. Returns false if the link must wait for `drained`. */
  write(parts: readonly Uint8Array[], bytes: number): boolean;
  /** Ends the connection, both ways. */
  close(): void;
}

/** The owner of a link. */
export interface LinkEvents {
  /** Called with each frame but marks and echoes. An error that it throws ends the link. */
  take(frame: Frame): void;
  /** Called once, with the reason. */
  ended(why: string): void;
  /** Called after bytes have arrived. @param isPartial they end within a frame */
  heard?(isPartial: boolean): void;
  /** Called when a call that was queued has left. */
  sent?(id: number): void;
  /** Called when the other end has confirmed bytes that had to wait. */
  readonly carried?: OnBytesCarried;
}

/** The stream is closed if its unsent small frames exceed this many bytes. */
const WAITING_BYTES_MAX = 64 * 1024 * 1024;
/** A write ends once it has this many bytes, so that small frames get their turn. */
const WRITE_BYTES = 1024 * 1024;
const HEAD_BYTES = 9;
const NOTHING = new Uint8Array(0);

/** A call, or an answer if its path is empty. */
interface Message {
  readonly id: number;
  readonly path: Uint8Array;
  readonly body: Uint8Array;
  readonly subject?: string | undefined;
}

/** Picks the queued calls that a write must not overtake, because their subjects (what they change) overlap its own. */
const overlapping =
  (own: string) =>
  ({ subject }: Message): boolean =>
    subject !== undefined && overlaps(own, subject);

/** One end of a stream. */
export class PeerLink {
  readonly #isOrdered: boolean;
  readonly #clock: StreamClock;
  readonly #sink: LinkSink;
  readonly #reader: PeerFrameReader;
  readonly #events: LinkEvents;
  readonly #queue: PacedQueue<Message>;
  #parts: Uint8Array[] = [];
  #bytes = 0;
  /**
   * The newest mark and echo that have arrived since the last write, or 0. A mark asks the other end to confirm what it
   * has read, and an echo confirms it.
   */
  #mark = 0;
  #echo = 0;
  #isBlocked = false;
  #isArmed = false;
  #cancelPacing: Cancel | undefined;
  isClosed = false;
  /** When bytes last arrived, plus this agent's own stalls since then. */
  #quietSinceMs: number;
  /** When the timer of `watch` should fire next. Any time after that is a stall. */
  #dueMs = Infinity;
  #stopWatching: Cancel | undefined;
  /** Counts writes, so that a caller can tell whether its frame has been sent. */
  writes = 0;

  /** @param isOrdered all calls arrive in their order. Otherwise small ones overtake large ones. */
  constructor(sink: LinkSink, events: LinkEvents, isOrdered: boolean, clock: StreamClock = realClock) {
    this.#clock = clock;
    this.#quietSinceMs = clock.now();
    this.#isOrdered = isOrdered;
    this.#sink = sink;
    this.#events = events;
    this.#queue = new PacedQueue(isOrdered);
    this.#reader = new PeerFrameReader((frame) => this.#take(frame));
  }

  /** For how long nothing has arrived. A stall of this agent does not count: it neither read nor sent heartbeats. */
  get quietMs(): number {
    return Math.max(0, Math.min(this.#clock.now(), this.#dueMs) - this.#quietSinceMs);
  }

  /** Closes the link once `quietMs` exceeds the limit. Until then, it calls `alive` after each check. */
  watch(intervalMs: number, limitMs: () => number, alive?: () => void): void {
    const clock = this.#clock;
    this.#dueMs = clock.now() + intervalMs;
    this.#stopWatching = clock.every(intervalMs, () => {
      const { quietMs } = this;
      this.#quietSinceMs = clock.now() - quietMs;
      this.#dueMs = clock.now() + intervalMs;
      if (quietMs > limitMs()) this.close("the peer was silent for too long");
      else alive?.();
    });
  }

  beat(): void {
    this.say(BEAT, 0);
  }

  /**
   * Returns true if the call was queued. Otherwise it leaves with the next write.
   * @param path the length-prefixed path
   * @param subject what a write changes, as in `CallTracker.subject`. It does not overtake a queued call whose subject
   * overlaps.
   */
  call(id: number, path: Uint8Array, body: Uint8Array, subject?: string): boolean {
    const follows = subject === undefined || this.#queue.isEmpty ? undefined : overlapping(subject);
    const isBehind = follows !== undefined && this.#queue.has(follows);
    const isQueued = this.#isOrdered || isBehind || body.length > SMALL_BYTES_MAX;
    if (isQueued) this.#queue.add({ id, path, body, subject }, body.length, follows);
    else this.#frame(CALL, id, path, body);
    this.#arm();
    return isQueued;
  }

  answer(id: number, body: Uint8Array): void {
    if (body.length <= SMALL_BYTES_MAX) this.#frame(ANSWER, id, NOTHING, body);
    else this.#queue.add({ id, path: NOTHING, body }, body.length);
    this.#arm();
  }

  /** Sends a frame without a payload. */
  say(kind: number, id: number): void {
    this.#frame(kind, id, NOTHING, NOTHING);
    this.#arm();
  }

  /** Makes both ends drop what they hold of a call and its answer. */
  cancel(id: number): void {
    this.#drop(id);
    this.say(CANCEL, id);
  }

  /** Handles received bytes. */
  chunk(bytes: Uint8Array): void {
    if (this.isClosed) return;
    this.#quietSinceMs = this.#clock.now();
    try {
      this.#reader.push(bytes);
    } catch (error) {
      return this.close(`invalid frame: ${(error as Error).message}`);
    }
    this.#events.heard?.(this.#reader.isPartial);
  }

  /** Called when the sink accepts bytes again. */
  drained(): void {
    this.#isBlocked = false;
    this.#arm();
  }

  close(why: string): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.#parts = [];
    this.#queue.remove(() => true);
    this.#cancelPacing?.();
    this.#stopWatching?.();
    this.#sink.close();
    this.#events.ended(why);
  }

  #take(frame: Frame): void {
    const { kind, id } = frame;
    if (this.isClosed) return;
    if (kind === CANCEL) this.#drop(id);
    if (kind === MARK) this.#mark = id;
    else if (kind === ECHO) this.#echo = id;
    else return this.#events.take(frame);
    this.#arm();
  }

  #drop(id: number): void {
    this.#queue.remove((message) => message.id === id);
  }

  #frame(kind: number, id: number, path: Uint8Array, body: Uint8Array): void {
    this.#parts.push(frameHead(kind, id, path.length + body.length));
    if (path.length > 0) this.#parts.push(path);
    if (body.length > 0) this.#parts.push(body);
    this.#bytes += HEAD_BYTES + path.length + body.length;
  }

  #piece({ id, path, body }: Message, from: number, to: number): void {
    const piece = to - from === body.length ? body : body.subarray(from, to);
    if (to < body.length) this.#frame(PART, id, NOTHING, piece);
    else this.#frame(path.length === 0 ? ANSWER : CALL, id, path, piece);
  }

  /** Schedules a write for the end of this turn, unless one is scheduled or the sink is full. */
  #arm(): void {
    if (this.#bytes > WAITING_BYTES_MAX) this.close("the peer is not reading from the stream");
    if (this.#isArmed || this.#isBlocked || this.isClosed) return;
    this.#isArmed = true;
    this.#clock.soon(this.#flush);
  }

  readonly #flush = (): void => {
    this.#isArmed = false;
    if (this.isClosed) return;
    if (this.#mark !== 0) this.#frame(ECHO, this.#mark, NOTHING, NOTHING);
    if (this.#echo !== 0) this.#queue.echoed(this.#clock.now(), this.#echo, this.#events.carried);
    this.#mark = 0;
    this.#echo = 0;
    const hasMore = !this.#queue.isEmpty && this.#addPaced();
    if (this.#parts.length === 0) return;
    const parts = this.#parts;
    const bytes = this.#bytes;
    this.#parts = [];
    this.#bytes = 0;
    this.writes += 1;
    this.#isBlocked = !this.#sink.write(parts, bytes);
    if (hasMore) this.#arm();
  };

  /** Adds the pieces that the window allows. Returns true if more may follow without an echo. */
  #addPaced(): boolean {
    const now = this.#clock.now();
    for (let piece = this.#queue.next(now); piece !== null; piece = this.#queue.next(now)) {
      const { message, from, to, mark } = piece;
      this.#piece(message, from, to);
      if (mark !== null) this.#frame(MARK, mark, NOTHING, NOTHING);
      if (to === message.body.length) this.#events.sent?.(message.id);
      if (piece.isProbe || this.#bytes >= WRITE_BYTES) return true;
    }
    const waitMs = this.#queue.waitMs(now);
    this.#cancelPacing?.();
    if (waitMs !== null) this.#cancelPacing = this.#clock.after(waitMs, () => this.#arm());
    return false;
  }
}
