// Times and byte counts on slow links. test/system/slow-links has the same transfers between real processes.
// Runner: repeats
import assert from "node:assert/strict";
import { test } from "node:test";
import { runTrial } from "./lab.ts";
import { TRIALS } from "./trials.ts";

for (const trial of TRIALS)
  test(`simulator: ${trial.title}`, async (t) => {
    const { world, figures } = await runTrial(trial);
    t.diagnostic(figures.join("; "));
    assert.ifError(world.violation);
  });
