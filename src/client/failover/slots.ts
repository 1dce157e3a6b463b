// Idempotency keys in the strict form. A key is a slot, as in NFSv4.1 (RFC 8881, 2.10.6): the next write in it releases
// the last result, so the store keeps one for each call in flight, however many calls there are.
import type { Clock } from "../clock.ts";
import { SLOT_IDLE_MS } from "../retries-and-timeouts.ts";

/** What all attempts of one write carry. */
export interface Slot {
  readonly key: string;
  readonly sequence: number;
  /** In epoch milliseconds, by the store's clock as far as that is known. */
  readonly startMs: number;
}

/** The slots of a process. */
export class Slots {
  readonly #clock: Clock;
  readonly #free: Slot[] = [];
  #made = 0;
  #offsetMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  take(): Slot {
    const startMs = Math.floor(this.#clock.wall() + this.#offsetMs);
    const last = this.#free.pop();
    if (last && Math.abs(startMs - last.startMs) < SLOT_IDLE_MS)
      return { key: last.key, sequence: last.sequence + 1, startMs };
    const words = Array.from({ length: 4 }, () => Math.floor(this.#clock.random() * 2 ** 32).toString(36));
    // The count keeps slots apart if a test's `random` is constant.
    return { key: `${words.join("")}-${this.#made++}`, sequence: 1, startMs };
  }

  /** The store refuses a late attempt of this write once the slot has had its next one. */
  release(slot: Slot): void {
    this.#free.push(slot);
  }

  /** Learns a start that the store accepts now. The free slots go, because a clone may be using them too. */
  correct(storeMs: number): void {
    if (storeMs) this.#offsetMs = storeMs - this.#clock.wall();
    this.#free.length = 0;
  }
}
