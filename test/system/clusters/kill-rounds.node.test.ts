// The short form of kill-rounds.ts, on each runtime.
import assert from "node:assert/strict";
import { test } from "node:test";
import { HUNG_MS } from "../../support/eventually.ts";
import { killRounds } from "./kill-rounds.ts";

for (const [runtime, rounds] of [
  ["node", 10],
  ["bun", 3],
  ["deno", 3],
] as const) {
  test(
    `no acknowledged write is lost in ${rounds} rounds of kill -9 under write load on ${runtime}`,
    { timeout: HUNG_MS },
    async () => {
      const result = await killRounds({
        runtime,
        rounds,
        snapshotsMin: 1,
        acknowledgedMin: rounds * 5 + 1,
        writers: 4,
        seed: 1,
      });
      assert.deepEqual(result.faults, []);
      assert.ok(result.rounds >= rounds);
      assert.ok(result.acknowledged > rounds * 5, `${result.acknowledged} writes were acknowledged`);
      assert.ok(result.snapshots > 0, "snapshots were taken meanwhile");
    },
  );
}
