// Says when checks run where their host sleeps. A round starts at each multiple of the shortest interval on the wall
// clock. A check runs in the first round at or after each multiple of its own interval. So any mix of intervals needs
// one wake-up for each round, and no time has to be stored: the alarm that ends a sleep tells which round is next.

/** An alarm may be set this much after its round, because two clocks were read and rounded. */
const ROUNDING_MS = 10;

/** How a host that has just woken stands to the wall clock. */
export interface Waking {
  /** Added to the host's time, it gives the wall clock. */
  readonly offsetMs: number;
  /** The time for which the alarm was set. All earlier rounds have started. If it is null, the latest round is due. */
  readonly alarmAt: number | null;
}

/** True if a check has ended since its round began. A repeated alarm must not count a failure twice. */
export const hasRun = (ranAt: number | null, roundAt: number, now: number): boolean =>
  ranAt !== null && ranAt >= roundAt && ranAt <= now;

/** The rounds of a set of checks. Times are on the host's clock. */
export class RoundClock {
  readonly #offsetMs: number;
  readonly #intervals = new Map<string, number>();
  /** How many checks have each interval. */
  readonly #counts = new Map<number, number>();
  #tickMs = Infinity;
  /** The rounds up to this time on the wall clock have started. */
  #through: number | null;

  constructor({ offsetMs, alarmAt }: Waking) {
    this.#offsetMs = offsetMs;
    this.#through = alarmAt === null ? null : alarmAt + offsetMs - ROUNDING_MS;
  }

  /** When the next round starts. Null without checks. */
  next(now: number): number | null {
    return this.#intervals.size === 0 ? null : this.#last(now) + this.#tickMs - this.#offsetMs;
  }

  /** When a check of this interval last had its round. */
  previous(now: number, intervalMs: number): number {
    const multiple = Math.floor(this.#last(now) / intervalMs) * intervalMs;
    return Math.ceil(multiple / this.#tickMs) * this.#tickMs - this.#offsetMs;
  }

  /** Adds a check. The first run of a new one is up to the caller. */
  add(id: string, intervalMs: number): void {
    this.delete(id);
    this.#intervals.set(id, intervalMs);
    this.#counts.set(intervalMs, (this.#counts.get(intervalMs) ?? 0) + 1);
    this.#tickMs = Math.min(this.#tickMs, intervalMs);
  }

  delete(id: string): void {
    const intervalMs = this.#intervals.get(id);
    if (intervalMs === undefined) return;
    this.#intervals.delete(id);
    const left = (this.#counts.get(intervalMs) ?? 0) - 1;
    if (left > 0) this.#counts.set(intervalMs, left);
    else if (this.#counts.delete(intervalMs)) this.#tickMs = Math.min(...this.#counts.keys());
  }

  /** Starts the round that is due. After missed rounds, it names each of their checks once. */
  take(now: number): { at: number; ids: string[] } {
    const ids: string[] = [];
    if (this.#intervals.size === 0) return { at: now, ids };
    const from = this.#last(now);
    const to = this.#round(this.#wall(now));
    if (to > from) {
      this.#through = to;
      for (const [id, intervalMs] of this.#intervals)
        if (Math.floor(to / intervalMs) > Math.floor(from / intervalMs)) ids.push(id);
    }
    // A sleep loses the order in which they were added.
    return { at: to - this.#offsetMs, ids: ids.sort() };
  }

  /** The last round that has started. */
  #last(now: number): number {
    if (this.#through === null) return this.#round(this.#wall(now)) - this.#tickMs;
    // The alarm may have been set for other work, long after the next round.
    this.#through = Math.min(this.#through, this.#wall(now));
    return this.#round(this.#through);
  }

  #round(wall: number): number {
    return Math.floor(wall / this.#tickMs) * this.#tickMs;
  }

  /** Rounds up, so that a timer for a round finds that round due whatever floating point has lost. */
  #wall(now: number): number {
    return Math.ceil(now + this.#offsetMs);
  }
}
