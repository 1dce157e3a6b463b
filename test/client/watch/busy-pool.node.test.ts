// Replicas stay current while Node's thread pool is taken, as by password hashes.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { closeSync, mkdtempSync, openSync, rmSync } from "node:fs";
import { open } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { createClient, longPolls, text } from "../../../src/client/index.ts";
import { eventually, startAgent } from "../../support/process.ts";

/** Each thread waits for a writer of a named pipe, until the task has ended. */
async function withoutPool(task: () => Promise<unknown>): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), "proconsul-pool-"));
  const pipe = join(folder, "pipe");
  execFileSync("mkfifo", [pipe]);
  const readers = Array.from({ length: Number(process.env["UV_THREADPOOL_SIZE"] ?? 4) }, () => open(pipe, "r"));
  try {
    await task();
  } finally {
    const writer = openSync(pipe, "r+");
    for (const reader of readers) await (await reader).close();
    closeSync(writer);
    rmSync(folder, { recursive: true });
  }
}

const cases = {
  "compressed frames": { headers: { "Accept-Encoding": "gzip" } },
  "polls on loopback": { watchSource: longPolls },
};
for (const [name, options] of Object.entries(cases))
  test(`${name} need no thread pool`, async (t) => {
    const agent = await startAgent();
    t.after(() => agent.terminate());
    await using client = createClient({ address: agent.base, ...options });
    const flag = client.kv.follow("flag", text);
    for (const [letter, run] of [
      ["a", (task: () => Promise<unknown>) => task()],
      ["b", withoutPool],
    ] as const)
      await run(async () => {
        assert.ok(await client.kv.put("flag", letter.repeat(3_000)));
        await eventually("the change arrives", () => !!flag.lookup().value?.startsWith(letter));
      });
  });
