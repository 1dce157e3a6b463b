// The client's tests as one program, for runtimes that cannot run the files directly. It is bundled with stand-ins for
// `node:test` and `node:assert`. The tests that need a real agent are in `live.ts`.
import { live } from "./live.ts";
import { runAll } from "./tests.ts";
import type { Result } from "./tests.ts";
import "../../client/client.test.ts";
import "../../client/discovery/discovery.test.ts";
import "../../client/json.test.ts";
import "../../client/kv/entry.test.ts";
import "../../client/locks/lock.test.ts";
import "../../client/registration/registration.test.ts";
import "../../client/replica/replica.test.ts";
import "../../client/silence.test.ts";
import "../../client/watch/watch-stream.test.ts";
import "../../client/watch/blocking-watch.test.ts";

/** Runs all tests. @param base a URL that serves an agent's API, and a test service under "/up/" */
export async function runSuite(base: string): Promise<Result[]> {
  const results = await runAll();
  for (const [name, run] of live) {
    try {
      await run(base);
      results.push({ name, error: null });
    } catch (error) {
      results.push({ name, error: `${String(error)}\n${(error as Error).stack ?? ""}` });
    }
  }
  return results;
}
