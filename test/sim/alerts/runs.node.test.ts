// Alerts in the simulator. `npm run sim -- --alerts --seed N --seconds 60 --servers 3 --ops 10` replays such a run.
// Runner: repeats
import assert from "node:assert/strict";
import { test } from "node:test";
import { faultKinds } from "../faults/table.ts";
import { CHAOS_MS, passes } from "../passes.ts";
import { makeScenario } from "../scenario.ts";

test("simulator: alerts reach faulty receivers in order, and close", async () => {
  const wishes = { alerts: true, servers: 3, chaosMs: CHAOS_MS, opsPerSecond: 10 } as const;
  const runs = [];
  for (const seed of [6, 13]) runs.push(await passes(makeScenario(seed, faultKinds, wishes)));
  for (const event of ["alert-opened", "alert-repeated", "alert-recovered", "alert-gone", "crash-leader"])
    assert.ok(
      runs.some(({ fired }) => fired.has(event)),
      `no run came to ${event}`,
    );
});
