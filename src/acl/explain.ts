// Explains which rule grants or denies a permission, and where the token got that rule. Shared rule sets do not record
// where their rules came from, so this file compiles a separate rule set.
import { quote } from "../util/quote.ts";
import { parsePolicy, targetOf } from "./policy.ts";
import type { Need } from "./rights.ts";
import { RuleSet, type RuleSettings } from "./rule-set.ts";
import { type RuleOrigin, ruleSources, type TokenRecords } from "./rule-sources.ts";

/** A rule in HCL, and its origin. */
export interface CitedRule extends RuleOrigin {
  readonly rule: string;
}

/** Why a need is met or not. It is plain data. */
export interface Explanation {
  readonly isAllowed: boolean;
  /** The first alternative that is met, or else the need itself. */
  readonly need: Need;
  /** The deciding rule, once for each origin. Empty if a setting decides. */
  readonly deciding: readonly CitedRule[];
  /** The rules for the same name or prefix that the deciding rule overrides. */
  readonly overridden: readonly CitedRule[];
  /** The cause, in one line. */
  readonly reason: string;
}

/** Explains what `RuleSet.meets` answers for a token. @throws OperationalError `refused` if a policy does not parse. */
export function explain(asked: Need, records: TokenRecords, datacenter: string, settings: RuleSettings): Explanation {
  const sources = ruleSources(records, datacenter).map(({ origin, rules }) => ({ origin, policy: parsePolicy(rules) }));
  const rules = new RuleSet(
    sources.map(({ policy }) => policy),
    settings,
  );
  const choices = alternatives(asked);
  const need = choices.find((each) => rules.meets(each)) ?? choices[0]!;
  const deciding: CitedRule[] = [];
  const overridden: CitedRule[] = [];
  const because = (reason: string): Explanation => ({
    isAllowed: rules.meets(need),
    need,
    deciding,
    overridden,
    reason,
  });

  if (rules.waives(need)) return because("enable_key_list_policy is off, so listing keys needs no rule");
  const winner = rules.decidingRule(need.resource, need.name, need.access, need.scope);
  if (winner === undefined) {
    const fallback = need.resource === "acl" ? "does not apply to acl" : `is ${quote(settings.defaultPolicy)}`;
    return because(`no rule decides, and default_policy ${fallback}`);
  }
  const target = targetOf(winner);
  for (const { origin, policy } of sources) {
    for (const rule of policy.filter((each) => targetOf(each) === target)) {
      (rule.rank === winner.rank ? deciding : overridden).push({ ...origin, rule: rule.text });
    }
  }
  const { rule, kind, name, role } = deciding[0]!;
  return because(`${rule} in ${kind} ${quote(name)}${role === undefined ? "" : ` of role ${quote(role)}`}`);
}

function alternatives({ or, ...need }: Need): Need[] {
  return or === undefined ? [need] : [need, ...alternatives(or)];
}
