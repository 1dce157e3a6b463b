// The client in the simulator, as with `npm run sim -- --apps`.
// Runner: repeats
import assert from "node:assert/strict";
import { test } from "node:test";
import { faultKinds } from "../faults/table.ts";
import { passes } from "../passes.ts";
import { makeScenario } from "../scenario.ts";
import { appFaults } from "./faults.ts";

test("simulator: copies of an application keep their instances, one leader and an exact counter", async () => {
  const ofApps = appFaults.map(({ name }) => name);
  const kinds = [...ofApps, "crash-leader", "net-reply-loss"];
  const scenario = makeScenario(11, faultKinds, { apps: true, servers: 3, chaosMs: 100_000, opsPerSecond: 10, kinds });
  const { fired, hash } = await passes(scenario);
  for (const event of ofApps) assert.ok(fired.has(event), `the run never came to ${event}`);
  assert.ok(fired.get("app-leads") > 1, "the lead never moved");
  assert.equal((await passes(scenario)).hash, hash, "the run does not replay");
});

test("simulator: copies close cleanly after the leading copy's machine was replaced at the end of the faults", async () => {
  await passes(makeScenario(3303680459, faultKinds, { apps: true }));
});
