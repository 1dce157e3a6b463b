// A few whole runs of the simulator. runs.slow.ts has more.
import { test } from "node:test";
import { seedPasses } from "./passes.ts";

for (const seed of [1, 2, 3])
  test(`simulator: seed ${seed} passes all checks under its random faults`, () => seedPasses(seed));
