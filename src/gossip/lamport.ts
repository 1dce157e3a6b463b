// Lamport time (Lamport 1978): orders intents and events without clocks.

/** No correct member sends a larger time. The limit leaves room to keep counting. */
export const LAMPORT_TIME_MAX: number = 2 ** 48;
/**
 * The most that one message may advance a running clock. It is more events than any pool could produce while a member
 * is away.
 */
const LEAP_MAX = 2 ** 32;

/** A clock that stays ahead of every time it has seen. */
export class LamportClock {
  #time = 0;

  /** A lower bound for the next time issued. */
  get time(): number {
    return this.#time;
  }

  /** Returns the time for a local event and advances the clock. */
  next(): number {
    const time = this.#time;
    this.witness(time);
    return time;
  }

  /**
   * Advances the clock past `time`. Returns false if `time` is implausibly far ahead: one bad message could otherwise
   * push all clocks to the maximum, where no event counts as new. The clock still advances by `LEAP_MAX` in that case,
   * because other members may have been close enough to accept the time.
   */
  witness(time: number): boolean {
    const isRight = this.#time === 0 || time <= this.#time + LEAP_MAX;
    const seen = isRight ? time : this.#time + LEAP_MAX;
    if (seen >= this.#time) this.#time = Math.min(seen + 1, LAMPORT_TIME_MAX);
    return isRight;
  }
}
