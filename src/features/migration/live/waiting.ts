// Ways to wait: on the agent's clock, and for other work.
import type { Timers } from "../../../host/timers.ts";

const AT_ONCE = 16;

/** Resolves with the promise's value, or with null after `ms`. */
export function within<T>(timers: Timers, ms: number, promise: Promise<T>): Promise<T | null> {
  return new Promise((resolve, reject) => {
    const timer = timers.after(ms, () => resolve(null));
    promise.then(resolve, reject).finally(() => timers.cancel(timer));
  });
}

/** A pause in long work. A heartbeat needs several turns of the event loop, so yielding for one is not enough. */
export const pauseWork = (timers: Timers): Promise<void> => timers.sleep(2);

/** Works on a few items at a time. One that fails does not stop the others. @throws the first error. */
export async function each<T>(items: readonly T[], work: (item: T) => Promise<void>): Promise<void> {
  const queue = items.values();
  const errors: unknown[] = [];
  const worker = async (): Promise<void> => {
    for (const item of queue) await work(item).catch((error: unknown) => errors.push(error));
  };
  await Promise.all(Array.from({ length: AT_ONCE }, worker));
  if (errors.length > 0) throw errors[0];
}

/** Runs pieces of work one after the other. */
export class SerialWork {
  #last: Promise<unknown> = Promise.resolve();

  /** Runs work after all earlier work has ended. */
  take<T>(work: () => Promise<T>): Promise<T> {
    const result = this.#last.then(work);
    this.#last = result.catch(() => {});
    return result;
  }
}
