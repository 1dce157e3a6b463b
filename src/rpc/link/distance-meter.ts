// Measures the round trip of a link without the delay of its queue, for operators. A queue can only make a sample
// longer. So the figure falls at once, but rises only after a series of longer samples.

const SAMPLES_MIN = 4;
const DOUBT_MS = 50;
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

  /** True while the latest samples say that the figure is far too low, but are too few to replace it. */
  get isInDoubt(): boolean {
    return this.#samples > 0 && this.#leastMs > QUEUE_FACTOR * (this.roundTripMs ?? Infinity) + DOUBT_MS;
  }

  /** Returns true if a series of samples has replaced the figure. */
  add(now: number, sampleMs: number, isTransferring: boolean): boolean {
    const known = this.roundTripMs;
    // A series that has begun with a short sample could not show a longer route.
    if (
      known !== null &&
      this.#leastMs <= QUEUE_FACTOR * known + DOUBT_MS &&
      sampleMs > QUEUE_FACTOR * known + DOUBT_MS
    )
      this.#samples = 0;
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
