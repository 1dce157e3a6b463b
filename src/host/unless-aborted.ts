// Helpers that end a wait on an abort signal or a timeout.
import type { Timers } from "./timers.ts";
import { formatDuration, nsPerMs } from "../util/duration.ts";

/** Settles like `promise`, but rejects as soon as the signal aborts. A later result is discarded. */
export function unlessAborted<T>(promise: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const aborted = (): void => reject(new Error("aborted"));
    if (signal.aborted) aborted();
    else signal.addEventListener("abort", aborted, { once: true });
    promise
      .then(resolve, reject)
      .finally(() => signal.removeEventListener("abort", aborted))
      .catch(() => {});
  });
}

/**
 * Runs `attempt` with a signal that aborts after `timeoutMs` or when `signal` does.
 * @param late replaces the message of the timeout.
 * @throws the error of `attempt`, or a timeout Error if the time ran out.
 */
export async function inTime<T>(
  timers: Pick<Timers, "after" | "cancel">,
  timeoutMs: number,
  signal: AbortSignal,
  attempt: (signal: AbortSignal) => Promise<T>,
  late?: string,
): Promise<T> {
  const controller = new AbortController();
  const stop = (): void => controller.abort();
  signal.addEventListener("abort", stop, { once: true });
  let timedOut = false;
  const timer = timers.after(timeoutMs, () => {
    timedOut = true;
    stop();
  });
  try {
    return await attempt(controller.signal);
  } catch (error) {
    throw timedOut ? new Error(late ?? `no answer within ${formatDuration(timeoutMs * nsPerMs)}`) : error;
  } finally {
    timers.cancel(timer);
    signal.removeEventListener("abort", stop);
  }
}

/** Like `inTime`, but the agent's own delays do not count. */
export const withStallAwareTimeout = <T>(
  timers: Timers,
  timeoutMs: number,
  signal: AbortSignal,
  attempt: (signal: AbortSignal) => Promise<T>,
  late?: string,
): Promise<T> =>
  inTime(
    { after: timers.afterExcludingStalls.bind(timers), cancel: timers.cancel.bind(timers) },
    timeoutMs,
    signal,
    attempt,
    late,
  );
