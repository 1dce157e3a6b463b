import assert from "node:assert/strict";
import { test } from "node:test";
import { anonymousToken, builtinPolicies } from "../../src/acl/builtin-records.ts";
import { type Identities, normalizeIdentities } from "../../src/acl/identities.ts";
import {
  isIdentityName,
  validateAuthMethodName,
  validatePolicyName,
  validateRoleName,
} from "../../src/acl/name-rules.ts";
import { mergePolicies, parsePolicy, targetOf } from "../../src/acl/policy.ts";
import { previewTemplate } from "../../src/acl/template-preview.ts";
import { POLICY_TEMPLATES, renderTemplate } from "../../src/acl/templates.ts";

test("the built-in ACL records have the same hashes as in Consul", () => {
  assert.deepEqual(
    [...builtinPolicies(), anonymousToken(0)].map((record) => record.Hash),
    [
      "+TzVGrd3uSVx3Bl8FV5O0BsKc1idAee6ZpEw9WDfaW8=",
      "4jtyawyzzig+Ys5HfPI91O3UHLHiXtPlNG7aHEmlesk=",
      "RNVFSWnfd5DUOuB8vplp+imivlIna3fKQVnkUHh21cA=",
    ],
  );
});

test("each templated policy produces its documented rules", () => {
  const rulesOf = (name: string): string =>
    mergePolicies([parsePolicy(previewTemplate(name, { name: "x" }).Rules)])
      .filter((rule) => rule.resource !== "intention")
      .map((rule) => `${targetOf(rule)} ${rule.disposition}`)
      .join(", ");
  assert.deepEqual(Object.fromEntries(Array.from(POLICY_TEMPLATES.keys(), (name) => [name, rulesOf(name)])), {
    "builtin/api-gateway": "mesh* read, node* read, service* read, service=x write",
    "builtin/dns": "node* read, query* read, service* read",
    "builtin/node": "node=x write, service* read",
    "builtin/nomad-client": "agent* read, key* read, node* read, service* write",
    "builtin/nomad-server": "acl* write, agent* read, node* read, service* write",
    "builtin/service": "node* read, service* read, service=x write, service=x-sidecar-proxy write",
  });
});

test("a templated policy with an invalid name produces no rules", () => {
  for (const name of ["", "Upper", 'x" { policy = "write" } service "y']) {
    assert.throws(() => previewTemplate("builtin/service", { name }), { code: "invalid-request" });
    assert.equal(renderTemplate("builtin/service", name), "");
  }
  assert.throws(() => previewTemplate("none", undefined), /"none" does not exist/);
});

test("the API gateway's policy template accepts unusual names unless they could inject a rule", () => {
  assert.match(renderTemplate("builtin/api-gateway", "Edge.1 é"), /^service "Edge.1 é" \{$/m);
  for (const name of ["", "*", 'x" { policy = "write" } service "y', "x\\", "$`", "${x}", "x\ny"])
    assert.equal(renderTemplate("builtin/api-gateway", name), "", name);
});

test("the names of ACL records are validated for length and characters", () => {
  for (const [validate, most] of [
    [validatePolicyName, 128],
    [validateRoleName, 256],
    [validateAuthMethodName, 128],
  ] as const) {
    validate("A-_1".padEnd(most, "x"));
    assert.throws(() => validate(""), /no Name is set/);
    for (const name of ["x".repeat(most + 1), "a b", "a\n", "/a", "builtin/a", "a/b/c"])
      assert.throws(() => validate(name), /invalid Name/);
  }
  validatePolicyName("team/reads");
  assert.ok(["a", "a_b-1", "a".repeat(256)].every(isIdentityName));
  assert.ok(!["", "-a", "a_", "A", "a.b", "a".repeat(257)].some(isIdentityName));
});

test("duplicate ACL identities are merged, and invalid identities are refused", () => {
  const web = { ServiceName: "web", Datacenters: ["dc1"] };
  const dns = { TemplateName: "builtin/dns" };
  const given = { ServiceIdentities: [{ ServiceName: "web" }, web], NodeIdentities: [], TemplatedPolicies: [dns, dns] };
  assert.deepEqual(normalizeIdentities(given, "role"), {
    ServiceIdentities: [web],
    TemplatedPolicies: [{ TemplateID: "00000000-0000-0000-0000-000000000005", ...dns }],
  });
  const cases: [Identities, RegExp][] = [
    [{ ServiceIdentities: [web] }, /on a local token/],
    [{ ServiceIdentities: [{ ServiceName: "-web" }] }, /"-web" has an invalid name/],
    [{ NodeIdentities: [{ NodeName: "n1", Datacenter: "" }] }, /missing the datacenter field on this token/],
    [{ NodeIdentities: [{ NodeName: "N1", Datacenter: "dc1" }] }, /invalid name/],
    [{ TemplatedPolicies: [{ TemplateName: "none" }] }, /no such ACL templated policy/],
    [{ TemplatedPolicies: [{ TemplateName: "builtin/node" }] }, /name is required/],
  ];
  for (const [bad, message] of cases) assert.throws(() => normalizeIdentities(bad, "token", true), message);
});
