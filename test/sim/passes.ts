// Runs a scenario as a test.
import assert from "node:assert/strict";
import { faultKinds } from "./faults/table.ts";
import { parties } from "./parties.ts";
import { makeScenario, type Scenario } from "./scenario.ts";
import { type Outcome, simulate } from "./simulate.ts";

/** How long faults happen in a run. */
export const CHAOS_MS = 60_000;

/** @throws if a checker finds a violation */
export async function passes(scenario: Scenario): Promise<Outcome> {
  const outcome = await simulate(scenario, { parties });
  const { violation } = outcome;
  assert.equal(violation, null, `seed ${scenario.seed}: ${violation?.checker}: ${violation?.message}`);
  return outcome;
}

/** `npm run sim -- --seed N --seconds 60` replays such a run. */
export async function seedPasses(seed: number): Promise<void> {
  const { operations } = await passes(makeScenario(seed, faultKinds, { chaosMs: CHAOS_MS }));
  assert.ok(operations > 20, `only ${operations} operations were answered`);
}
