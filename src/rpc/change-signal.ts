// Notifies listeners that something may have changed.
import type { Timers } from "../host/timers.ts";

/** The listeners and waiters for one source of changes. */
export class ChangeSignal {
  readonly #timers: Timers;
  readonly #listeners = new Set<() => void>();

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  /** Calls `listener` on every change. Returns a function that unsubscribes. */
  onChange(listener: () => void): () => void {
    // Wrap the listener so that it can be registered twice.
    const own = (): void => listener();
    this.#listeners.add(own);
    return () => this.#listeners.delete(own);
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
    for (const listener of Array.from(this.#listeners)) listener();
  }
}
