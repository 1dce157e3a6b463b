// Clients with several addresses under random faults, also beside the real 0.8.0.
import assert from "node:assert/strict";
import { test } from "node:test";
import { faultKinds } from "../faults/table.ts";
import { passes } from "../passes.ts";
import { makeScenario } from "../scenario.ts";

/** Long enough for results to expire. */
const WISHES = { failover: true, chaosMs: 100_000, opsPerSecond: 10 } as const;

for (let seed = 1; seed <= 8; seed++)
  test(`simulator: with several addresses, seed ${seed} writes each call at most once`, async () => {
    await passes(makeScenario(seed, faultKinds, WISHES));
  });

for (const oldAgent of ["client", "server"] as const)
  test(`simulator: with a ${oldAgent} agent of 0.8.0 among the addresses, each call writes at most once`, async () => {
    const events = new Set<string>();
    for (let seed = 1; seed <= 3; seed++) {
      const { fired } = await passes({ ...makeScenario(seed, faultKinds, WISHES), oldAgent });
      for (const event of fired.keys()) events.add(event);
    }
    for (const event of ["key-at-old-agent", "key-replayed"]) assert.ok(events.has(event), `no run came to ${event}`);
  });

for (let seed = 1; seed <= 4; seed++)
  test(`simulator: with seed ${seed}, short locks never have two holders`, async () => {
    await passes(makeScenario(seed, faultKinds, { ...WISHES, shortLocks: true }));
  });
