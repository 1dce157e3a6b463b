// Compares an agent process on each runtime with every recorded answer of a real Consul. Command lines run only on
// Node. differences.md lists and explains the deliberate differences, which may be at most 3% of the steps.
//
// CONFORMANCE_RUNTIMES=node,bun and CONFORMANCE_AREAS=kv,dns select a subset.
// Runner: 1 core
import assert from "node:assert/strict";
import { availableParallelism } from "node:os";
import { describe, test } from "node:test";
import { type RuntimeName, RUNTIMES, toolCommand } from "../../support/process.ts";
import { acceptedDifferences } from "./accepted.ts";
import { isAclArea, type Outcome, replayArea } from "./replay.ts";
import { type Area, areaNames, loadArea } from "./scenario.ts";

const ACCEPTED_SHARE_MAX = 0.03;

/** This area starts hundreds of processes. test/system/outside-tools and test/system/package run the same program on the other runtimes. */
const ONLY_ON_NODE: readonly string[] = ["cli"];

const runtimes = (process.env.CONFORMANCE_RUNTIMES?.split(",") as RuntimeName[] | undefined) ?? RUNTIMES;
const areas: Area[] = [];
for (const name of process.env.CONFORMANCE_AREAS?.split(",") ?? areaNames())
  if (!isAclArea(name)) areas.push(await loadArea(name));
const accepted = acceptedDifferences();
const outcomes: (Outcome & { runtime: RuntimeName })[] = [];

describe("conformance", { concurrency: Math.max(2, availableParallelism()) }, () => {
  for (const runtime of runtimes) {
    for (const area of areas) {
      if (runtime !== "node" && ONLY_ON_NODE.includes(area.name) && runtimes.length > 1) continue;
      test(`conformance: ${area.name} on ${runtime}: answers match a real Consul's`, async (t) => {
        const found = await replayArea(area, toolCommand(runtime));
        for (const outcome of found) outcomes.push({ ...outcome, runtime });
        for (const scenario of area.scenarios) {
          await t.test(scenario.name, () => {
            const wrong = found.filter(
              ({ scenario: name, id, differences }) =>
                name === scenario.name && differences.length > 0 && !accepted.has(`${area.name}: ${id}`),
            );
            assert.equal(
              wrong.length,
              0,
              wrong.map(({ id, differences }) => `${id}\n  ${differences.slice(0, 4).join("\n  ")}`).join("\n"),
            );
          });
        }
      });
    }
  }
});

for (const runtime of runtimes) {
  test(`conformance: on ${runtime}, at most 3% of the steps are listed as accepted differences`, () => {
    const all = outcomes.filter((outcome) => outcome.runtime === runtime);
    const differing = all.filter(
      ({ area, id, differences }) => differences.length > 0 && accepted.has(`${area}: ${id}`),
    );
    assert.ok(all.length > 0, "steps were compared");
    assert.ok(differing.length <= all.length * ACCEPTED_SHARE_MAX, `${differing.length} of ${all.length}`);
  });
}

test("conformance: every step that is listed as an accepted difference still differs from Consul", () => {
  const names = new Set(areas.map(({ name }) => name));
  const listed = [...accepted.keys()].filter((step) => names.has(step.slice(0, step.indexOf(":"))));
  const needless = listed.filter(
    (step) => !outcomes.some(({ area, id, differences }) => `${area}: ${id}` === step && differences.length > 0),
  );
  assert.deepEqual(needless, [], "listed in differences.md, but answered as recorded, or no step at all");
});
