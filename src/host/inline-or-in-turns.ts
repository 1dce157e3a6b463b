// Runs work whose size is not known beforehand. Long work must go in turns, so that it does not hold up the event loop,
// but short work should not have to wait for a turn. The work is a generator that yields the rows of each step.
import type { Work } from "../util/interruptible-work.ts";
import type { WorkOwner, TurnScheduler } from "./long-work-turns.ts";

/** Starts the work now. If it turns out to be long, the rest is done in turns. */
export function soon<T>(turns: TurnScheduler, work: Work<T>, owner: WorkOwner): T | Promise<T> {
  for (let rows = 0; rows <= turns.rowsAtOnce;) {
    const step = work.next();
    if (step.done === true) return step.value;
    rows += step.value;
  }
  return turns.run(work, owner);
}
