// Work whose size is not known beforehand. A small one keeps the speed of a plain call.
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
