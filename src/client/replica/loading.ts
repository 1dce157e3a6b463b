// The time limit of those who wait for a feed's answer. A large answer may take long on a slow link. So unless the
// program sets `timeoutMs`, the limit counts only silence, and starts again with each part that arrives.
import { type ConnectionBudget, timeoutIn } from "../budget/budget.ts";
import { type Clock, type Sleep, TimeoutError, within } from "../clock.ts";
import { BREAKS_MAX, LOOKUP_MS } from "../retries-and-timeouts.ts";

/** Follows the arrival of one feed's answers. */
export interface Loading {
  /** A part of an answer has arrived. */
  progressed(): void;
  /** The answer is complete, or has failed. */
  ended(): void;
  /** The error for the program's own limit, if that ends a wait while an answer is arriving. */
  cutShort(): TimeoutError | undefined;
  /**
   * Runs a task that waits for an answer.
   * @param timer times the wait for its first part
   * @throws TimeoutError, the signal's reason, or the task's error
   */
  limit<T>(timer: Sleep, signal: AbortSignal | undefined, task: (signal: AbortSignal) => Promise<T>): Promise<T>;
  /** Waits for a refresh, which has its own limit. Returns an error if progress keeps it going beyond that. */
  unlessLong(refreshing: Promise<unknown>): Promise<TimeoutError | undefined>;
}

/** @param givenMs the program's own limit, which holds even while an answer arrives */
export function loadingFrom(
  address: string,
  { now, sleep }: Clock,
  givenMs: number | undefined,
  budget?: ConnectionBudget,
): Loading {
  const timeoutMs = givenMs ?? LOOKUP_MS;
  let heardAt = -Infinity;
  let endings = 0;

  const leftMs = (): number => heardAt + LOOKUP_MS - now();
  const unfinished = (): TimeoutError | undefined =>
    leftMs() > 0
      ? new TimeoutError(`the replica is still loading from ${address} after ${Math.round(timeoutMs)} ms (timeoutMs)`)
      : undefined;
  const cutShort = (): TimeoutError | undefined => (givenMs === undefined ? undefined : unfinished());
  /** It follows only a few attempts, because a transfer that breaks again and again would never be silent. */
  const untilSilent = async (signal?: AbortSignal): Promise<void> => {
    const lastEnding = endings + BREAKS_MAX;
    const isArriving = (): boolean => endings <= lastEnding && leftMs() > 0 && !signal?.aborted;
    for (let seenAt; seenAt !== heardAt && isArriving();) {
      seenAt = heardAt;
      await sleep(leftMs(), signal);
    }
  };

  return {
    progressed: () => void (heardAt = now()),
    ended() {
      heardAt = -Infinity;
      endings++;
    },
    cutShort,
    limit(timer, signal, task) {
      const untilDue: Sleep = async (ms, over) => {
        await timer(ms, over);
        if (givenMs === undefined) await untilSilent(over);
      };
      const late = (silent: string): Error => cutShort() ?? timeoutIn(budget)(`${silent} from ${address}`);
      return within(untilDue, timeoutMs, signal, task, late);
    },
    async unlessLong(refreshing) {
      const over = new AbortController();
      const done = refreshing.then(() => undefined).finally(() => over.abort());
      if (givenMs !== undefined) return done;
      return Promise.race([
        done,
        sleep(timeoutMs, over.signal).then(() => (!over.signal.aborted && unfinished()) || done),
      ]);
    },
  };
}
