// Invitations and renewals in the simulator. `npm run sim -- --setup --seed N --seconds 40` replays such a run.
// Runner: repeats
import assert from "node:assert/strict";
import { test } from "node:test";
import { faultKinds } from "../faults/table.ts";
import { passes } from "../passes.ts";
import { makeScenario } from "../scenario.ts";

const run = (seed: number) => passes(makeScenario(seed, faultKinds, { setup: true, servers: 3, chaosMs: 40_000 }));

test("simulator: machines join and renew certificates under faults, and runs are deterministic", async () => {
  const outcomes = [await run(1), await run(2), await run(3)];
  const fired = new Set(outcomes.flatMap((outcome) => [...outcome.fired.keys()]));
  for (const event of ["join-repeated", "join-used-up", "join-expired", "join-deleted", "client-renewed-late"])
    assert.ok(fired.has(event), `no run came to ${event}`);
  assert.equal((await run(3)).hash, outcomes[2].hash);
});

test("simulator: after restores, elections, restarts and deletions, strangers and deleted tokens get 403", async () => {
  const wishes = { setup: true, restores: true, servers: 3, chaosMs: 40_000 } as const;
  const outcomes = [
    await passes(makeScenario(1, faultKinds, wishes)),
    await passes(makeScenario(2, faultKinds, wishes)),
  ];
  const fired = new Set(outcomes.flatMap((outcome) => [...outcome.fired.keys()]));
  for (const event of ["restore-keep", "restore-merge", "restore-left-tokens-out", "first-token-deleted"])
    assert.ok(fired.has(event), `no run came to ${event}`);
});
