// After a freeze, a program may run before the timer that would abort a lock's `lost` signal, and believe that it still
// holds the lock. This makes a signal whose state does not depend on a timer having run.

/** Makes each look at the signal's state call `check` first, which may abort it. It stays a real `AbortSignal`. */
export function checkedSignal(signal: AbortSignal, check: () => void): AbortSignal {
  for (const name of ["aborted", "reason", "throwIfAborted"])
    Object.defineProperty(signal, name, {
      configurable: true,
      get(): unknown {
        check();
        return Reflect.get(Object.getPrototypeOf(signal), name, signal);
      },
    });
  return signal;
}
