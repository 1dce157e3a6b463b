// The runtime's own timers, for timeouts in code that has no agent.
import type { TimeoutClock } from "../src/rpc/link/progress-timeout.ts";

const clockOf = (after: TimeoutClock["after"]): TimeoutClock => ({
  get now() {
    return performance.now();
  },
  after,
  cancel: (timer: NodeJS.Timeout) => clearTimeout(timer),
});

/** Its timers keep the process alive. */
export const foregroundClock: TimeoutClock = clockOf((delayMs, fire) => setTimeout(fire, delayMs));

/** Its timers let the process end. */
export const backgroundClock: TimeoutClock = clockOf((delayMs, fire) => setTimeout(fire, delayMs).unref());
