// Waiting and scratch folders, for tests with real sockets and files.
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { assertInTime } from "./time-bounds.ts";

/** How long a test waits for anything that must happen. It is generous, because the machine may be overloaded. */
export const WAIT_MS_MAX = 180_000;
/** The `timeout` of a test that could hang. It leaves `eventually` the time to say what was missing. */
export const HUNG_MS = 300_000;
/** How long a test waits for a listener to close a connection. After two minutes, it would do so for idleness. */
export const BEFORE_IDLE_MS = 100_000;
/** A cheap poll pauses for 50 ms. A costly one, such as a command, works for a quarter of the time. */
const PAUSE = { cheapMs: 50, perAttempt: 3, maxMs: 1500 };

/** Names a condition. A function is called only after a failure, so it can add a log or the last answer. */
type What = string | (() => string);
type Held<T> = Promise<NonNullable<Exclude<T, false>>>;

/**
 * Polls `holds` and returns its first result that is not false, null or undefined. @throws Error after `WAIT_MS_MAX`.
 */
export function eventually<T>(what: What, holds: () => T | Promise<T>): Held<T> {
  return poll(WAIT_MS_MAX, what, holds);
}

/** Like `eventually`, but an error from `holds` means "not yet", as when a server is still starting. */
export function eventuallyWorks<T>(what: What, holds: () => T | Promise<T>): Held<T> {
  let lastError = "";
  return eventually(
    () => textOf(what) + lastError,
    async () => {
      try {
        return await holds();
      } catch (error) {
        lastError = `\nThe last error was: ${String(error)}`;
        return null;
      }
    },
  ) as Held<T>;
}

/** Like `eventually`, where the limit is a promise of the product. See time-bounds.ts. */
export async function within<T>(limitMs: number, what: What, holds: () => T | Promise<T>): Held<T> {
  const fromMs = performance.now();
  const value = await poll(Math.max(limitMs, WAIT_MS_MAX), what, holds);
  assertInTime(textOf(what), performance.now() - fromMs, limitMs);
  return value;
}

/** Like `eventually`, with any limit. @param pauseMs a fixed pause between two attempts */
export async function poll<T>(limitMs: number, what: What, holds: () => T | Promise<T>, pauseMs?: number): Held<T> {
  const startMs = performance.now();
  let fastestMs = Infinity;
  for (;;) {
    const attemptMs = performance.now();
    const value = await holds();
    fastestMs = Math.min(fastestMs, performance.now() - attemptMs);
    if (value !== false && value !== null && value !== undefined) return value as NonNullable<Exclude<T, false>>;
    const waitedMs = performance.now() - startMs;
    if (waitedMs > limitMs) throw new Error(`not within ${limitMs} ms: ${textOf(what)}`);
    // A short wait ends promptly, and a long one adds little load.
    await pace(pauseMs ?? Math.min(waitedMs / 4, Math.max(PAUSE.cheapMs, PAUSE.perAttempt * fastestMs), PAUSE.maxMs));
  }
}

const textOf = (what: What): string => (typeof what === "string" ? what : what());

/** The pause in a loop that makes load or faults. A loop that waits for something is `eventually`. */
export const pace = (ms: number): Promise<void> => sleep(ms);

/** Creates a temporary folder. The test must remove it. */
export function temporaryDir(): { path: string; remove(): void } {
  const path = mkdtempSync(join(tmpdir(), "proconsul-test-"));
  return { path, remove: () => removeDir(path) };
}

/**
 * Removes a scratch folder, in which a process may still write. It does not throw, because a hook that throws keeps the
 * test's later hooks from stopping their processes.
 */
export function removeDir(path: string): void {
  try {
    rmSync(path, { recursive: true, force: true, maxRetries: 3 });
  } catch (error) {
    console.warn(`${path} is left behind: ${(error as Error).message}`);
  }
}
