// Waiting and scratch folders, for tests with real sockets and files.
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

/** Polls `holds` and returns its first result that is not false, null or undefined. @throws Error after `withinMs`. */
export async function eventually<T>(
  what: string,
  holds: () => T | Promise<T>,
  withinMs = 20_000,
): Promise<NonNullable<Exclude<T, false>>> {
  const deadline = performance.now() + withinMs;
  for (;;) {
    const value = await holds();
    if (value !== false && value !== null && value !== undefined) return value as NonNullable<Exclude<T, false>>;
    if (performance.now() > deadline) throw new Error(`not within ${withinMs} ms: ${what}`);
    await sleep(20);
  }
}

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
