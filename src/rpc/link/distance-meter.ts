// The round trip of a link without its queue, for operators. It falls at once, and rises only if it stays up.

const SAMPLES_MIN = 4;
const STEADY_MS = 8000;
/** An agent's own transfer keeps a queue that makes the round trip up to this many times as long. */
const QUEUE_FACTOR = 3;

/** Times are monotonic milliseconds. */
export class DistanceMeter {
  /** Null until there are a few samples, since the first may include handshakes. */
  roundTripMs: number | null = null;
  /** The shortest of the samples that would replace it, their number, and the time of the first. */
  #leastMs = Infinity;
  #samples = 0;
  #sinceMs = 0;

  /** The figure, unless the latest samples already show that it is far too low. */
  get currentMs(): number | null {
    const known = this.roundTripMs;
    const isOutdated = known !== null && this.#samples >= SAMPLES_MIN && this.#leastMs > QUEUE_FACTOR * known;
    return isOutdated ? this.#leastMs : known;
  }

  /** Returns true if a series of samples has replaced the figure. */
  add(now: number, sampleMs: number, isTransferring: boolean): boolean {
    const known = this.roundTripMs;
    if (known !== null && sampleMs <= (isTransferring ? QUEUE_FACTOR * known : known)) {
      this.roundTripMs = Math.min(known, sampleMs);
      this.#samples = 0;
      return false;
    }
    if (this.#samples++ === 0) [this.#sinceMs, this.#leastMs] = [now, Infinity];
    this.#leastMs = Math.min(this.#leastMs, sampleMs);
    if (this.#samples < SAMPLES_MIN || (known !== null && now - this.#sinceMs < STEADY_MS)) return false;
    this.roundTripMs = this.#leastMs;
    this.#samples = 0;
    return true;
  }
}
