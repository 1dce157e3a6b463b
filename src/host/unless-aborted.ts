// Waits that an abort ends, whether or not what is waited for listens to it, or the time.
import type { Timers } from "./timers.ts";
import { formatDuration, nsPerMs } from "../util/duration.ts";

/** The promise's outcome, or a rejection as soon as the signal aborts; what it gives later is let go of. */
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
 * What `attempt` gives; the signal that it gets aborts after `timeoutMs`, and when `signal` does.
 * @throws what it throws; once the time is up, an Error that says so.
 */
export async function inTime<T>(
  timers: Timers,
  timeoutMs: number,
  signal: AbortSignal,
  attempt: (signal: AbortSignal) => Promise<T>,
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
    throw timedOut ? new Error(`no answer within ${formatDuration(timeoutMs * nsPerMs)}`) : error;
  } finally {
    timers.cancel(timer);
    signal.removeEventListener("abort", stop);
  }
}
