// Tells from the echoes of a thin link that TCP has had to send a packet again, which no runtime reports. The pieces
// behind a lost one wait for it, so they are echoed together, and a round trip late. Heavy jitter and a busy process
// look the same, but all the time, so it counts only on a link that is steady otherwise.

/** An echo of one piece adds a point, and an echo of several takes two. A link is steady from this score on. */
const STEADY_SCORE = 4;
const SCORE_MAX = 8;
/** The sender notices a loss only from the next packet, which takes about this long. */
const NOTICE_MS = 25;

/** One direction of one connection. */
export class LossDetector {
  #score = 0;
  /** The round trip of the last piece that was echoed alone. */
  #usualMs = Infinity;

  /**
   * Records an echo, and returns true if it shows a loss.
   * @param oldestMs the round trip of the first of its pieces
   * @param baseMs the round trip without a queue
   * @param aimMs the round trip that the window aims at
   */
  echoed(pieces: number, oldestMs: number, baseMs: number, aimMs: number): boolean {
    if (pieces === 1) {
      this.#score = Math.min(SCORE_MAX, this.#score + 1);
      this.#usualMs = oldestMs;
      return false;
    }
    const isSteady = this.#score >= STEADY_SCORE;
    this.#score = Math.max(0, this.#score - 2);
    return isSteady && oldestMs > Math.min(this.#usualMs, aimMs) + baseMs + NOTICE_MS;
  }
}
