// The timeout for a body on its way to or from a client, a peer, a storage or Consul. It judges progress, not the total
// time, so a large body never fails just because of its size.
import { LOWEST_BYTES_PER_MS } from "./link.ts";

/** The part of `Timers` that a timeout needs. */
export interface TimeoutClock {
  readonly now: number;
  after(delayMs: number, fire: () => void): unknown;
  cancel(timer: unknown): void;
}

/** Time is counted in this many ticks, so a stall of this process costs the other side one tick at most. */
const TICKS = 50;
const TICK_MS_MIN = 100;
const TICK_MS_MAX = 60_000;

/**
 * Waiting uses up time, and each byte earns back what it takes at the lowest rate, up to the limit. So it expires when
 * the other side is silent for that long, or falls that far behind the lowest rate. It starts paused.
 */
export class ProgressTimeout {
  /** Further time, for bytes that may still be moving unseen. It can be taken back. */
  graceMs = 0;
  readonly #clock: TimeoutClock;
  readonly #limitMs: number;
  readonly #expire: () => void;
  #leftMs: number;
  #waitedMs = 0;
  #countedUntilMs = 0;
  #tickAtMs = 0;
  #timer: unknown = null;

  /** @param limitMs 0 for no limit */
  constructor(clock: TimeoutClock, limitMs: number, expire: () => void) {
    this.#clock = clock;
    this.#limitMs = this.#leftMs = limitMs;
    this.#expire = expire;
  }

  /** How long it has run in all, without the stalls of this process. */
  get waitedMs(): number {
    this.#count();
    return this.#waitedMs;
  }

  /** From now on, we wait for the other side. */
  resume(): void {
    if (this.#limitMs <= 0 || this.#timer !== null) return;
    const tickMs = Math.min(Math.max(this.#limitMs / TICKS, TICK_MS_MIN), TICK_MS_MAX);
    const delayMs = Math.min(tickMs, Math.max(0, this.#leftMs + this.graceMs));
    this.#countedUntilMs = this.#clock.now;
    this.#tickAtMs = this.#countedUntilMs + delayMs;
    this.#timer = this.#clock.after(delayMs, () => this.#tick());
  }

  /** We no longer wait for the other side, for now or for good. */
  pause(): void {
    if (this.#timer === null) return;
    this.#count();
    this.#clock.cancel(this.#timer);
    this.#timer = null;
  }

  /** Earns time back for these bytes, but only up to the limit. So a fast start saves no time for later. */
  moved(bytes: number): void {
    this.#count();
    if (this.#leftMs < this.#limitMs)
      this.#leftMs = Math.min(this.#limitMs, this.#leftMs + bytes / LOWEST_BYTES_PER_MS);
  }

  /** Forgets the wait so far, as when it was the other side's work. */
  reset(leftMs: number = this.#limitMs): void {
    this.#count();
    this.#leftMs = leftMs;
  }

  #count(untilMs: number = Math.min(this.#clock.now, this.#tickAtMs)): void {
    if (this.#timer === null) return;
    this.#leftMs -= untilMs - this.#countedUntilMs;
    this.#waitedMs += untilMs - this.#countedUntilMs;
    this.#countedUntilMs = untilMs;
  }

  #tick(): void {
    this.#count(this.#tickAtMs);
    this.#timer = null;
    if (this.#leftMs + this.graceMs < 1) this.#expire();
    else this.resume();
  }
}
