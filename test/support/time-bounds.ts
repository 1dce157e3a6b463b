// For a scenario that checks both safety and speed. Safety must hold under any load, so its usual run is patient. A slow
// file that runs alone repeats the scenario with the bounds in force.
import { BEFORE_IDLE_MS } from "./eventually.ts";

let isEnforced = false;

/** Puts the bounds in force for this process. */
export function enforceTimeBounds(): void {
  isEnforced = true;
}

/** `ms` after `enforceTimeBounds`, and otherwise a generous limit. */
export const timeBound = (ms: number): number => (isEnforced ? ms : BEFORE_IDLE_MS);
