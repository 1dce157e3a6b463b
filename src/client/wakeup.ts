// Lets tasks wait until something has changed.

/** A condition variable. A waiter checks its own condition, before and after. */
export interface Wakeup {
  /** Resolves at the next `notify`, or when the signal aborts. */
  readonly wait: (signal?: AbortSignal) => Promise<void>;
  readonly notify: () => void;
}

/** Returns one without waiters. */
export function wakeup(): Wakeup {
  const waiters = new Set<() => void>();
  return {
    wait: (signal) =>
      new Promise((resolve) => {
        const wake = (): void => {
          waiters.delete(wake);
          signal?.removeEventListener("abort", wake);
          resolve();
        };
        waiters.add(wake);
        signal?.addEventListener("abort", wake);
        if (signal?.aborted) wake();
      }),
    notify: () => waiters.forEach((wake) => wake()),
  };
}
