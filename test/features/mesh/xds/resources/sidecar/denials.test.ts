// The corners of what denies. test/system/sidecars/denials.slow.ts has the main cases, with real sidecars.
import assert from "node:assert/strict";
import { test } from "node:test";
import { sidecarsAllow } from "../../../../../../src/features/mesh/actions/settings.ts";
import { wholeMatcher } from "../../../../../../src/features/mesh/xds/resources/envoy-values.ts";
import { itemPattern } from "../../../../../../src/features/mesh/xds/resources/sidecar/header-lists.ts";
import { testConfig } from "../../../../../support/agent.ts";

test("sidecars deny by default if their agent or the servers do, unless the servers override an ACL default", () => {
  const [off, on] = [false, true].map((enabled) => ({ acl: { enabled, default_policy: "deny" } }));
  const unset = false;
  const explicit = true;
  for (const [settings, defaultAllow, isExplicit, allows] of [
    [{}, true, unset, true],
    [{ default_intention_policy: "allow" }, false, explicit, false],
    [{ default_intention_policy: "deny" }, true, explicit, false],
    [{ ...off, default_intention_policy: "allow" }, true, unset, true],
    [off, true, unset, false],
    [on, true, unset, false],
    [on, true, explicit, true],
  ] as const) {
    const servers = { isEnabled: true, defaultAllow, isExplicit };
    assert.equal(
      sidecarsAllow(testConfig({ settings: { ...settings } }), servers),
      allows,
      JSON.stringify([settings, servers]),
    );
  }
});

test("a header's value is found among the items of a list, and nowhere else", () => {
  for (const [condition, found, passed] of [
    [{ Exact: "a.b" }, ["x ,a.b\t, y"], ["axb", "a.bc, d"]],
    [{ Exact: "a, b" }, ["a,b", "x,a ,, b"], ["a b", "a,c,b"]],
    [{ Regex: "^(a|b)$" }, ["x, a, y"], ["ab, x"]],
    [{ Regex: "\\Aa\\z|(?:^b$)" }, ["x, a, y", "x, b, y"], ["xa, bx"]],
    [{ Regex: ".*(^|-)a" }, ["x-a, y"], ["xa"]],
    [{ Regex: "[^$]\\$|\\Q^a" }, ["x, 1$, y", "x, ^a, y"], ["a", "$$"]],
  ] as const) {
    const matches = wholeMatcher(itemPattern({ Name: "x", ...condition }))!;
    assert.deepEqual([...found, ...passed].filter(matches), found, JSON.stringify(condition));
  }
});
