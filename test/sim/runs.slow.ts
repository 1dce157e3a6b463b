// Whole runs of the simulator: fixed seeds, the scenarios in files, and the same run on three runtimes.
// `.ci/run --all` does many more.
// Runner: 1 core, every change
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { faultKinds } from "./faults/table.ts";
import { CHAOS_MS, passes, seedPasses } from "./passes.ts";
import { makeScenario, type Scenario } from "./scenario.ts";

const SCENARIOS = new URL("scenarios/", import.meta.url);
const PROGRAM = fileURLToPath(new URL("main.ts", import.meta.url));

for (const seed of [4, 5, 6])
  test(`simulator: seed ${seed} passes all checks under its random faults`, () => seedPasses(seed));

test("simulator: a seed with two servers and a witness passes all checks", async () => {
  await passes(makeScenario(2, faultKinds, { witness: true, chaosMs: CHAOS_MS }));
});

test("simulator: a removed server returns after a leader had lost the cluster's ID", async () => {
  await passes(makeScenario(496502138, faultKinds, { witness: true }));
});

test("simulator: writes resume soon after a call with entries for the witness is lost", async () => {
  await passes(makeScenario(4135749812, faultKinds, { witness: true }));
});

test("simulator: a seed with agents that upgrade from 0.8.0 passes all checks", async () => {
  await passes(makeScenario(1, faultKinds, { upgrade: true, chaosMs: 2 * CHAOS_MS }));
});

test("simulator: a seed with ACLs on passes all checks", async () => {
  await passes(makeScenario(1, faultKinds, { acl: true, chaosMs: CHAOS_MS / 2, opsPerSecond: 10 }));
});

test("simulator: long lists sent in tiny pages match the store at the list's index", async () => {
  await passes(makeScenario(1, faultKinds, { wide: true, chaosMs: CHAOS_MS / 2, opsPerSecond: 10 }));
});

test("simulator: a history list says when the journal has dropped the changes of hot keys", async () => {
  await passes(makeScenario(1461115270, faultKinds, { wide: true }));
});

test("simulator: read replicas never vote, and every server ends with its configured role", async () => {
  await passes(makeScenario(1, faultKinds, { readReplicas: true, chaosMs: CHAOS_MS / 2, opsPerSecond: 10 }));
});

test("simulator: a new leader does not repeat a lock delay after the key was locked again", async () => {
  await passes(makeScenario(1482038859, faultKinds, { readReplicas: true }));
});

for (const name of readdirSync(SCENARIOS).filter((file) => file.endsWith(".json")))
  test(`simulator: scenario ${name} passes all checks`, async () => {
    await passes(JSON.parse(readFileSync(new URL(name, SCENARIOS), "utf8")) as Scenario);
  });

test("simulator: a run without faults keeps one leader throughout", async () => {
  const { fired, recoveryMs } = await passes(makeScenario(1, faultKinds, { kinds: [], chaosMs: CHAOS_MS / 3 }));
  assert.deepEqual([...fired], []);
  assert.ok(recoveryMs < 1000, String(recoveryMs));
});

test("simulator: a seed gives the same trace hash on Node, Bun and Deno", () => {
  const words = ["--seed", "26", "--seconds", "15", "--report"];
  const hashOf = (program: string, first: readonly string[]): string => {
    const { stdout, stderr } = spawnSync(program, [...first, PROGRAM, ...words], { encoding: "utf8" });
    const hash = /hash ([0-9a-f]{16})/.exec(stdout)?.[1];
    assert.ok(hash !== undefined, `${program}: ${stdout}${stderr}`);
    return hash;
  };
  const bin = (name: string): string => fileURLToPath(new URL(`../../node_modules/.bin/${name}`, import.meta.url));
  const node = hashOf(process.execPath, []);
  assert.equal(hashOf(bin("bun"), []), node, "Bun went another way");
  assert.equal(hashOf(bin("deno"), ["run", "-A", "--no-check"]), node, "Deno went another way");
});
