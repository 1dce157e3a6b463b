// Spaces out the pieces of large messages on a thin link that is full. Its queue may hold only a few packets. After a
// loss, the receiver's acknowledgements (the echoes of `send-window.ts`) come all at once, and a window that was
// refilled at once would cause the next loss.

/** Pieces leave this much faster than the best recent rate, so that a faster link is found. */
const GAIN = 1.25;
const GROWTH = 1.5;
/** A best rate that is not reached again in this time falls by this factor. */
const BEST_MS = 10_000;
const DECAY = 3 / 4;
/** Pacing ends after this many round trips without a queue. */
const ROUND_TRIPS = 4;
/** Above 4 Mbit/s, queues hold many packets, and timers are too coarse. */
const BYTES_PER_MS_MAX = 500;

/** Times are monotonic milliseconds. */
export class Pacer {
  /** When the next piece may leave. */
  dueMs: number = -Infinity;
  #bytesPerMs = 0;
  #bestMs = -Infinity;
  /** The best rate when it last grew by `GROWTH`, and the time of that. */
  #levelBytesPerMs = 0;
  #grewMs = -Infinity;
  #untilMs = -Infinity;

  /** @param fullTripMs the round trip of the full link if these bytes have queued there, and otherwise 0 */
  delivered(now: number, bytesPerMs: number, fullTripMs: number): void {
    if (bytesPerMs >= this.#bytesPerMs || now - this.#bestMs > BEST_MS) {
      // One low sample may only mean that there was little to send.
      this.#bytesPerMs = Math.max(bytesPerMs, this.#bytesPerMs * DECAY);
      this.#bestMs = now;
    }
    if (this.#bytesPerMs > GROWTH * this.#levelBytesPerMs) this.#grewMs = now;
    if (this.#grewMs === now || this.#bytesPerMs < this.#levelBytesPerMs) this.#levelBytesPerMs = this.#bytesPerMs;
    // While the rate still grows, the queue is that of other traffic.
    if (fullTripMs > 0 && now - this.#grewMs > fullTripMs) this.#untilMs = now + ROUND_TRIPS * fullTripMs;
  }

  /** True if the link has just been full, and has lately carried less than this. */
  isFullBelow(now: number, bytesPerMs: number): boolean {
    return now < this.#untilMs && this.#bytesPerMs < bytesPerMs;
  }

  sent(now: number, bytes: number): void {
    const isPaced = this.isFullBelow(now, BYTES_PER_MS_MAX);
    this.dueMs = isPaced ? Math.max(this.dueMs, now) + bytes / (GAIN * this.#bytesPerMs) : -Infinity;
  }
}
