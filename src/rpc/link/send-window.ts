// How many bytes of large messages may be in flight on one connection. TCP alone fills the queue of a thin link, and
// heartbeats then wait in it. This window is steered by delay instead, like FAST TCP and LEDBAT (RFC 6817): it grows
// until a round trip takes twice as long as on the idle link, plus `QUEUE_MS`, and shrinks above that.
//
// The sender puts a numbered mark behind its bytes, and the receiver echoes the newest mark that it has read.
import { Pacer } from "./pacer.ts";

const QUEUE_MS = 40;
/** The queue of the thinnest links holds only a few packets. */
const BYTES_MIN = 2 * 1024;
const BYTES_FIRST = 4 * 1024;
/** Up to this size, a new window that causes next to no delay grows as fast as it may, to catch up with TCP's. */
const BYTES_SMALL = 16 * 1024;
/**
 * A message that leaves whole shows the distance, but not the rate, so a window stays this small until bytes have had
 * to wait for it. A leader's first bursts to two followers then fit a queue of a second at 256 kbit/s.
 */
const BYTES_UNTRIED = 8 * 1024;
const BYTES_MAX = 16 * 1024 * 1024;
/**
 * A window has at least this many pieces, so that the echoes come while it is still in flight. A piece leaves in one
 * burst, which a short queue must hold, so it also takes no longer than `PIECE_MS` on the link.
 */
const PIECES = 4;
const PIECE_MS = 25;
/** With its frames and a TLS record, it fills one packet. */
const PIECE_BYTES_MIN = 1380;
const PIECE_BYTES_MAX = 256 * 1024;
/** The limits on the window's change in one round trip, as a share of its size. */
const SHRINK_MAX = 1 / 4;
const GROWTH_MAX = 3;
/** After this pause, a large window keeps only what the rate below needs. So it starts small where that is cheap. */
const IDLE_MS = 1000;
const RESTART_BYTES_PER_MS = 32 * 1024;
/**
 * The idle round trip is measured again in each such period, since routes change. All connections of an agent pause for
 * that at the same moment, or each would take the queue of the others for distance.
 */
const PERIOD_MS = 30_000;
/**
 * Below 512 kbit/s, a queue may be too short for the usual aim, and then drops the packets of small calls too. So for a
 * period after a loss, the window aims at only this multiple of the idle round trip.
 */
const SHALLOW_AIM = 5 / 4;
const THINNEST_BYTES_PER_MS = 64;
const FAR_MS = 500;
const LOSS_MARKS = 3;

interface Mark {
  readonly sentMs: number;
  /** The bytes between the previous mark and this one. */
  readonly bytes: number;
  /** All that was in flight with it. */
  readonly flightBytes: number;
  /** Its bytes were waiting when the previous mark left, so the time between their echoes shows the link's rate. */
  readonly isGapless: boolean;
}

/** Hears of bytes that have crossed the link in this time. */
export type OnBytesCarried = (bytes: number, tookMs: number) => void;

/** One direction of one connection. Times are monotonic milliseconds. */
export class SendWindow {
  #bytes = BYTES_FIRST;
  /** The marks that await their echo, oldest first. */
  readonly #marks: Mark[] = [];
  #markedBytes = 0;
  #unmarkedBytes = 0;
  #echoed = 0;
  #echoedMs = -Infinity;
  /** The round trip without a queue, and the period in which it was measured. */
  #baseMs = Infinity;
  #period = -1;
  /** The round trip that the window aims at. */
  #aimMs = QUEUE_MS;
  #lostMs = -Infinity;
  /** The next piece measures `baseMs`, so it should be small and travel alone. */
  isProbing = false;
  /** Nothing follows that piece until its echo, so that the queue stays empty for the other connections too. */
  #isPaused = false;
  #isStarting = true;
  /** The sender has had nothing to send at some time since the last mark. */
  #hasRunDry = true;
  readonly pacer: Pacer = new Pacer();

  /** The number of the newest mark. */
  get lastMark(): number {
    return this.#echoed + this.#marks.length;
  }

