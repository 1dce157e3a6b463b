import assert from "node:assert/strict";
import { test } from "node:test";
import { ANONYMOUS_ACCESSOR_ID } from "../../src/acl/builtin.ts";
import { explain, type Explanation } from "../../src/acl/explain.ts";
import { permissionDenied } from "../../src/acl/permission-denied.ts";
import { type Need, toRead, toWrite } from "../../src/acl/rights.ts";
import { RuleCache } from "../../src/acl/rule-cache.ts";
import { agentRecoveryRules, ALLOW_ALL, DENY_ALL, type RuleSettings } from "../../src/acl/rule-set.ts";
import { ruleSources, type TokenRecords } from "../../src/acl/rule-sources.ts";
import { finish } from "../../src/util/interruptible-work.ts";

const DENY: RuleSettings = { defaultPolicy: "deny", enableKeyListPolicy: false };
const LIST: Need = { resource: "key", name: "a", access: "list" };
const READ_A = 'key "a" { policy = "read" }';
const explainOne = (need: Need) => finish(explain([need], RECORDS, "dc1", DENY, new RuleCache()))[0]!;
const DENY_A = 'key "a" { policy = "deny" }';

test("CVE-2019-12291: an ACL rule on a key protects the key from a recursive delete", () => {
  const rules = new RuleCache().compile(['key_prefix "" { policy = "write" } key "a/b" { policy = "deny" }'], DENY);
  assert.equal(rules.meets({ ...toWrite("key", "a"), scope: "prefix" }), false);
  assert.equal(rules.meets({ ...toWrite("key", "a/c"), scope: "prefix" }), true);
});

test("listing keys needs the list permission only when enable_key_list_policy is set", () => {
  const cache = new RuleCache();
  assert.equal(cache.compile([], DENY).meets(LIST), true);
  assert.equal(cache.compile([], DENY).allows("key", "a", "list"), false);
  assert.equal(cache.compile([], { ...DENY, enableKeyListPolicy: true }).meets(LIST), false);
});

test("the built-in rule sets for agent recovery, allow-all and deny-all grant the expected rights", () => {
  const needs = [
    toWrite("agent", 'N"1'),
    toRead("node", "x"),
    toRead("agent", "x"),
    toWrite("node", 'N"1'),
    LIST,
    toRead("acl"),
  ];
  assert.deepEqual(
    needs.filter((need) => agentRecoveryRules('N"1').meets(need)),
    needs.slice(0, 2),
  );
  assert.deepEqual(
    needs.filter((need) => ALLOW_ALL.meets(need)),
    needs.slice(0, -1),
  );
  assert.ok(!needs.some((need) => DENY_ALL.meets(need)));
});

test("identical ACL rules share a cached rule set, whose fingerprint survives eviction", () => {
  const cache = new RuleCache(8);
  const first = cache.compile([READ_A, DENY_A], DENY);
  assert.equal(cache.compile([DENY_A, READ_A], DENY), first);
  assert.equal(cache.compile(['{"key": {"a": {"policy": "deny"}}}'], DENY), first);
  assert.notEqual(cache.compile([READ_A], DENY).fingerprint, first.fingerprint);
  for (let n = 0; n < 9; n += 1) cache.compile([`key "${n}" { policy = "read" }`], DENY);
  const again = cache.compile([READ_A, DENY_A], DENY);
  assert.notEqual(again, first);
  assert.equal(again.fingerprint, first.fingerprint);
  assert.throws(() => cache.compile([READ_A, "key {"], DENY), { code: "refused" });
});

const reads = { ID: "1", Name: "reads", Rules: READ_A };
const denies = { ID: "2", Name: "denies", Rules: DENY_A, Datacenters: ["dc1"] };
const ops = { ID: "3", Name: "ops", Policies: [denies], NodeIdentities: [{ NodeName: "n1", Datacenter: "dc2" }] };
const RECORDS: TokenRecords = {
  token: {
    Policies: [reads, { ID: "4", Name: "deleted" }],
    Roles: [ops],
    ServiceIdentities: [{ ServiceName: "web", Datacenters: ["dc1"] }],
    TemplatedPolicies: [{ TemplateName: "builtin/dns", Datacenters: ["dc2"] }],
  },
  roles: [ops, { ID: "5", Name: "unlinked", Policies: [reads] }],
  policies: [reads, denies, { ID: "6", Name: "unlinked", Rules: 'acl = "write"' }],
};

