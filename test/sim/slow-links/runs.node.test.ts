// Thin and far links in the simulator, as with `npm run sim -- --slow-links`.
// Runner: repeats
import assert from "node:assert/strict";
import { test } from "node:test";
import { faultKinds } from "../faults/table.ts";
import { passes } from "../passes.ts";
import { makeScenario } from "../scenario.ts";

for (const [seed, links, catchUp] of [
  [1, "five servers on links down to 256 kbit/s", "log"],
  [5, "two datacenters up to 600 ms apart", "log"],
  [14, "three servers on thin links", "snapshot"],
] as const)
  test(`simulator: large transfers end and disturb nothing, with ${links}`, async () => {
    const { fired } = await passes(makeScenario(seed, faultKinds, { slowLinks: true }));
    for (const kind of ["writes", "list", catchUp]) assert.ok(fired.has(`transfer-${kind}`), `no ${kind} was checked`);
  });

test("simulator: a large write that failed among faults is committed before small ones must be quick again", async () => {
  await passes(makeScenario(3270009972, faultKinds, { slowLinks: true }));
});
