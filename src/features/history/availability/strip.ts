// A strip is the timeline of a service's availability over a period that ends now, cut into slices. This adds up how
// long the service was in each state in each slice, from the newest backwards.
import type { AvailabilityState, AvailabilityStrip, StateTimes } from "../../../types/availability.ts";
import { timeOf } from "../endpoints/journal-rows.ts";

/** From the least to the most worth looking at. */
const SEVERITY: readonly AvailabilityState[] = [
  "Unknown",
  "Unregistered",
  "Passing",
  "Maintenance",
  "Degraded",
  "Down",
];

interface Slice {
  readonly startMs: number;
  readonly times: StateTimes;
  worst: { severity: number; failing: number; atMs: number } | null;
}

/** One strip. Its slices start at multiples of their length, so the first and the last are usually shorter. */
export class Strip {
  readonly #slices: Slice[] = [];
  readonly #total: StateTimes = {};
  /** The slice that is being filled, and the time from which on all is counted. */
  #at: number;
  #sinceMs: number;

  constructor(nowMs: number, lengthMs: number, sliceMs: number) {
    for (let startMs = nowMs - lengthMs; startMs < nowMs; startMs = (Math.floor(startMs / sliceMs) + 1) * sliceMs)
      this.#slices.push({ startMs, times: {}, worst: null });
    this.#at = this.#slices.length - 1;
    this.#sinceMs = nowMs;
  }

  /**
   * Counts the time back to `fromMs` that is not counted yet.
   * @param failing the number of instances that did not pass. It ranks moments with the same state.
   */
  extend(fromMs: number, state: AvailabilityState, failing: number): void {
    const severity = SEVERITY.indexOf(state);
    while (fromMs < this.#sinceMs && this.#at >= 0) {
      const slice = this.#slices[this.#at]!;
      const atMs = Math.max(fromMs, slice.startMs);
      for (const times of [slice.times, this.#total]) times[state] = (times[state] ?? 0) + this.#sinceMs - atMs;
      const { worst } = slice;
      if (state !== "Unknown" && (worst === null || (severity - worst.severity || failing - worst.failing) >= 0))
        slice.worst = { severity, failing, atMs };
      this.#sinceMs = atMs;
      if (atMs === slice.startMs) this.#at--;
    }
  }

  /** The time that was never counted is unknown. */
  finish(): AvailabilityStrip {
    this.extend(-Infinity, "Unknown", 0);
    const { Passing = 0, Degraded = 0, Down = 0 } = this.#total;
    const up = Passing + Degraded;
    return {
      Availability: up + Down === 0 ? null : up / (up + Down),
      Milliseconds: this.#total,
      Slices: this.#slices.map(({ startMs, times, worst }) => ({
        Start: timeOf(startMs),
        Milliseconds: times,
        WorstAt: worst && timeOf(worst.atMs),
      })),
    };
  }
}
