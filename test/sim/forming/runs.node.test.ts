// Mixed values of `bootstrap_expect` in the simulator, as with `npm run sim -- --forming`.
// Runner: repeats
import assert from "node:assert/strict";
import { test } from "node:test";
import { faultKinds } from "../faults/table.ts";
import { passes } from "../passes.ts";
import { makeScenario } from "../scenario.ts";

for (const expects of [
  [3, 0, 0],
  [3, 3, 3, 3, 3],
  [0, 0, 3, 0, 0],
  [3, 5, 0, 3],
])
  test(`simulator: servers that expect ${expects.join()} form one cluster under partitions`, async () => {
    let cuts = 0;
    for (const seed of [1, 2]) {
      const scenario = makeScenario(seed, faultKinds, { forming: true, servers: expects.length });
      cuts += (await passes({ ...scenario, expects })).fired.get("forming-cut") ?? 0;
    }
    assert.ok(cuts > 0, "no run had a partition");
  });

for (const [seed, expects, oldServers] of [
  [1, [3, 0, 0], [0]],
  [2, [3, 0, 0], [1, 2]],
  [3, [3, 3, 3, 3, 3], [0, 3]],
] as const)
  test(`simulator: servers that expect ${expects.join()} form one cluster, with ${oldServers.length} of 0.8.0`, async () => {
    const scenario = makeScenario(seed, faultKinds, { forming: true, servers: expects.length });
    const { fired } = await passes({ ...scenario, expects, oldServers });
    assert.equal(fired.get("forming-old-server"), oldServers.length);
    assert.ok(fired.has("forming-cut"), "the run had no partition");
  });
