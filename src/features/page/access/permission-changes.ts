// The difference between two sets of ACL rules, for the web UI's preview of a change. Every verdict comes from
// `RuleSet`, which also decides real requests. A verdict can change only at a name or a prefix that some rule mentions,
// so asking about those covers all names.
import type { ManyIdentities } from "../../../acl/many-identities.ts";
import { type ParsedPolicy, RESOURCES, type Rule } from "../../../acl/policy.ts";
import type { Resource } from "../../../acl/rights.ts";
import { RuleSet, type RuleSettings } from "../../../acl/rule-set.ts";
import type { AccessLevel, AccessTarget, PermissionChange } from "../../../types/acl-preview.ts";
import { sorted, type Work } from "../../../util/interruptible-work.ts";

const EXCEPTIONS_MAX = 3;
const LEVELS: readonly AccessLevel[] = ["none", "read", "list", "write"];

const isLoss = ({ Before, After }: PermissionChange): boolean => LEVELS.indexOf(After) < LEVELS.indexOf(Before);

/** What decides for a token, before or after a change. */
export interface Side {
  readonly policies: readonly ParsedPolicy[];
  readonly settings: RuleSettings;
  /** If the token has very many identities: those, and the rest of `policies`. */
  readonly parts?: readonly [ManyIdentities, readonly ParsedPolicy[]] | undefined;
}

const ruleSetOf = ({ policies, settings, parts }: Side): RuleSet =>
  new RuleSet(parts?.[1] ?? policies, settings, parts?.[0]);

/** What a token gains and loses. Losses come first. */
export function* permissionChanges(before: Side, after: Side): Work<PermissionChange[]> {
  const old = ruleSetOf(before);
  yield before.policies.reduce((sum, { length }) => sum + length, 0);
  const next = ruleSetOf(after);
  if (old.fingerprint === next.fingerprint) return [];
  const rules: Rule[] = [];
  for (const policy of new Set([...before.policies, ...after.policies])) {
    for (const rule of policy) rules.push(rule);
    yield policy.length;
  }
  const unused = yield* unusedCharacter(rules);
  const levelOf = (set: RuleSet, resource: Resource, { Name, IsPrefix }: AccessTarget): AccessLevel => {
    // No longer rule matches this name, so it stands for the rest of the prefix.
    const name = IsPrefix ? Name + unused : Name;
    if (set.allows(resource, name, "write")) return "write";
    if (resource === "key" && after.settings.enableKeyListPolicy && set.allows(resource, name, "list")) return "list";
    return set.allows(resource, name, "read") ? "read" : "none";
  };
  const changes: PermissionChange[] = [];
  for (const Resource of RESOURCES) {
    const rows: PermissionChange[] = [];
    for (const target of yield* targetsOf(rules.filter(({ resource }) => resource === Resource))) {
      const Before = levelOf(old, Resource, target);
      const After = levelOf(next, Resource, target);
      rows.push({ Resource, ...target, Before, After, Except: [], ExceptCount: 0 });
      yield 1;
    }
    for (const row of distinctFromParents(rows)) if (row.Before !== row.After) changes.push(row);
  }
  return [...changes.filter(isLoss), ...changes.filter((change) => !isLoss(change))];
}

function* unusedCharacter(rules: ParsedPolicy): Work<string> {
  const used = new Set<string>();
  for (const { name } of rules) {
    for (const character of name) used.add(character);
    yield 1;
  }
  let code = 0;
  while (used.has(String.fromCodePoint(code))) code += 1;
  return String.fromCodePoint(code);
}

/** The targets of the rules and the empty prefix. A prefix comes just before all that it covers. */
function* targetsOf(rules: ParsedPolicy): Work<AccessTarget[]> {
  const targets = yield* sorted(
    [{ name: "", isPrefix: true }, ...rules].map(({ name, isPrefix }) => ({ Name: name, IsPrefix: isPrefix })),
    (a, b) => (a.Name === b.Name ? Number(b.IsPrefix) - Number(a.IsPrefix) : a.Name < b.Name ? -1 : 1),
  );
  return targets.filter(
    ({ Name, IsPrefix }, at, all) => Name !== all[at - 1]?.Name || IsPrefix !== all[at - 1]?.IsPrefix,
  );
}

/** Drops each row that says the same as the prefix above it. The others become that prefix's exceptions. */
function distinctFromParents(rows: readonly PermissionChange[]): PermissionChange[] {
  const above: PermissionChange[] = [];
  return rows.filter((row) => {
    while (above.length > 0 && !row.Name.startsWith(above.at(-1)!.Name)) above.pop();
    const parent = above.at(-1);
    if (parent?.Before === row.Before && parent.After === row.After) return false;
    if (parent !== undefined && (parent.ExceptCount += 1) <= EXCEPTIONS_MAX)
      parent.Except.push({ Name: row.Name, IsPrefix: row.IsPrefix });
    if (row.IsPrefix) above.push(row);
    return true;
  });
}
