// The rate of one direction of a link. It is measured from real transfers, and only while more bytes were waiting. A
// short transfer says little, because on a far link it ends before the windows have grown.

/** In this time the windows grow to at least 10 Mbit/s, so it is not measured. */
const START_ROUND_TRIPS = 6;
const START_MS_MIN = 500;
/** Transfers add up to one measurement unless they are farther apart. */
const APART_MS = 30_000;
/** A transfer that then has bytes waiting for this long has filled the link. */
const FULL_MS = 2000;
const FULL_ROUND_TRIPS = 3;
/** A transfer of this size is measured however fast it is. */
const SAMPLE_BYTES = 4 * 1024 * 1024;
/** A shaper may let less than this through at once. */
const PROOF_BYTES = 32 * 1024;
/** After a round trip and this time without data, TCP starts slowly again. */
const RESTART_MS = 200;
/** A thin link delivers steadily. A longer pause is a stalled process or an outage, and says nothing of the rate. */
const STALL_MS = 500;
const STALL_ROUND_TRIPS = 4;

/** Times are monotonic milliseconds. */
export class RateMeter {
  /** The latest measurement, or null. */
  bytesPerMs: number | null = null;
  measuredMs: number = -Infinity;
  /** When bytes were last counted. */
  countedMs: number = -Infinity;
  #bytes = 0;
  #busyMs = 0;
  /** The length of this transfer's start, and what is left of it. */
  #startMs = 0;
  #startingMs = 0;

  /** Forgets the rate if a whole call has crossed the link much faster. A fast link seldom has bytes waiting. */
  refute(bytes: number, tookMs: number): void {
    if (this.bytesPerMs !== null && bytes >= PROOF_BYTES && bytes > 2 * tookMs * this.bytesPerMs)
      this.bytesPerMs = null;
  }

  /** Counts bytes that have taken `tookMs` until now. Returns true if that completes a measurement. */
  add(now: number, bytes: number, tookMs: number, roundTripMs: number): boolean {
    const isStalled = tookMs > STALL_MS + STALL_ROUND_TRIPS * roundTripMs;
    const pauseMs = now - tookMs - this.countedMs;
    const startMs = Math.max(START_MS_MIN, START_ROUND_TRIPS * roundTripMs);
    // If the route has become much longer, what was counted was the start of the transfer.
    const isFarther = startMs > 2 * this.#startMs;
    if (pauseMs > APART_MS || isFarther) this.#bytes = this.#busyMs = 0;
    if (isStalled || isFarther || pauseMs > roundTripMs + RESTART_MS) this.#startingMs = this.#startMs = startMs;
    if (isStalled) return false;
    // Several connections may report the same time.
    const busyMs = Math.min(tookMs, now - this.countedMs);
    this.countedMs = now;
    if (this.#startingMs > 0) {
      this.#startingMs -= busyMs;
      return false;
    }
    this.#busyMs += busyMs;
    this.#bytes += bytes;
    const fullMs = Math.max(FULL_MS, FULL_ROUND_TRIPS * roundTripMs);
    if (this.#busyMs < fullMs && this.#bytes < SAMPLE_BYTES) return false;
    this.bytesPerMs = this.#bytes / Math.max(1, this.#busyMs);
    this.measuredMs = now;
    this.#bytes = this.#busyMs = 0;
    return true;
  }
}
