// Blocking reads of what the agent itself holds: its events and its services.
import type { Timers } from "../../host/timers.ts";
import type { QueryOptions } from "../../rpc/answer.ts";

/**
 * Resolves when `hasChanged` becomes true, the wait is over or the client disconnects.
 * @param subscribe registers a listener for possible changes, and returns a function that removes it.
 */
export function untilChanged(
  timers: Timers,
  { waitMs, onGone }: QueryOptions,
  subscribe: (listener: () => void) => () => void,
  hasChanged: () => boolean,
): Promise<void> {
  return new Promise((resolve) => {
    let forget: (() => void) | undefined = undefined;
    const done = (): void => {
      unsubscribe();
      forget?.();
      timers.cancel(timer);
      resolve();
    };
    const unsubscribe = subscribe(() => {
      if (hasChanged()) done();
    });
    const timer = waitMs === Infinity ? null : timers.after(waitMs, done);
    forget = onGone?.(done);
  });
}
