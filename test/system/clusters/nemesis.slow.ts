// A short run of nemesis.ts. Real servers are paused, killed and cut off under load, and the clients' history must be
// linearizable. Longer runs are started manually.
import assert from "node:assert/strict";
import { test } from "node:test";
import { HUNG_MS } from "../../support/eventually.ts";
import type { RuntimeName } from "../../support/process.ts";
import { FAULTS, needsNetwork, nemesis } from "./nemesis.ts";
import { whyNoNetwork } from "./network.ts";
import { assertUnlessBusy } from "../../support/time-bounds.ts";

const why = whyNoNetwork();

const RUNS: readonly (readonly [runtimes: readonly RuntimeName[], faults: readonly string[]])[] = [
  [
    ["node", "bun", "deno"],
    ["pause-leader", "kill-leader", "transfer"],
  ],
  [
    ["node", "bun", "deno"],
    ["slow-disk-leader", "full-disk-leader", "full-disk-any", "clock-forward", "clock-back"],
  ],
  [
    ["node", "bun", "deno"],
    ["isolate-leader", "deaf-leader", "mute-leader"],
  ],
  [
    ["bun", "bun", "bun", "bun", "bun"],
    ["ring", "halves"],
  ],
];

for (const [runtimes, faults] of RUNS)
  test(
    `${faults.join(", ")} on ${runtimes.join(", ")}: the history is linearizable, and the cluster recovers`,
    { timeout: HUNG_MS, skip: faults.some(needsNetwork) ? (why ?? false) : false },
    async () => {
      assert.deepEqual(
        faults.filter((name) => !FAULTS.includes(name)),
        [],
      );
      const result = await nemesis({ runtimes, faults, seed: 1 });
      assert.deepEqual(result.faults, []);
      assert.equal(result.happened.size, faults.length);
      assertUnlessBusy(result.answered > 20 * faults.length, `${result.answered} operations were answered`);
    },
  );
