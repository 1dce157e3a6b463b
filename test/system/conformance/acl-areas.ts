// Replays the recordings of the ACL areas. The suite "programs" has the quick ones on Node, and "slow" has the rest.
import assert from "node:assert/strict";
import { test } from "node:test";
import { type RuntimeName, toolCommand } from "../../support/process.ts";
import { acceptedDifferences } from "./accepted.ts";
import { isAclArea, replayArea } from "./replay.ts";
import { areaNames, loadArea } from "./scenario.ts";

export const ACL_AREAS: readonly string[] = areaNames().filter(isAclArea);
/** The areas that neither wait nor start a process for each step. */
export const QUICK_ACL_AREAS: readonly string[] = ["acl", "acl-login", "acl-off", "acl-policies", "acl-tokens"];

/** Declares a test: exactly the steps that differences.md lists differ from the recording. */
export function testAclArea(name: string, runtime: RuntimeName): void {
  test(`conformance: ${name} on ${runtime}: ACL answers match a real Consul's`, async () => {
    const area = await loadArea(name);
    const outcomes = await replayArea(area, toolCommand(runtime));
    const accepted = acceptedDifferences();
    assert.equal(outcomes.length, area.golden.size);
    const wrong = outcomes.filter(({ id, differences }) => differences.length > 0 !== accepted.has(`${name}: ${id}`));
    const lines = wrong.map(({ id, differences }) => `${id}: ${differences.join("; ") || "it no longer differs"}`);
    assert.ok(wrong.length === 0, lines.join("\n"));
  });
}
