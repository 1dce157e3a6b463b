// Parses and merges the rules of policies, in HCL or JSON. Rules are frozen, because many tokens share them.
// https://developer.hashicorp.com/consul/docs/reference/acl/rule
//
// Consul accepts an access level in any letter case, such as "Read", but merges only those in lower case. Here a level
// with capitals grants neither more than it does in Consul, nor more than it says. So "Deny" always denies.
import { OperationalError } from "../types/error.ts";
import { quote } from "../util/quote.ts";
import { PolicyText } from "./policy-text.ts";
import type { Access, Resource } from "./rights.ts";

/** The access that a rule grants. `write` includes `list`, which includes `read`. */
export type Disposition = Access | "deny";

/** One rule. A `service` block produces two rules: one for the service and one for its intentions. */
export interface Rule {
  readonly resource: Resource;
  /** A rule without a name, such as `operator`, is stored as the empty prefix. */
  readonly name: string;
  readonly isPrefix: boolean;
  readonly disposition: Disposition;
  /** Among rules for the same target, the highest rank wins. */
  readonly rank: number;
  /** Set if the rule grants nothing, and only limits what would be allowed without it. */
  readonly onlyLimits?: true;
  /** The rule in HCL, for explanations. */
  readonly text: string;
}

/** The rules of one policy. */
export type ParsedPolicy = readonly Rule[];

const NAMED: readonly Resource[] = ["agent", "event", "key", "node", "query", "service", "session"];
const UNNAMED: readonly Resource[] = ["acl", "keyring", "mesh", "operator", "peering"];
const KINDS = new Map(NAMED.flatMap((each) => [each, `${each}_prefix`].map((kind) => [kind, each])));
const RANKS: Readonly<Record<Disposition, number>> = { read: 1, list: 2, write: 3, deny: 4 };
/**
 * The ranks of levels written with capitals, such as "Read". Among those, Consul keeps the one that it meets first.
 * That may be the weakest, so the weakest wins here.
 */
const RANKS_WITH_CAPITALS: Readonly<Record<Disposition, number>> = { write: -6, list: -5, read: -4, deny: 4 };

/** Every resource that a need can name. */
export const RESOURCES: readonly Resource[] = [...NAMED, "intention", ...UNNAMED];

/** False for resources such as `operator`, which have a single rule. */
export const hasNames = (resource: Resource): boolean => !UNNAMED.includes(resource);

/**
 * Parses a policy's `Rules`. Like Consul, it ignores unknown kinds of rules.
 * @param isNew true for a policy that is being written, which Consul holds to a stricter syntax than a stored one.
 * @throws OperationalError `refused`
 */
export function parsePolicy(source: string, { isNew = false }: { isNew?: boolean } = {}): ParsedPolicy {
  const parsed = new PolicyText(source, isNew);
  const rules: Rule[] = [];
  for (const resource of UNNAMED) {
    const written = parsed.argument(parsed.root, resource);
    if (written === "") continue;
    const disposition = dispositionOf(written, resource);
    if (disposition === null) throw new OperationalError("refused", `Invalid ${resource} policy: ${quote(written)}`);
    const text = `${resource} = ${quote(written)}`;
    const rule: Rule = { resource, name: "", isPrefix: true, ...ranked(disposition, written), text };
    // Consul drops these rules if their level has capitals.
    if (written === disposition || disposition === "deny") rules.push(rule);
    else if (disposition === "read") rules.push({ ...rule, onlyLimits: true });
  }
  for (const { kind, label, body } of parsed.blocks(KINDS))
    rules.push(...blockRules(KINDS.get(kind)!, kind, label, (name) => parsed.argument(body, name)));
  parsed.refuseBrokenNames(rules);
  return Object.freeze(rules.map((rule) => Object.freeze(rule)));
}

/** Identifies what a rule is about: its resource, its name, and whether that is a prefix. */
export const targetOf = (rule: Rule): string => `${rule.resource}${rule.isPrefix ? "*" : "="}${rule.name}`;

/** Keeps the winning rule for each target, sorted by target. The order of the policies affects no decision. */
export function mergePolicies(policies: readonly ParsedPolicy[]): ParsedPolicy {
  const winners = new Map<string, Rule>();
  for (const rule of policies.flat()) {
    const target = targetOf(rule);
    if (rule.rank > (winners.get(target)?.rank ?? -Infinity)) winners.set(target, rule);
  }
  return [...winners.keys()].sort().map((target) => winners.get(target)!);
}

type Ranked = Pick<Rule, "disposition" | "rank">;

const ranked = (disposition: Disposition, written: string): Ranked => ({
  disposition,
  rank: (written === disposition ? RANKS : RANKS_WITH_CAPITALS)[disposition],
});

function blockRules(resource: Resource, kind: string, name: string, argument: (name: string) => string): Rule[] {
  const policy = argument("policy");
  const intentions = resource === "service" ? argument("intentions") : "";
  const text = `${kind} ${quote(name)} { policy = ${quote(policy)}${intentions && ` intentions = ${quote(intentions)}`} }`;
  const check = (field: string, written: string): Ranked => {
    const disposition = dispositionOf(written, resource);
    if (disposition !== null) return ranked(disposition, written);
    const levels = `"read", "write"${resource === "key" ? ', "list"' : ""} or "deny"`;
    throw new OperationalError("refused", `Invalid ${kind} policy: ${text}: set ${field} to ${levels}`);
  };
  const rule: Rule = { resource, name, isPrefix: kind !== resource, ...check("policy", policy), text };
  if (resource !== "service") return [rule];
  const given = intentions === "" ? null : check("intentions", intentions);
  // Consul may drop a level with capitals when it merges. What a denied service implies then applies.
  const forIntentions = given === null || (given.rank < 0 && policy === "deny") ? impliedIntentions(policy) : given;
  return [rule, { ...rule, resource: "intention", ...forIntentions }];
}

/**
 * The access to intentions that a service rule implies if it has no `intentions` field. The ranks are negative, so any
 * explicit `intentions` in lower case wins.
 */
function impliedIntentions(policy: string): Ranked {
  if (policy.toLowerCase() === "deny") return { disposition: "deny", rank: -1 };
  if (policy === "read" || policy === "write") return { disposition: "read", rank: -2 };
  // Consul accepts "WRITE" for the service, but derives access to intentions only from lower case.
  return { disposition: "deny", rank: -3 };
}

function dispositionOf(written: string, resource: Resource): Disposition | null {
  const word = written.toLowerCase();
  if (word === "list") return resource === "key" ? word : null;
  return word === "read" || word === "write" || word === "deny" ? word : null;
}
