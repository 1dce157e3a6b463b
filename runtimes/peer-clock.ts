// The clock of the streams between agents. The simulator passes its own, and so runs the same streams in virtual time.
import { every } from "./shared-tick.ts";

/** Stops a timer. */
export type Cancel = () => void;

/** Times are monotonic milliseconds. */
export interface StreamClock {
  now(): number;
  /** Calls `fire` at the end of this turn of the event loop. */
  soon(fire: () => void): void;
  after(ms: number, fire: () => void): Cancel;
  /** This timer does not keep the process alive, and its first call may come early. */
  every(ms: number, fire: () => void): Cancel;
}

/** The clock of the process. */
export const realClock: StreamClock = {
  now: () => performance.now(),
  soon: (fire) => void setImmediate(fire),
  after(ms, fire) {
    const timer = setTimeout(fire, ms);
    return () => clearTimeout(timer);
  },
  every,
};
