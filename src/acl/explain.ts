// Explains which rule grants or denies a permission, and where the token got that rule. Shared rule sets do not record
// where their rules came from, so this file looks for the deciding ones in each policy, once for all questions.
import type { Work } from "../util/interruptible-work.ts";
import { quote } from "../util/quote.ts";
import { type ParsedPolicy, parsePolicy, type Rule, targetOf } from "./policy.ts";
import type { Need } from "./rights.ts";
import type { RuleCache } from "./rule-cache.ts";
import type { RuleSet, RuleSettings } from "./rule-set.ts";
import { type RuleOrigin, ruleSourcesInSteps, type TokenRecords } from "./rule-sources.ts";

/**
 * A rule can reach a token through many roles and policies. So an explanation cites at most this many deciding rules,
 * and as many overridden ones. Long rules are limited by their characters too.
 */
const CITED_MAX = 100;
const CITED_CHARS_MAX = 16_384;
/**
 * The work below yields its cost in rows, so that it can be spread over turns of the event loop. Parsing this many
 * characters of a policy takes about as long as handling one row.
 */
const ROW_CHARS = 8;
/** Looking at this many rules also counts as one row. */
const ROW_RULES = 8;

/** A rule in HCL, and its origin. */
export interface CitedRule extends RuleOrigin {
  readonly rule: string;
}

/** Why a need (a permission that a request requires) is met or not. It is plain data. */
export interface Explanation {
  readonly isAllowed: boolean;
  /** The first alternative that is met, or else the need itself. */
  readonly need: Need;
  /** The deciding rule, once for each origin. Empty if a setting decides. */
  readonly deciding: readonly CitedRule[];
  /** How many further origins `deciding` leaves out. */
  readonly more?: number;
  /** The rules for the same name or prefix that the deciding rule overrides. */
  readonly overridden: readonly CitedRule[];
  /** The cause, in one line. */
  readonly reason: string;
}

/** Explains what `RuleSet.meets` answers for a token. @throws OperationalError `refused` if a policy does not parse. */
export function* explain(
  asked: readonly Need[],
  records: TokenRecords,
  datacenter: string,
  settings: RuleSettings,
  cache: RuleCache,
): Work<Explanation[]> {
  const sources = yield* ruleSourcesInSteps(records, datacenter);
  const policies = new Map<string, ParsedPolicy>();
  for (const { origin, rules: text } of sources) {
    const isNew = !policies.has(text);
    // Thousands of identities would push the policies out of the cache.
    if (isNew) policies.set(text, origin.kind === "policy" ? cache.parsed(text) : parsePolicy(text));
    yield 1 + (isNew ? text.length / ROW_CHARS : 0);
  }
  yield* cache.prepare(records, datacenter) ?? [];
  const rules = cache.forToken(records, datacenter, settings);
  const ruleCount = [...policies.values()].reduce((sum, { length }) => sum + length, 0);
  const decisions: Decision[] = [];
  for (const need of asked) {
    decisions.push(decide(need, rules));
    yield 1 + ruleCount / ROW_RULES;
  }
  const targets = new Set(decisions.flatMap(({ winner }) => (winner === undefined ? [] : targetOf(winner))));
  const relevant = new Map<string, RulesByTarget>();
  for (const [text, policy] of policies) {
    relevant.set(text, rulesFor(targets, policy));
    yield 1 + policy.length / ROW_RULES;
  }
  const found = sources.map(({ origin, rules: text }) => ({ origin, byTarget: relevant.get(text)! }));
  const explanations: Explanation[] = [];
  for (const decision of decisions) {
    explanations.push(explanationOf(decision, found, settings));
    yield 1 + found.length / ROW_RULES;
  }
  return explanations;
}

interface Decision {
  readonly isAllowed: boolean;
  readonly need: Need;
  /** True if the need takes no rule: listing keys while `enable_key_list_policy` is off. */
  readonly isWaived: boolean;
  /** Undefined if a setting decides. */
  readonly winner: Rule | undefined;
}

function decide(asked: Need, rules: RuleSet): Decision {
  const choices = alternatives(asked);
  const met = choices.find((each) => rules.meets(each));
  const need = met ?? choices[0]!;
  const isWaived = rules.waives(need);
  const winner = isWaived ? undefined : rules.decidingRule(need.resource, need.name, need.access, need.scope);
  return { isAllowed: met !== undefined, need, isWaived, winner };
}

/** A policy's rules, by target and then by rank. A policy may repeat a rule thousands of times. */
type RulesByTarget = Map<string, Map<number, Rule>>;

function rulesFor(targets: ReadonlySet<string>, policy: ParsedPolicy): RulesByTarget {
  const byTarget: RulesByTarget = new Map();
  for (const rule of policy) {
    const target = targetOf(rule);
    if (!targets.has(target)) continue;
    byTarget.getOrInsertComputed(target, () => new Map()).getOrInsert(rule.rank, rule);
  }
  return byTarget;
}

function explanationOf(
  { isAllowed, need, isWaived, winner }: Decision,
  sources: readonly { origin: RuleOrigin; byTarget: RulesByTarget }[],
  { defaultPolicy }: RuleSettings,
): Explanation {
  if (winner === undefined) {
    const fallback = need.resource === "acl" ? "does not apply to acl" : `is ${quote(defaultPolicy)}`;
    const reason = isWaived
      ? "enable_key_list_policy is off, so listing keys needs no rule"
      : `no rule decides, and default_policy ${fallback}`;
    return { isAllowed, need, deciding: [], overridden: [], reason };
  }
  const target = targetOf(winner);
  const citedMax = Math.min(CITED_MAX, Math.ceil(CITED_CHARS_MAX / winner.text.length));
  const deciding: CitedRule[] = [];
  const overridden: CitedRule[] = [];
  let more = 0;
  for (const { origin, byTarget } of sources)
    for (const { rank, text } of byTarget.get(target)?.values() ?? []) {
      const cited = rank === winner.rank ? deciding : overridden;
      if (cited.length < citedMax) cited.push({ ...origin, rule: text });
      else if (cited === deciding) more += 1;
    }
  const { rule, kind, name, role } = deciding[0]!;
  const reason = `${rule} in ${kind} ${quote(name)}${role === undefined ? "" : ` of role ${quote(role)}`}`;
  return { isAllowed, need, deciding, ...(more > 0 && { more }), overridden, reason };
}

function alternatives({ or, ...need }: Need): Need[] {
  return or === undefined ? [need] : [need, ...alternatives(or)];
}
