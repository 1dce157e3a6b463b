// The rules of a token with very many identities and templated policies. Parsing and merging each one's rules would
// hold the thread for long. So this keeps only their names, and makes a rule when a decision needs it.
import { sha256 } from "@noble/hashes/sha2.js";
import type { AclGrants } from "../types/acl.ts";
import { utf8 } from "../util/bytes.ts";
import type { Work } from "../util/interruptible-work.ts";
import { type ParsedPolicy, parsePolicy, type Rule } from "./policy.ts";
import type { Resource } from "./rights.ts";
import type { NamedRules } from "./rule-index.ts";
import { hasRules, NAME, POLICY_TEMPLATES } from "./templates.ts";

/** A token with up to this many identities has them compiled like policies, without `ManyIdentities`. */
export const FEW_IDENTITIES = 256;

/** A template's rule whose name is the variable `{{.Name}}` plus `suffix`, and the values that the variable takes. */
interface Pattern {
  readonly rule: Rule;
  readonly suffix: string;
  readonly names: ReadonlySet<string>;
}

/** The lists of identities and templated policies that tokens or roles have, without empty ones. */
export const identityLists = (owners: readonly AclGrants[]): unknown[][] =>
  owners
    .flatMap((each) => [each.ServiceIdentities ?? [], each.NodeIdentities ?? [], each.TemplatedPolicies ?? []])
    .filter(({ length }) => length > 0);

/** How many items those lists have together. */
export const identityCount = (owners: readonly AclGrants[]): number =>
  identityLists(owners).reduce((sum, { length }) => sum + length, 0);

/**
 * The identities of one token and its roles. They give the same decisions as the rules that `ruleSources` would render
 * for them.
 */
export class ManyIdentities {
  /** The rules that are the same for every name. */
  readonly shared: ParsedPolicy;
  /** Identifies all identities, also those of other datacenters. */
  readonly digest: string;
  readonly count: number;
  readonly #patterns: Pattern[] = [];

  /** @param owners the token, and then its roles. */
  static *of(owners: readonly AclGrants[], datacenter: string): Work<ManyIdentities> {
    const hash = sha256.create().update(utf8(JSON.stringify(datacenter)));
    for (const owner of owners) {
      hash.update(utf8(JSON.stringify(listOf(owner))));
      yield identityCount([owner]);
    }
    return new ManyIdentities(yield* namesIn(owners, datacenter), hash.digest().toHex(), identityCount(owners));
  }

  private constructor(namesByTemplate: Map<string, Set<string>>, digest: string, count: number) {
    const shared: Rule[] = [];
    for (const [template, names] of namesByTemplate)
      for (const rule of parsePolicy(POLICY_TEMPLATES.get(template)!.Template)) {
        if (rule.name.startsWith(NAME)) this.#patterns.push({ rule, suffix: rule.name.slice(NAME.length), names });
        else shared.push(rule);
      }
    this.shared = shared;
    this.digest = digest;
    this.count = count;
  }

  /** The rules for exact names of one resource, or undefined if there are none. */
  rulesOf(resource: Resource): NamedRules | undefined {
    const patterns = this.#patterns.filter(({ rule }) => rule.resource === resource);
    if (patterns.length === 0) return undefined;
    // All templates give the same access to the names of one resource, so the first rule will do.
    return {
      sample: patterns[0]!.rule,
      forName(name) {
        for (const { rule, suffix, names } of patterns)
          if (name.endsWith(suffix) && names.has(name.slice(0, name.length - suffix.length)))
            return { ...rule, name, text: rule.text.replace(rule.name, name) };
        return undefined;
      },
      *names() {
        for (const { suffix, names } of patterns) for (const name of names) yield name + suffix;
      },
    };
  }
}

/** All that matters of an owner's identities, in few characters. */
const listOf = ({ ServiceIdentities = [], NodeIdentities = [], TemplatedPolicies = [] }: AclGrants): unknown => [
  ServiceIdentities.map(({ ServiceName, Datacenters }) =>
    Datacenters?.length ? [ServiceName, Datacenters] : ServiceName,
  ),
  NodeIdentities.map((each) => [each.NodeName, each.Datacenter]),
  TemplatedPolicies.map((each) => [each.TemplateName, each.TemplateVariables?.name ?? "", each.Datacenters ?? []]),
];

/** For each template, the names that count in a datacenter. */
function* namesIn(owners: readonly AclGrants[], datacenter: string): Work<Map<string, Set<string>>> {
  const names = new Map<string, Set<string>>();
  const add = (template: string, name: string): void => {
    if (hasRules(template, name)) (names.get(template) ?? names.set(template, new Set()).get(template)!).add(name);
  };
  // A service identity counts in all datacenters that any of its copies lists, or else everywhere.
  const limited = new Set<string>();
  for (const { ServiceIdentities = [] } of owners) {
    for (const { ServiceName, Datacenters } of ServiceIdentities) if (Datacenters?.length) limited.add(ServiceName);
    yield ServiceIdentities.length >> 4;
  }
  const seen = new Set<string>();
  for (const { ServiceIdentities = [], NodeIdentities = [], TemplatedPolicies = [] } of owners) {
    for (const { ServiceName, Datacenters } of ServiceIdentities)
      if (!limited.has(ServiceName) || Datacenters?.includes(datacenter)) add("builtin/service", ServiceName);
    for (const { NodeName, Datacenter } of NodeIdentities) if (Datacenter === datacenter) add("builtin/node", NodeName);
    for (const { TemplateName, TemplateVariables, Datacenters } of TemplatedPolicies) {
      const name = POLICY_TEMPLATES.get(TemplateName)?.Schema ? (TemplateVariables?.name ?? "") : "";
      // Only the first copy of a templated policy counts.
      if (seen.size === seen.add(`${TemplateName} ${name}`).size) continue;
      if (!Datacenters?.length || Datacenters.includes(datacenter)) add(TemplateName, name);
    }
    yield ServiceIdentities.length + NodeIdentities.length + TemplatedPolicies.length;
  }
  return names;
}
