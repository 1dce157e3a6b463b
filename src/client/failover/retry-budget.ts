// How many repeats a process may send. New calls and time pay for a few. A repeat that helps pays for two more, as in
// TCP's slow start, so any number of calls get away from a fault, and an outage or an overload gets little extra load.
import { ASK_AGAIN_MS, BUDGET_SHARE, LANE_SIZES, OWED_MS } from "../retries-and-timeouts.ts";

/** The repeats that are left. It holds no promises or timers, so the requests of a Worker can share it. */
export class RetryBudget {
  #repeats: number = LANE_SIZES.calls;
  #earnedAt = -Infinity;
  /** What successful repeats have earned. It lapses, because it says nothing about the next fault. */
  #bonus = 0;
  #helpedAt = -Infinity;
  /** The first failure since the last answer. */
  #failingSince: number | undefined;

  /** Adds a new call's share. */
  earn(): void {
    this.#repeats += BUDGET_SHARE;
  }

  /** Takes one repeat. Returns false if there is none. */
  spend(nowMs: number): boolean {
    // The calls that one lane has in flight can all move at once.
    this.#repeats = Math.min(LANE_SIZES.calls, this.#repeats + (nowMs - this.#earnedAt) / ASK_AGAIN_MS);
    this.#earnedAt = nowMs;
    this.#failingSince ??= nowMs;
    if (nowMs - this.#helpedAt > OWED_MS) this.#bonus = 0;
    if (this.#bonus > 0) this.#bonus--;
    else if (this.#repeats >= 1) this.#repeats--;
    else return false;
    return true;
  }

  /** @param byRepeat whether a repeat brought the answer, and not the call's first attempt */
  answered(nowMs: number, byRepeat: boolean): void {
    this.#failingSince = undefined;
    if (!byRepeat) return;
    this.#bonus = (nowMs - this.#helpedAt > OWED_MS ? 0 : this.#bonus) + 2;
    this.#helpedAt = nowMs;
  }

  /** For how long calls have wanted repeats, and none has been answered. */
  outageMs(nowMs: number): number {
    return nowMs - (this.#failingSince ?? nowMs);
  }
}
