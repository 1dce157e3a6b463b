// Spreads a burst of costly calls over turns of the event loop. When a fleet starts, every agent asks every server for
// the whole pool. Answered in one turn, those calls could hold up Raft's heartbeats and cause an election.
import type { Timers } from "./timers.ts";

/** After this much work, the other calls wait for the next turn. */
const TURN_MS = 4;
/** Further calls do not wait. */
const WAITING_MAX = 4096;

/** Runs calls in the order of their arrival. */
export class PacedCalls {
  readonly #timers: Timers;
  readonly #waiting: (() => void)[] = [];
  /** The work since the last pause. */
  #spentMs = 0;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  /** Only the synchronous part of `call` counts as work. It must not throw. */
  run<T>(call: () => Promise<T>): Promise<T> {
    if (this.#spentMs < TURN_MS || this.#waiting.length >= WAITING_MAX) return this.#timed(call);
    return new Promise((resolve) => this.#waiting.push(() => resolve(this.#timed(call))));
  }

  #timed<T>(call: () => Promise<T>): Promise<T> {
    const [startedMs, wasFree] = [this.#timers.now, this.#spentMs < TURN_MS];
    const result = call();
    this.#spentMs += this.#timers.now - startedMs;
    if (wasFree && this.#spentMs >= TURN_MS) this.#timers.after(0, () => this.#resume());
    return result;
  }

  #resume(): void {
    this.#spentMs = 0;
    while (this.#spentMs < TURN_MS && this.#waiting.length > 0) this.#waiting.shift()?.();
  }
}