test("a token's rules come only from linked policies and identities that apply to the datacenter", () => {
  const names = (datacenter: string): string[] => ruleSources(RECORDS, datacenter).map(({ origin }) => origin.name);
  assert.deepEqual(names("dc1"), ["reads", "web", "denies"]);
  assert.deepEqual(names("dc2"), ["reads", "builtin/dns", "n1"]);
});

test("an ACL explanation names the deciding rule and its source, or the deciding setting", () => {
  const cases: [Need, boolean, string][] = [
    [toRead("key", "a"), false, `${DENY_A} in policy "denies" of role "ops"`],
    [
      { ...toRead("acl"), or: toRead("intention", "web") },
      true,
      'service "web" { policy = "write" } in service identity "web"',
    ],
    [toRead("mesh"), false, 'no rule decides, and default_policy is "deny"'],
    [toRead("acl"), false, "no rule decides, and default_policy does not apply to acl"],
    [LIST, true, "enable_key_list_policy is off, so listing keys needs no rule"],
  ];
  for (const [need, ...wanted] of cases) {
    const { isAllowed, reason } = explainOne(need);
    assert.deepEqual([isAllowed, reason], wanted);
  }
  const { overridden } = explainOne(toRead("key", "a"));
  assert.deepEqual(overridden, [{ kind: "policy", name: "reads", rule: READ_A }]);
});

test("64 questions read a token's 10,000 rules once, in steps", () => {
  const policies = Array.from({ length: 10 }, (_, ID) => ({
    ID: `${ID}`,
    Name: `p${ID}`,
    Rules: Array.from({ length: 1000 }, (_rule, at) => `key "${ID}/${at}" { policy = "read" }`).join("\n"),
  }));
  const records = { token: { Policies: policies }, roles: [], policies } as unknown as TokenRecords;
  const calls: string[] = [];
  const cache = new (class extends RuleCache {
    override parsed(text: string) {
      calls.push("parse");
      return super.parsed(text);
    }
    override compile(texts: readonly string[], settings: RuleSettings) {
      calls.push("compile");
      return super.compile(texts, settings);
    }
  })();
  const needs = Array.from({ length: 64 }, (_, at) => toRead("key", `${at % 10}/${at}`));
  const steps = [...explain(needs, records, "dc1", DENY, cache)];
  assert.deepEqual(calls, [...policies.map(() => "parse"), "compile"]);
  assert.ok(steps.every((rows) => rows < 8192));
  assert.deepEqual(
    finish(explain(needs, records, "dc1", DENY, cache)).map(({ deciding }) => deciding.map(({ name }) => name).join()),
    needs.map((_, at) => `p${at % 10}`),
  );
});

test("a rule is cited once for each origin, and origins beyond 100 are counted", () => {
  const policies = [{ ID: "p", Name: "p", Rules: `${READ_A}\n`.repeat(1000) }];
  const roles = Array.from({ length: 150 }, (_, at) => ({ ID: `${at}`, Name: `r${at}`, Policies: policies }));
  const records = { token: { Roles: roles }, roles, policies } as unknown as TokenRecords;
  const [{ deciding, more }] = finish(explain([toRead("key", "a")], records, "dc1", DENY, new RuleCache())) as [
    Explanation,
  ];
  assert.deepEqual([deciding.length, deciding[1]!.role, more], [100, "r1", 50]);
});

test("the messages for denied permissions match Consul's", () => {
  assert.equal(
    permissionDenied("id", toWrite("key", "a/")).message,
    `Permission denied: token with AccessorID 'id' lacks permission 'key:write' on "a/"`,
  );
  assert.equal(
    permissionDenied(ANONYMOUS_ACCESSOR_ID, toRead("acl")).message,
    "Permission denied: anonymous token lacks permission 'acl:read'. " +
      "The anonymous token is used implicitly when a request does not specify a token.",
  );
});
