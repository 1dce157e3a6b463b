// A token bucket: limits events per second while allowing short bursts.

export class TokenBucket {
  readonly #ratePerMs: number;
  readonly #burst: number;
  #tokens: number;
  #atMs: number;

  /** The bucket starts full with `burst` tokens and refills at `ratePerSecond`. `nowMs` is monotonic time. */
  constructor(ratePerSecond: number, burst: number, nowMs: number) {
    this.#ratePerMs = ratePerSecond / 1000;
    this.#burst = burst;
    this.#tokens = burst;
    this.#atMs = nowMs;
  }

  /** Takes one token if there is one. */
  take(nowMs: number): boolean {
    const gained = Math.max(0, nowMs - this.#atMs) * this.#ratePerMs;
    this.#atMs = nowMs;
    this.#tokens = Math.min(this.#burst, this.#tokens + gained);
    if (this.#tokens < 1) return false;
    this.#tokens -= 1;
    return true;
  }

  /** Returns a token that was taken for nothing. */
  giveBack(): void {
    this.#tokens += 1;
  }

  /** Takes the next token, even a future one. Returns the milliseconds until it is due. */
  reserve(nowMs: number): number {
    if (this.take(nowMs)) return 0;
    this.#tokens -= 1;
    return -this.#tokens / this.#ratePerMs;
  }
}
