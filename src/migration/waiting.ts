// Waits on the agent's clock.
import type { Timers } from "../host/timers.ts";

/** Resolves after `ms`, or as soon as the signal aborts. */
export function sleep(timers: Timers, ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const done = (): void => {
      timers.cancel(timer);
      signal?.removeEventListener("abort", done);
      resolve();
    };
    const timer = timers.after(ms, done);
    if (signal?.aborted === true) done();
    else signal?.addEventListener("abort", done);
  });
}

/** Resolves with the promise's value, or with null after `ms`. */
export function within<T>(timers: Timers, ms: number, promise: Promise<T>): Promise<T | null> {
  return new Promise((resolve, reject) => {
    const timer = timers.after(ms, () => resolve(null));
    promise.then(resolve, reject).finally(() => timers.cancel(timer));
  });
}

/** A pause in long work. A heartbeat needs several turns of the event loop, so yielding for one is not enough. */
export const pauseWork = (timers: Timers): Promise<void> => sleep(timers, 2);
