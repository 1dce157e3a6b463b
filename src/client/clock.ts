// Time and randomness, injected so that tests and other schedulers can control them. Nothing here runs at module load,
// because Workers allow neither timers nor random numbers outside a request.
import { BACKOFF_MAX_MS, BACKOFF_MS, SUSPENDED_MS } from "./retries-and-timeouts.ts";

/** Resolves after `ms`, or at once when the signal is aborted; never rejects. */
export type Sleep = (ms: number, signal?: AbortSignal) => Promise<void>;

/** The client's source of time and randomness. */
export interface Clock {
  /** Monotonic milliseconds. */
  now(): number;
  /** Milliseconds since the epoch. */
  wall(): number;
  sleep: Sleep;
  /** In [0, 1). */
  random(): number;
}

/** `setTimeout` as it was when this module loaded, before a test's fake timers could replace it. */
export const firstSetTimeout: typeof setTimeout = /* @__PURE__ */ (() => globalThis.setTimeout)();

/** Calls `listener` when the signal aborts, or at once if it has. Stops listening when `until` aborts. */
export function onAbort(signal: AbortSignal | null | undefined, listener: () => void, until: AbortSignal): void {
  if (signal?.aborted) listener();
  else signal?.addEventListener("abort", listener, { signal: until });
}

/** A `Sleep` on `setTimeout`. It passes the timer to `started`, which can then unref it. */
export const timerSleep = (ms: number, signal?: AbortSignal, started?: (timer: unknown) => void): Promise<void> =>
  new Promise((resolve) => {
    const done = (): void => {
      clearTimeout(timer);
      signal?.removeEventListener("abort", done);
      resolve();
    };
    const timer = setTimeout(done, ms);
    started?.(timer);
    if (signal?.aborted) done();
    else signal?.addEventListener("abort", done);
  });

/** Calls `task` after `ms`, unless the returned function is called first. Without `sleep`, it uses real time. */
export function startTimer(sleep: Sleep | undefined, ms: number, task: () => void): () => void {
  if (!sleep) {
    const timer = setTimeout(task, ms);
    return () => clearTimeout(timer);
  }
  const over = new AbortController();
  void sleep(ms, over.signal).then(() => over.signal.aborted || task());
  // Without a reason, the runtime would make an error with a stack.
  return () => over.abort(0);
}

/** The runtime's real clock. */
export const systemClock: Clock = {
  now: () => performance.now(),
  wall: () => new Date().getTime(),
  sleep: timerSleep,
  random: () => (crypto.getRandomValues(new Uint32Array(1))[0] as number) / 2 ** 32,
};

/**
 * Returns a `now` that also counts the time for which the machine was suspended, which only the wall clock shows. It
 * never goes back. A wall clock that is set forward looks the same, so things then seem older than they are.
 */
export function countingSuspends(
  { now, wall }: Pick<Clock, "now"> & Partial<Clock>,
  leastMs: number = SUSPENDED_MS,
): Clock["now"] {
  // A program's own clock cannot be compared with the runtime's.
  if (!wall || (now === systemClock.now) !== (wall === systemClock.wall)) return now;
  let lastOffsetMs = Infinity;
  let suspendedMs = 0;
  return () => {
    const nowMs = now();
    const offsetMs = wall() - nowMs;
    if (offsetMs - lastOffsetMs > leastMs) suspendedMs += offsetMs - lastOffsetMs;
    lastOffsetMs = offsetMs;
    return nowMs + suspendedMs;
  };
}

/** The delay after consecutive failures. Jitter takes off up to half. */
export function backoffMs(failures: number, random: () => number = systemClock.random): number {
  return Math.min(BACKOFF_MS * 2 ** failures, BACKOFF_MAX_MS) * (0.5 + 0.5 * random());
}

/** An operation timed out. */
export class TimeoutError extends Error {
  override readonly name: string = "TimeoutError";
}

/**
 * Runs `task` with a signal that aborts after `ms` or when `outer` aborts. Rejects at that point even if the task
 * ignores the signal, so that a silent connection cannot block the caller forever.
 * @param late makes the error from the usual message
 * @throws TimeoutError, the reason of `outer`, or the task's error
 */
export async function within<T>(
  sleep: Sleep,
  ms: number,
  outer: AbortSignal | null | undefined,
  task: (signal: AbortSignal) => Promise<T>,
  late = (message: string): Error => new TimeoutError(message),
): Promise<T> {
  outer?.throwIfAborted();
  const inner = new AbortController();
  const over = new AbortController();
  return new Promise<T>((resolve, reject) => {
    const stop = (reason: unknown): void => {
      inner.abort(reason);
      reject(reason as Error);
    };
    onAbort(outer, () => stop(outer?.reason), over.signal);
    if (ms < Infinity)
      void sleep(ms, over.signal).then(
        () => over.signal.aborted || stop(late(`no answer within ${Math.round(ms)} ms`)),
      );
    task(inner.signal).then(resolve, reject);
  }).finally(() => over.abort());
}

/** Returns a signal that aborts when either signal does. */
export function either(one: AbortSignal, other: AbortSignal = one): AbortSignal {
  // The edge runtime of Next.js lacks the built-in. Ours leaves a listener on both signals until one of them aborts.
  if (AbortSignal.any) return AbortSignal.any([one, other]);
  const both = new AbortController();
  for (const signal of [one, other]) onAbort(signal, () => both.abort(signal.reason), both.signal);
  return both.signal;
}

/** True in runtimes that allow no work between requests: Workers, and the edge runtime of Next.js. */
export function isEdgeRuntime(): boolean {
  return globalThis.navigator?.userAgent === "Cloudflare-Workers" || "EdgeRuntime" in globalThis;
}

/** The symbol for `await using`, with a fallback for runtimes that lack it. */
export const asyncDispose: typeof Symbol.asyncDispose = Symbol.asyncDispose ?? Symbol.for("Symbol.asyncDispose");

/** Lets the process exit before this timer fires. */
export const unrefTimer = (timer: unknown): void => (timer as { unref?(): void }).unref?.();
