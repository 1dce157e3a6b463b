// How long the writes of the Raft log have taken lately, so that `doctor` can tell a slow disk from a slow link.
import { type Durations, RecentDurations } from "../../util/recent-durations.ts";

const PERIOD_MS = 60_000;

/** Times are monotonic milliseconds. */
export class DiskWrites {
  readonly #recent = new RecentDurations(PERIOD_MS);
  #open = 0;
  /** Since when the disk has had work without finishing any. */
  #sinceMs = 0;

  began(now: number): void {
    if (this.#open++ === 0) this.#sinceMs = now;
  }

  ended(now: number, tookMs: number): void {
    this.#open -= 1;
    this.#sinceMs = now;
    this.#recent.add(now, tookMs);
  }

  /** The writes of the last minute, and for how long the disk has not finished one that is waiting. */
  at(now: number): Durations & { readonly stuckMs: number } {
    return { ...this.#recent.at(now), stuckMs: this.#open === 0 ? 0 : now - this.#sinceMs };
  }
}