  /** The size of the piece that may be sent now, or 0 if it must wait for an echo or for the pacer. */
  room(now: number): number {
    const period = Math.floor(now / PERIOD_MS);
    const isDue = period !== this.#period;
    if (this.#marks.length > 0) {
      const isFull = this.#markedBytes + this.#unmarkedBytes >= this.#bytes;
      return isFull || this.#isPaused || isDue || now < this.pacer.dueMs ? 0 : this.#pieceBytes;
    }
    const isIdle = now - this.#echoedMs > IDLE_MS;
    if (!this.isProbing && (isIdle || isDue)) {
      // Half of a window that was in use is its queue, which must not come back in one burst.
      const keptBytes = isIdle ? Math.max(BYTES_SMALL, this.#baseMs * RESTART_BYTES_PER_MS) : this.#bytes / 2;
      this.#bytes = Math.max(BYTES_MIN, Math.min(this.#bytes, keptBytes));
      this.isProbing = true;
      this.#isPaused = !isIdle;
      this.#baseMs = Infinity;
    }
    this.#period = period;
    return this.isProbing ? PIECE_BYTES_MIN : this.#pieceBytes;
  }

  /** Records a piece. Returns true if a mark must follow it, whose number is then `lastMark`. */
  sent(now: number, bytes: number, hasMore: boolean = true): boolean {
    const isGapless = !this.#hasRunDry;
    this.#hasRunDry ||= !hasMore;
    this.pacer.sent(now, bytes);
    this.#unmarkedBytes += bytes;
    if (this.#unmarkedBytes < (this.isProbing ? PIECE_BYTES_MIN : this.#pieceBytes)) return false;
    this.#markedBytes += this.#unmarkedBytes;
    this.#marks.push({ sentMs: now, bytes: this.#unmarkedBytes, flightBytes: this.#markedBytes, isGapless });
    this.#hasRunDry = !hasMore;
    this.#unmarkedBytes = 0;
    this.isProbing = false;
    return true;
  }

  /** Records that the receiver has read up to this mark. One that is old, or was never sent, is ignored. */
  echoed(now: number, mark: number, carried?: OnBytesCarried): void {
    if (mark <= this.#echoed || mark > this.lastMark) return;
    const marks = this.#marks.splice(0, mark - this.#echoed);
    const bytes = marks.reduce((sum, each) => sum + each.bytes, 0);
    const { sentMs, flightBytes } = marks.at(-1)!;
    const roundTripMs = Math.max(now - sentMs, Number.EPSILON);
    const isGapless = marks.every((each) => each.isGapless);
    if (isGapless) carried?.(bytes, now - this.#echoedMs);
    this.#echoed = mark;
    this.#echoedMs = now;
    this.#isPaused = false;
    this.#markedBytes -= bytes;
    this.#baseMs = Math.min(this.#baseMs, roundTripMs);
    // On the thinnest links, pieces arrive together only if they have waited for a lost one.
    const hasLost = marks.length >= LOSS_MARKS && flightBytes < BYTES_SMALL && this.#isThinnest(now);
    if (hasLost) this.#lostMs = now;
    const isShallow = now - this.#lostMs < PERIOD_MS;
    this.#aimMs = isShallow ? Math.max(QUEUE_MS, this.#baseMs * SHALLOW_AIM) : 2 * this.#baseMs + QUEUE_MS;
    // A thin link delivers piece by piece. If a whole window arrives at once, a busy process has caused the delay.
    const isWhole = this.#marks.length === 0 && marks.length >= PIECES && !hasLost;
    const hasQueued = isGapless && !isWhole && roundTripMs > this.#baseMs * (9 / 8) + QUEUE_MS / 2;
    this.pacer.delivered(now, flightBytes / roundTripMs, hasQueued ? this.#aimMs : 0);
    this.#isStarting &&= this.#bytes < BYTES_SMALL && roundTripMs < this.#baseMs * (9 / 8);
    const least = this.#isStarting ? GROWTH_MAX : isWhole ? 1 : -SHRINK_MAX;
    const gain = Math.max(least, Math.min(GROWTH_MAX, this.#aimMs / roundTripMs - 1));
    // The round trip speaks only for what was in flight then, so a window that is not used does not grow.
    const provenBytes = Math.max(this.#bytes, flightBytes * (1 + gain));
    const bytesMax = isGapless || this.#bytes > BYTES_UNTRIED ? BYTES_MAX : BYTES_UNTRIED;
    this.#bytes = Math.max(BYTES_MIN, Math.min(bytesMax, provenBytes, this.#bytes + bytes * gain));
  }

  /** A shorter round trip shows a fast link to a busy process. On a far link, a low aim would slow the growth. */
  #isThinnest(now: number): boolean {
    return this.#baseMs > QUEUE_MS / 2 && this.#baseMs < FAR_MS && this.pacer.isFullBelow(now, THINNEST_BYTES_PER_MS);
  }

  get #pieceBytes(): number {
    const pieces = Math.max(PIECES, this.#aimMs / PIECE_MS);
    return Math.max(PIECE_BYTES_MIN, Math.min(PIECE_BYTES_MAX, Math.floor(this.#bytes / pieces)));
  }
}
