// Gives one part of an agent its own `Timers`, which run on the agent's timers. The owner thus learns when that part
// alone must wake: at its earliest lasting timer, which is one that wakes a sleeping agent.
import { type Timer, Timers } from "./timers.ts";

/** @param alarmMoved gets the earliest lasting deadline (monotonic ms), or null. It may get the same one again. */
export function nestedTimers(outer: Timers, alarmMoved: (at: number | null) => void): Timers {
  let next: Timer | null = null;
  let lasting: Timer | null = null;
  const wake = (): void => inner.wake();
  const inner: Timers = new Timers({
    now: () => outer.now,
    wakeAt(at) {
      outer.cancel(next);
      next = at === null ? null : outer.at(at, wake);
      inner.setAlarm();
    },
    alarmAt(at) {
      if (lasting?.pending !== true || lasting.at !== at) {
        outer.cancel(lasting);
        lasting = at === null ? null : outer.at(at, wake, true);
      }
      alarmMoved(at);
    },
  });
  return inner;
}
