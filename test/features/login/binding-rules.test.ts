import assert from "node:assert/strict";
import { test } from "node:test";
import { parseMethodConfig } from "../../../src/features/login/config-and-algorithms.ts";
import {
  bind,
  type BindContext,
  type Binding,
  validateBindingRule,
} from "../../../src/features/login/binding-rules.ts";
import { loadPatterns } from "../../../src/filter/regex.ts";

await loadPatterns();

const JWKSURL = "https://idp.test/keys";
const JWT = {
  Type: "jwt",
  Config: { JWKSURL, ClaimMappings: { sub: "user" }, ListClaimMappings: { groups: "groups" } },
};
const CACert = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----";
const KUBERNETES = { Type: "kubernetes", Config: { Host: "k8s.test", CACert, ServiceAccountJWT: "a.b.c" } };
const CONTEXT: BindContext = {
  datacenter: "dc2",
  roleByName: (Name) => (Name === "admins" ? { ID: "r", Name } : undefined),
  policyByName: (Name) => (Name === "team/audit" ? { ID: "p", Name } : undefined),
};
const rule = (BindType: string, BindName: string, Selector = ""): Binding => ({ BindType, BindName, Selector });

test("auth method: invalid types and configurations are refused with the reason", () => {
  const cases: [string, Record<string, unknown> | null, RegExp][] = [
    ["aws-iam", {}, /AWS IAM/],
    ["oidc", {}, /Enterprise/],
    ["none", {}, /no such type/],
    ["jwt", null, /exactly one/],
    ["jwt", { JWKSURL, OIDCDiscoveryURL: JWKSURL }, /exactly one/],
    ["jwt", { JWTValidationPubKeys: ["no key"] }, /\[0\] must be a PUBLIC KEY/],
    ["jwt", { JWKSURL: "idp.test" }, /http or https/],
    ["jwt", { JWKSURL, JWKSCACert: "x" }, /certificates in PEM/],
    ["jwt", { JWKSURL, OIDCDiscoveryCACert: CACert }, /only be set together/],
    ["jwt", { JWKSURL, JWTSupportedAlgs: ["HS256"] }, /choose from/],
    ["jwt", { JWKSURL, BoundIsuer: "x" }, /unknown field "BoundIsuer"/],
    ["jwt", { JWKSURL, ClockSkewLeeway: "soon" }, /duration/],
    ["jwt", { JWKSURL, ClaimMappings: { a: "x", b: "x" } }, /more than one claim/],
    ["kubernetes", {}, /Host is required/],
    ["kubernetes", { ...KUBERNETES.Config, ServiceAccountJWT: "x" }, /not a valid JWT$/],
  ];
  for (const [Type, Config, message] of cases)
    assert.throws(() => parseMethodConfig({ Type, Config }), { code: "refused", message });
});

test("a binding rule is validated against its auth method", () => {
  validateBindingRule(rule("service", "a-${ value.user }", "value.none == 1"), JWT);
  validateBindingRule(rule("templated-policy", "builtin/dns"), JWT);
  const cases: [Binding, RegExp][] = [
    [rule("", "a"), /^Invalid Binding Rule: no BindType is set$/],
    [rule("role", ""), /^Invalid Binding Rule: no BindName is set$/],
    [rule("moon", "a"), /unknown BindType/],
    [rule("service", "${value.none}"), /offers \[value.user\]/],
    [rule("service", "${list.groups}"), /unknown variable/],
    [rule("node", "${value.user"), /valid node name/],
    [rule("role", "a", "serviceaccount.name == a"), /Selector is invalid/],
    [{ ...rule("service", "a"), BindVars: { name: "a" } }, /BindVars can only/],
    [rule("templated-policy", "none"), /must be one of/],
    [rule("templated-policy", "builtin/node"), /name is required/],
  ];
  for (const [bad, message] of cases) assert.throws(() => validateBindingRule(bad, JWT), { code: "refused", message });
});

test("a login token gets the grants of every matching binding rule, without duplicates", () => {
  const rules = [
    rule("service", "shop-${value.user}"),
    rule("service", "other", "value.user == deploy"),
    rule("node", "${value.user}", "admins in list.groups"),
    rule("role", "admins"),
    rule("role", "admins"),
    rule("role", "absent"),
    rule("policy", "team/${value.user}"),
    { ...rule("templated-policy", "builtin/node"), BindVars: { name: "${value.user}-1" } },
  ];
  assert.deepEqual(bind(JWT, rules, { value: { user: "Audit" }, list: { groups: ["admins"] } }, CONTEXT), {
    Policies: [{ ID: "p", Name: "team/audit" }],
    Roles: [{ ID: "r", Name: "admins" }],
    ServiceIdentities: [{ ServiceName: "shop-audit" }],
    NodeIdentities: [{ NodeName: "audit", Datacenter: "dc2" }],
    TemplatedPolicies: [
      {
        TemplateID: "00000000-0000-0000-0000-000000000004",
        TemplateName: "builtin/node",
        TemplateVariables: { name: "audit-1" },
      },
    ],
  });
  const byAccount = rule("service", "${serviceaccount.name}", "serviceaccount.namespace == shop");
  const serviceaccount = { namespace: "shop", name: "web", uid: "1" };
  assert.deepEqual(bind(KUBERNETES, [byAccount], { serviceaccount }, CONTEXT), {
    ServiceIdentities: [{ ServiceName: "web" }],
  });
});

test("a login fails if no binding rule matches or any bound name is invalid", () => {
  assert.throws(() => bind(JWT, [rule("role", "absent")], {}, CONTEXT), { code: "permission-denied" });
  const rules = [rule("role", "admins"), rule("service", "${value.user}")];
  for (const user of ["Not A Name", "", "\u212Aim"])
    assert.throws(() => bind(JWT, rules, { value: { user } }, CONTEXT), { code: "refused" });
});

test("a missing claim matches no value or pattern in a binding rule's selector", () => {
  assert.ok(bind(JWT, [rule("role", "admins", 'value.user != ""')], {}, CONTEXT).Roles);
  const byPattern = [rule("role", "admins", 'value.user matches "^a"')];
  assert.ok(bind(JWT, byPattern, { value: { user: "audit" } }, CONTEXT).Roles);
  assert.throws(() => bind(JWT, byPattern, {}, CONTEXT), { code: "permission-denied" });
});
