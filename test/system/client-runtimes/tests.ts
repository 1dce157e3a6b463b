// A stand-in for `node:test` in browsers and Workers. It collects tests, then runs them in order.

export interface Result {
  name: string;
  /** Null if the test passed. */
  error: string | null;
}

const gathered: { name: string; run: () => unknown }[] = [];

/** A minimal version of `test` from `node:test`. */
export function test(name: string, run: () => unknown): void {
  gathered.push({ name, run });
}

/** Runs the collected tests. */
export async function runAll(): Promise<Result[]> {
  const results: Result[] = [];
  for (const { name, run } of gathered) {
    try {
      await Promise.race([run(), late(name)]);
      results.push({ name, error: null });
    } catch (error) {
      results.push({ name, error: error instanceof Error ? `${error.message}\n${error.stack ?? ""}` : String(error) });
    }
  }
  return results;
}

const TEST_MS = 240_000;

/** Fails a test that hangs, so that the rest can still run. */
function late(name: string): Promise<never> {
  return new Promise((_, reject) => {
    setTimeout(() => reject(new Error(`${name}: not done within ${TEST_MS} ms`)), TEST_MS);
  });
}
