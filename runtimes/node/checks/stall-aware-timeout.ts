// A timeout for probes that does not count the time in which this process was stalled, so that a busy agent does not
// fail a healthy service. It is `Timers.afterExcludingStalls` on the runtime's own timers.
import { StallAwareDeadline } from "../../../src/util/stall-aware-deadline.ts";

/** Calls `fire` after `limitMs`, not counting the delays of this process. Returns a function that cancels it. */
export function stallAwareTimeout(limitMs: number, fire: () => void): () => void {
  const deadline = new StallAwareDeadline(performance.now(), limitMs);
  let timer: ReturnType<typeof setTimeout>;
  const tick = (): void => (deadline.tick(performance.now()) ? fire() : wait());
  const wait = (): void => {
    timer = setTimeout(tick, Math.max(0, Math.ceil(deadline.tickAt - performance.now())));
  };
  wait();
  return () => clearTimeout(timer);
}
