// Lets several requests share one read from the agent: one runs it, and the others wait. They share only data, never a
// promise or a signal, because workerd ties those to one request, and drops them without notice when it ends. It drops
// that request's timers too. So in an edge runtime, a running read updates a timestamp from a timer, its pulse, and a
// waiting request takes over when the pulse stops.
import { isEdgeRuntime, systemClock } from "../clock.ts";
import { JOIN_MS, PULSE_LOST_MS, PULSE_LOST_POLLS, PULSE_MS } from "../retries-and-timeouts.ts";

/** At most one read that others wait for. */
export interface SingleFlightRead {
  isRunning(): boolean;
  /** Starts the time of the current read again. */
  extend(): void;
  /** Runs a read that never rejects. `wasDropped` is true if the one before it has not ended. */
  run(read: (wasDropped: boolean) => Promise<void>): Promise<void>;
  /** Waits while a read runs and `mustWait` holds. Calls `next` before anybody else can start a read. */
  after(mustWait: () => boolean, next: () => unknown): Promise<unknown>;
}

interface Reading {
  startedAt: number;
  pulseAt: number;
  pulseUntil: number;
}

/** A read that is older than `timeoutMs` counts as dropped, on any runtime. */
export function sharedRead(now: () => number, timeoutMs: number): SingleFlightRead {
  // The pulse shows that the runtime's own timers run, so it does not use the client's clock.
  const { now: realNow, sleep } = systemClock;
  let current: Reading | undefined;
  const isRunning = (): boolean =>
    !!current && now() - current.startedAt <= timeoutMs && realNow() - current.pulseAt < PULSE_LOST_MS;
  const fromNow = (): Omit<Reading, "pulseAt"> => ({ startedAt: now(), pulseUntil: realNow() + timeoutMs });
  const pulse = async (own: Reading): Promise<void> => {
    for (; realNow() < own.pulseUntil; await sleep(PULSE_MS)) {
      if (current !== own) return;
      own.pulseAt = realNow();
    }
  };
  return {
    isRunning,
    extend: () => void (current && Object.assign(current, fromNow())),
    async run(read) {
      const wasDropped = !!current;
      const own = (current = { ...fromNow(), pulseAt: Infinity });
      if (isEdgeRuntime()) void pulse(own);
      await read(wasDropped);
      if (current === own) current = undefined;
    },
    async after(mustWait, next) {
      // A busy thread delays the polls as much as the pulse, so counting them is safe sooner than reading the clock.
      for (let polls = 0, seenAt = 0; isRunning() && mustWait(); await sleep(JOIN_MS)) {
        const other = current as Reading;
        polls = other.pulseAt === seenAt ? polls + 1 : 0;
        seenAt = other.pulseAt;
        if (polls > PULSE_LOST_POLLS && seenAt < Infinity) other.pulseAt = -Infinity;
      }
      return next();
    },
  };
}
