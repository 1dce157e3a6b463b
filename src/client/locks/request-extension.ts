// A Worker's request is dropped when its visitor disconnects, and no `finally` runs, so a lock would not be released.
// So the request is extended with `waitUntil` while it may hold a lock. One that only waits for a lock is not extended:
// it might get the lock just before that extra time is over.

/** Keeps a request alive between `begin` and `end`. Both may be called repeatedly. */
export interface RequestExtension {
  readonly begin: () => void;
  readonly end: () => void;
}

/** Without `waitUntil`, it does nothing. */
export function requestExtension(waitUntil: ((promise: Promise<unknown>) => void) | undefined): RequestExtension {
  let finish: (() => void) | undefined;
  return {
    begin() {
      try {
        if (!finish) waitUntil?.(new Promise<void>((resolve) => (finish = resolve)));
      } catch {
        // Some hosts throw outside a request, where there is nothing to extend.
      }
    },
    end() {
      finish?.();
      finish = undefined;
    },
  };
}
