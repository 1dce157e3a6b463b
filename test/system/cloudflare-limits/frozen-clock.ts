// Production's clock. It stands still while code runs, and never passes the next timeout, however late that fires.
// https://developers.cloudflare.com/workers/runtime-apis/performance/
import { type Clock, real } from "./scope.ts";

/** The clock of one scope. */
export class FrozenClock implements Clock {
  #now = 0;
  #isFrozen = false;
  readonly #timers = new Set<{ at: number }>();

  now(): number {
    if (this.#isFrozen) return this.#now;
    let now = real.now();
    for (const { at } of this.#timers) now = Math.min(now, at);
    this.#freeze(now);
    return this.#now;
  }

  #freeze(at: number): void {
    this.#now = Math.max(this.#now, at);
    this.#isFrozen = true;
    // Streams and sockets bring input too, and they are not wrapped.
    real.setTimeout(() => this.thaw(), 0);
  }

  thaw(): void {
    this.#isFrozen = false;
  }

  after(delayMs: number, fire: () => void): () => void {
    const timer = { at: this.now() + Math.floor(delayMs) };
    this.#timers.add(timer);
    const handle = real.setTimeout(() => {
      this.#timers.delete(timer);
      this.#freeze(timer.at);
      fire();
    }, timer.at - real.now());
    return () => {
      this.#timers.delete(timer);
      real.clearTimeout(handle);
    };
  }
}
