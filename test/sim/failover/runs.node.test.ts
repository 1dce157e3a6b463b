// Clients with several addresses in the simulator, as with `npm run sim -- --failover`.
// Runner: repeats
import assert from "node:assert/strict";
import { test } from "node:test";
import { faultKinds } from "../faults/table.ts";
import { passes } from "../passes.ts";
import { makeScenario, type Scenario } from "../scenario.ts";

/** Each fault is its kind, start and length. */
function scenarioOf(chaosMs: number, ...faults: [string, number, number][]): Scenario {
  const usual = makeScenario(1, faultKinds, { failover: true, servers: 3, clients: 0, chaosMs, opsPerSecond: 10 });
  return {
    ...usual,
    settings: { ...usual.settings, joining: false, electionTimeoutMs: 1000, snapshotThreshold: 50, trailingLogs: 5 },
    faults: faults.map(([kind, atMs, forMs], seed) => ({ kind, atMs, forMs, seed })),
  };
}

test("simulator: with several addresses, no call fails and no lock is lost through lost replies and lost servers", async () => {
  const { fired } = await passes(
    scenarioOf(
      45_000,
      ["http-duplicate", 4000, 40_000],
      ["http-reply-lost", 4000, 8000],
      ["crash-leader", 10_000, 8000],
      ["net-isolate", 22_000, 8000],
      ["rolling-restart", 33_000, 3000],
    ),
  );
  for (const event of ["key-replayed", "http-duplicate", "crash-leader", "net-isolate", "rolling-restart"])
    assert.ok(fired.has(event), `the run never came to ${event}`);
  for (const event of ["call-unknown", "call-not-done", "lock-lost"]) assert.equal(fired.get(event) ?? 0, 0, event);
});

test("simulator: late requests and wrong clocks make no write happen twice, and the run replays", async () => {
  const clocks = [5000, 7000, 9000, 11_000].map((atMs): [string, number, number] => ["caller-clock-wrong", atMs, 0]);
  const scenario = scenarioOf(15_000, ["http-late", 4000, 11_000], ["http-reply-lost", 4000, 11_000], ...clocks);
  const { fired, hash } = await passes(scenario);
  for (const event of ["http-late", "key-expired"]) assert.ok(fired.has(event), `the run never came to ${event}`);
  assert.equal((await passes(scenario)).hash, hash, "the run does not replay");
});

test("simulator: short locks have one holder through partitions, elections, pauses and drifting clocks", async () => {
  const faults: [string, number, number][] = [
    ["clock-skew", 4000, 50_000],
    ["crash-leader", 10_000, 5000],
    ["net-halves", 22_000, 8000],
    ["freeze-leader", 36_000, 8000],
  ];
  const { fired } = await passes({ ...scenarioOf(55_000, ...faults), shortLocks: true });
  for (const event of ["lock", "lead", "semaphore", "expired", "destroyed"])
    assert.ok(fired.has(`short-${event}`), `the run never came to short-${event}`);
});
