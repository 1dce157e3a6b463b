// Notifies listeners that something may have changed.
import type { Timers } from "../../host/timers.ts";
import { InFlight } from "../../util/in-flight.ts";

/** The listeners and waiters for one source of changes. */
export class ChangeSignal {
  readonly #timers: Timers;
  readonly #listeners = new InFlight<number, () => void>();
  #added = 0;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  /** Calls `listener` on every change. Returns a function that unsubscribes. */
  onChange(listener: () => void): () => void {
    const key = this.#added++;
    this.#listeners.set(key, listener);
    return () => this.#listeners.delete(key);
  }

  /** Resolves at the next change, or after `timeoutMs`. */
  untilChange(timeoutMs: number): Promise<void> {
    return new Promise((resolve) => {
      const done = (): void => {
        forget();
        this.#timers.cancel(timer);
        resolve();
      };
      const timer = this.#timers.after(timeoutMs, done);
      const forget = this.onChange(done);
    });
  }

  tell(): void {
    for (const listener of this.#listeners.values()) listener();
  }
}
