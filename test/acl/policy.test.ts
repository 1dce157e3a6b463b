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
  ['{"key": [{"a": {"policy": "read",},},],}', "key=a read"],
  // Repeated keys, as Consul 1.23 reads them.
  ['{"acl": "deny", "ACL": "write", "acl": "read"}', "acl* read"],
  ['{"acl": "write", "acl": null, "mesh": 1, "mesh": "read"}', "mesh* read"],
  ['{"acl": "write", "acl": "read"', "acl* read"],
  ['{"key": {"a": {"policy": "deny"}}, "key": {"a": {"policy": "write"}}, "key": {}}', "key=a deny, key=a write"],
  ['{"key": {"a": {"policy": "deny"}, "a": [{"policy": "write"}]}}', "key=a deny, key=a write"],
  ['{"key": {"a": {"policy": "write", "Policy": "nonsense", "policy": "read"}}}', "key=a read"],
  ['key "a" { policy = "read" POLICY = "write" "policy" = "list" }', "key=a list"],
  ['key "a" { policy = "deny" } key = { b { policy = "read" } } x = 1 x { }', "key=a deny, key=b read"],
];

test("the ACL policy parser accepts HCL, JSON and Consul's syntax quirks", () => {
  for (const [source, rules] of ACCEPTED) assert.equal(summary(source), rules, source);
});

test("the ACL policy parser refuses invalid rules and says why", () => {
  const cases: [string, RegExp][] = [
    [
      'key "a" { policy = "sideways" }',
      /^Invalid key policy: key "a" \{ policy = "sideways" \}: set policy to "read", "write", "list" or "deny"$/,
    ],
    ['service "a" { policy = "list" }', /set policy to/],
    ['node_prefix "a" { }', /^Invalid node_prefix policy/],
    ['service "a" { policy = "read" intentions = "all" }', /set intentions to/],
    ['acl = "list"', /^Invalid acl policy: "list"$/],
    ['acl { policy = "read" }', /must be a string/],
    ['key = "read"', /write key rules as/],
    ['key { policy = "read" }', /write key rules as/],
    ["key a {", /At 1:8/],
    ['{"acl": true, "acl": "read"}', /must be a string/],
    ['{"x": [[1]], "x": 1, "acl": "write"}', /inside another list/],
    ['{"acl": "read" "mesh": "deny"}', /expected ','/],
  ];
  for (const [source, message] of cases) assert.throws(() => parsePolicy(source), { code: "refused", message }, source);
});

test("a duplicate HCL argument is refused in a new policy but tolerated in a stored policy", () => {
  const cases: [string, string][] = [
    ['operator = "write"\noperator = "read"', "operator* read"],
    ['key "a" { policy = "deny" Policy = "write" policy = "read" }', "key=a read"],
    ['key = { a { policy = "deny" } } key = { b { policy = "read" } }', "key=a deny, key=b read"],
  ];
  for (const [source, rules] of cases) {
    assert.throws(() => parsePolicy(source, { isNew: true }), { code: "refused", message: /once/ }, source);
    assert.equal(summary(source), rules);
  }
  for (const [source] of ACCEPTED) parsePolicy(source, { isNew: true });
});

test("parsing a corrupted ACL policy never throws an unexpected error", () => {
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
