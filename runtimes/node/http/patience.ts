// The limit for a client that sends or reads a body. It follows progress, so a body's size is never a reason.
import { LOWEST_BYTES_PER_MS } from "../../../src/rpc/link/link.ts";

/**
 * Waiting for the client uses up time, and each byte earns back what it takes at the lowest rate, up to the limit. So
 * it ends a client that is silent for that long, or that falls that far behind the lowest rate.
 */
export class Patience {
  readonly #limitMs: number;
  readonly #expire: () => void;
  #leftMs: number;
  #sinceMs = 0;
  #timer: NodeJS.Timeout | undefined;

  /** @param limitMs 0 for no limit */
  constructor(limitMs: number, expire: () => void) {
    this.#limitMs = this.#leftMs = limitMs;
    this.#expire = expire;
  }

  /** The agent now waits for the client. */
  wait(): void {
    if (this.#limitMs <= 0 || this.#timer !== undefined) return;
    this.#sinceMs = performance.now();
    this.#timer = setTimeout(this.#expire, Math.min(Math.max(0, this.#leftMs), TIMER_MS_MAX)).unref();
  }

  /** The wait is over, and this many bytes have moved. */
  rest(bytes = 0): void {
    if (this.#timer !== undefined) this.#leftMs -= performance.now() - this.#sinceMs;
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#leftMs = Math.min(this.#limitMs, this.#leftMs + bytes / LOWEST_BYTES_PER_MS);
  }
}

/** Timers fire at once if they are set for longer. */
const TIMER_MS_MAX = 2 ** 31 - 1;
