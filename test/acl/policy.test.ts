import assert from "node:assert/strict";
import { test } from "node:test";
import { parsePolicy, targetOf } from "../../src/acl/policy.ts";
import { OperationalError } from "../../src/types/error.ts";
import { Random } from "../../src/util/random.ts";

const summary = (source: string): string =>
  parsePolicy(source)
    .map((rule) => `${targetOf(rule)} ${rule.disposition}`)
    .join(", ");

const ACCEPTED: [string, string][] = [
  ["", ""],
  ['# one\n// two\n/* three */ node "a" { policy = "read" }', "node=a read"],
  ['key_prefix "a/" { policy = "list" } operator = "write" mesh = ""', "operator* write, key*a/ list"],
  ['KEY "A" { Policy = "DENY" }', "key=A deny"],
  ['key = { "__proto__" = { policy = "read" } }', "key=__proto__ read"],
  ['zebra "a" { policy = "any" } intention "a" { policy = "write" }', ""],
  ['service "a" { policy = "write" }', "service=a write, intention=a read"],
  ['service "a" { policy = "WRITE" }', "service=a write, intention=a deny"],
  ['service "a" { policy = "deny" intentions = "write" }', "service=a deny, intention=a write"],
  ['{"key": [{"a\\"}": [{"policy": "read"}]}], "acl": "read", "x": [1, null]}', 'acl* read, key=a"} read'],
  ['{"key": ', ""],
  ['{"key": {"a": {"policy":"read"}}', "key=a read"],
  ['{"key": {"a": {"policy":"read"}, "b": {"policy":', "key=a read"],
];

test("policy: accepts both syntaxes and Consul's oddities", () => {
  for (const [source, rules] of ACCEPTED) assert.equal(summary(source), rules, source);
});

test("policy: refuses invalid rules and says why", () => {
  const cases: [string, RegExp][] = [
    ['key "a" { policy = "sideways" }', /^Invalid key policy: &acl.KeyRule\{Prefix:"a", Policy:"sideways", /],
    ['service "a" { policy = "list" }', /set policy to/],
    ['node_prefix "a" { }', /^Invalid node_prefix policy/],
    ['service "a" { policy = "read" intentions = "all" }', /set intentions to/],
    ['acl = "list"', /^Invalid acl policy: "list"$/],
    ['acl { policy = "read" }', /must be a string/],
    ['key = "read"', /write key rules as/],
    ['key { policy = "read" }', /write key rules as/],
    ["key a {", /At 1:8/],
    ['operator = "read"\noperator = "write"', /once/],
    ['key "a" { policy = "read" POLICY = "write" }', /once/],
    ['{"acl": "read" "mesh": "deny"}', /expected ','/],
    ['{"acl": "read", "acl": "deny"}', /duplicate key/],
  ];
  for (const [source, message] of cases) assert.throws(() => parsePolicy(source), { code: "refused", message }, source);
});

test("policy: damaged text gives frozen rules or a refusal, never another error", () => {
  const random = new Random(1);
  const pieces = [...'{}[]",:=\\#\n\0\ud800', "", "/*", "<<E\n", "${", "null", "1e999", "key", "[".repeat(99)];
  const outcomes = { parsed: 0, refused: 0 };
  for (let round = 0; round < 4000; round += 1) {
    let source = ACCEPTED[random.below(ACCEPTED.length)]![0];
    for (let edits = random.below(3); edits > 0; edits -= 1) {
      const at = random.below(source.length + 1);
      source = source.slice(0, at) + pieces[random.below(pieces.length)]! + source.slice(at + random.below(4));
    }
    if (random.below(3) === 0) source = source.slice(0, random.below(source.length + 1));
    try {
      const policy = parsePolicy(source);
      assert.ok(Object.isFrozen(policy) && policy.every(Object.isFrozen), "not frozen");
      outcomes.parsed += 1;
    } catch (error) {
      assert.ok(error instanceof OperationalError, `${JSON.stringify(source)}: ${String(error)}`);
      outcomes.refused += 1;
    }
  }
  assert.ok(outcomes.parsed > 500 && outcomes.refused > 500);
});
