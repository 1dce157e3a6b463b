// Local health (Lifeguard §IV-A): how much a member should distrust its own observations. 0 is healthy. Each point adds
// one interval to its probes, so it is slower to suspect others.

/** A score in [0, max - 1]. */
export class Awareness {
  readonly #max: number;
  #score = 0;

  /** @param max at least 1; with 1 the score is always 0. */
  constructor(max: number) {
    this.#max = max;
  }

  get score(): number {
    return this.#score;
  }

  /** Adjusts the score. A negative delta means healthier. */
  apply(delta: number): void {
    this.#score = Math.min(this.#max - 1, Math.max(0, this.#score + delta));
  }

  scaleMs(ms: number): number {
    return ms * (this.#score + 1);
  }
}
