import assert from "node:assert/strict";
import { test } from "node:test";
import { explain } from "../../src/acl/explain.ts";
import type { Access, Need, Resource } from "../../src/acl/rights.ts";
import { RuleCache } from "../../src/acl/rule-cache.ts";
import type { RuleSettings } from "../../src/acl/rule-set.ts";
import { finish } from "../../src/util/interruptible-work.ts";
import { Random } from "../../src/util/random.ts";

interface Written {
  kind: string;
  name?: string;
  policy: string;
  intentions?: string;
}

const NAMES = ["", "a", "aa", "ab", "aba", "abb", "b", "A", "ü"];
const LEVELS = ["read", "write", "deny"];
const UNNAMED: Resource[] = ["acl", "operator", "mesh", "peering", "keyring"];
const GIVES: Record<string, Access[]> = {
  deny: [],
  write: ["read", "list", "write"],
  list: ["read", "list"],
  read: ["read"],
};

/** The naive model: it searches all rules for each question, and tries names one by one for a scope. */
function allows(rules: readonly Written[], need: Need, byDefault: boolean): boolean {
  const { resource, name, access, scope } = need;
  const allowsName = (each: string): boolean => allows(rules, { resource, name: each, access }, byDefault);
  // A name that ends in "~" has no exact rule, so it stands for all other names under its prefix.
  const samples = [name, ...NAMES].filter((each) => each !== "*").flatMap((each) => [each, `${each}~`]);
  if (scope === "any") return samples.some(allowsName);
  if (scope === "prefix") return samples.filter((each) => each.startsWith(name)).every(allowsName);
  if (resource === "intention" && name === "*")
    return access === "read" ? samples.some(allowsName) : samples.every(allowsName);

  const kind = resource === "intention" ? "service" : resource;
  let found = rules.filter((rule) => rule.kind === kind && (rule.name ?? name) === name);
  for (let length = name.length; found.length === 0 && length >= 0; length -= 1) {
    found = rules.filter((rule) => rule.kind === `${kind}_prefix` && rule.name === name.slice(0, length));
  }
  if (found.length === 0 && (kind === "mesh" || kind === "peering"))
    found = rules.filter((rule) => rule.kind === "operator");
  if (found.length === 0) return byDefault && kind !== "acl";
  const strongest = (field: keyof Written): string | undefined =>
    Object.keys(GIVES).find((level) => found.some((rule) => rule[field] === level));
  const policy = strongest("policy")!;
  const intentions = strongest("intentions") ?? (policy === "deny" ? "deny" : "read");
  return GIVES[resource === "intention" ? intentions : policy]!.includes(access);
}

function asHcl(rules: readonly Written[]): string {
  const line = ({ kind, name, policy, intentions = "" }: Written): string =>
    name === undefined
      ? `${kind} = "${policy}"`
      : `${kind} "${name}" { policy = "${policy}" intentions = "${intentions}" }`;
  return rules.map(line).join("\n");
}

function asJson(rules: readonly Written[]): string {
  const root: Record<string, string | unknown[]> = {};
  for (const { kind, name, ...body } of rules)
    root[kind] = name === undefined ? body.policy : [...(root[kind] ?? []), { [name]: body }];
  return JSON.stringify(root);
}

for (const [seed, capacity] of [
  [1, 4],
  [2, 4096],
] as const) {
  test(`ACL decisions for tokens that share policies match a naive model (cache of ${capacity})`, () => {
    const random = new Random(seed);
    const pick = <T>(items: readonly T[]): T => items[random.below(items.length)]!;
    const some = <T>(most: number, make: () => T): T[] => Array.from({ length: random.below(most + 1) }, make);
    const namedRule = (): Written => {
      const resource = pick(["key", "service", "node"]);
      const policy = pick(resource === "key" ? [...LEVELS, "list"] : LEVELS);
      return {
        kind: resource + pick(["", "_prefix"]),
        name: pick(NAMES),
        policy,
        intentions: pick([undefined, pick(LEVELS)]),
      };
    };
    const randomNeed = (): Need => {
      const resource = pick<Resource>(["key", "service", "intention", "node", pick(UNNAMED)]);
      const access = pick<Access>(resource === "key" ? ["read", "list", "write"] : ["read", "write"]);
      if (random.below(8) === 0) return { resource, access, name: "*" };
      const scope = pick([undefined, undefined, "prefix", "any"] as const);
      return {
        resource,
        access,
        name: pick(NAMES) + pick(["", "a", "z"]),
        scope,
        or: random.below(8) === 0 ? randomNeed() : undefined,
      };
    };
    const policies = Array.from({ length: 25 }, (_, n) => {
      const written = [...some(10, namedRule), { kind: pick(UNNAMED), policy: pick(LEVELS) }];
      return { ID: `${n}`, Name: `p${n}`, Rules: pick([asHcl, asJson])(written), written };
    });
    const cache = new RuleCache(capacity);
    // Compile all tokens first, so that damage to an earlier token's rules would show.
    const tokens = Array.from({ length: 150 }, () => {
      const settings: RuleSettings = {
        defaultPolicy: pick(["allow", "deny"]),
        enableKeyListPolicy: pick([true, false]),
      };
      const role = { ID: "r", Name: "r", Policies: some(2, () => pick(policies)) };
      const records = { token: { Policies: some(3, () => pick(policies)), Roles: [role] }, roles: [role], policies };
      return {
        settings,
        records,
        linked: [...records.token.Policies, ...role.Policies],
        rules: cache.forToken(records, "dc1", settings),
      };
    });
    for (const { settings, records, linked, rules } of tokens) {
      const written = linked.flatMap((policy) => policy.written);
      const meets = (need: Need): boolean =>
        (need.access === "list" && !settings.enableKeyListPolicy) ||
        allows(written, need, settings.defaultPolicy === "allow") ||
        (need.or !== undefined && meets(need.or));
      const needs = Array.from({ length: 40 }, randomNeed);
      const wrong = needs.find((need) => rules.meets(need) !== meets(need));
      assert.equal(wrong, undefined, `${JSON.stringify([wrong, settings])}\n${asHcl(written)}`);
      assert.equal(
        finish(explain([needs[0]!], records, "dc1", settings, new RuleCache()))[0]!.isAllowed,
        meets(needs[0]!),
      );
      const reversed = linked.map((policy) => policy.Rules).reverse();
      assert.equal(new RuleCache().compile(reversed, settings).fingerprint, rules.fingerprint);
    }
  });
}
