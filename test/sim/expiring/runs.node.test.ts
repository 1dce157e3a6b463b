// Expiring keys and counters in the simulator, as with `npm run sim -- --expiring`.
// Runner: repeats
import assert from "node:assert/strict";
import { test } from "node:test";
import { faultKinds } from "../faults/table.ts";
import { passes } from "../passes.ts";
import { makeScenario } from "../scenario.ts";

test("simulator: keys expire and counters stay exact while leaders crash and clocks jump", async () => {
  const kinds = ["crash-leader", "net-reply-loss", "clock-skew", "clock-wall-forward", "clock-wall-back"];
  const wishes = { expiring: true, servers: 3, chaosMs: 100_000, opsPerSecond: 10, kinds } as const;
  const { fired } = await passes(makeScenario(3, faultKinds, wishes));
  for (const event of ["crash-leader", "clock-wall-forward", "key-swept", "code-taken"])
    assert.ok(fired.has(event), `the run never had ${event}`);
});
