// The merged rules of a token, compiled for fast decisions. A rule set does not refer to its token, so several tokens
// can share it.
import { sha256 } from "@noble/hashes/sha2.js";
import { encodeBase64Url } from "../util/base64.ts";
import { utf8 } from "../util/bytes.ts";
import type { ManyIdentities } from "./many-identities.ts";
import { mergePolicies, type ParsedPolicy, parsePolicy, RESOURCES, type Rule, targetOf } from "./policy.ts";
import type { Access, Need, Resource } from "./rights.ts";
import { grants, RuleIndex } from "./rule-index.ts";

/** The agent's settings that affect decisions. */
export interface RuleSettings {
  readonly defaultPolicy: "allow" | "deny";
  readonly enableKeyListPolicy: boolean;
}

/** True for the resources that take the `operator` rule if they have none of their own. */
const followsOperator = (resource: Resource): boolean => resource === "mesh" || resource === "peering";

/** Drops each rule that only limits access to reading, if nothing would allow reading without it. */
function withoutIdleLimits(rules: ParsedPolicy, allowsByDefault: boolean): ParsedPolicy {
  const operator = rules.find(({ resource, onlyLimits }) => resource === "operator" && !onlyLimits);
  const isReadable = (resource: Resource): boolean =>
    followsOperator(resource) && operator !== undefined
      ? grants(operator, "read")
      : allowsByDefault && resource !== "acl";
  return rules.filter(({ resource, onlyLimits }) => !onlyLimits || isReadable(resource));
}

/** Decides whether a `Need` is met. Immutable. */
export class RuleSet {
  /** True if the fingerprint covers the token's identities in all datacenters, as it does with `ManyIdentities`. */
  readonly coversIdentities: boolean;
  readonly keyRules: readonly Rule[];
  readonly #indexes = new Map<Resource, RuleIndex>();
  readonly #allowsByDefault: boolean;
  readonly #checksKeyList: boolean;
  readonly #digest: Uint8Array;
  #fingerprint: string | undefined;

  constructor(policies: readonly ParsedPolicy[], settings: RuleSettings, many: ManyIdentities | null = null) {
    this.coversIdentities = many !== null;
    this.#allowsByDefault = settings.defaultPolicy === "allow";
    const rules = withoutIdleLimits(mergePolicies([...policies, many?.shared ?? []]), this.#allowsByDefault);
    this.#checksKeyList = settings.enableKeyListPolicy;
    this.keyRules = rules.filter(({ resource }) => resource === "key");
    for (const resource of RESOURCES) {
      let own = rules.filter((rule) => rule.resource === resource);
      if (own.length === 0 && followsOperator(resource)) {
        own = rules.filter((rule) => rule.resource === "operator");
      }
      const named = many?.rulesOf(resource);
      if (own.length > 0 || named !== undefined) this.#indexes.set(resource, new RuleIndex(own, named));
    }
    const effective = rules.map((rule) => [targetOf(rule), rule.disposition]);
    this.#digest = sha256(
      utf8(JSON.stringify([this.#allowsByDefault, this.#checksKeyList, effective]) + (many?.digest ?? "")),
    );
  }

  /** 22 URL-safe characters. They are equal for equal merged rules and settings, on every agent and in every run. */
  get fingerprint(): string {
    // Encoded on first use. Two sets are made while this module loads, and an old Node, which cannot encode them, must
    // get as far as the version check.
    return (this.#fingerprint ??= encodeBase64Url(this.#digest.subarray(0, 16)));
  }

  /** What the rules and the default policy say, regardless of `enable_key_list_policy`. */
  allows(resource: Resource, name: string, access: Access, scope?: Need["scope"]): boolean {
    const rule = this.decidingRule(resource, name, access, scope);
    // The default policy never grants access to the `acl` resource.
    return rule === undefined ? this.#allowsByDefault && resource !== "acl" : grants(rule, access);
  }

  /** True if the need or one of its alternatives is met. */
  meets(need: Need): boolean {
    const isAllowed = this.waives(need) || this.allows(need.resource, need.name, need.access, need.scope);
    if (isAllowed && this.againstOtherCase(need) === undefined) return true;
    return need.or !== undefined && this.meets(need.or);
  }

  /**
   * For a need that ignores case, and is otherwise allowed: the rule that denies the name in another case. For example,
   * a rule that denies `web` refuses the registration of `Web`.
   */
  againstOtherCase({ resource, name, access, ignoresCase }: Need): Rule | undefined {
    if (ignoresCase !== true || !this.allows(resource, name, access)) return undefined;
    return this.#indexes.get(resource)?.denialInAnyCase(name);
  }

  /** True for the need to list keys while `enable_key_list_policy` is off. */
  waives(need: Need): boolean {
    return need.access === "list" && need.resource === "key" && !this.#checksKeyList;
  }

  /** The rule that decides, or undefined if the default policy does. */
  decidingRule(resource: Resource, name: string, access: Access, scope?: Need["scope"]): Rule | undefined {
    const index = this.#indexes.get(resource);
    if (index === undefined) return undefined;
    if (scope !== undefined) return scope === "any" ? index.forAny(access) : index.forEvery(name, access);
    if (resource !== "intention" || name !== "*") return index.forName(name);
    return access === "read" ? index.forAny(access) : index.forEvery("", access);
  }
}

/** The rule set of a token without rules: only the default policy applies. */
export const defaultRules = (settings: RuleSettings): RuleSet => new RuleSet([], settings);

/** Allows everything except `acl`, as `down_policy = "allow"` does. */
export const ALLOW_ALL: RuleSet = defaultRules({ defaultPolicy: "allow", enableKeyListPolicy: true });

/** Meets no need, as `down_policy = "deny"` does. */
export const DENY_ALL: RuleSet = defaultRules({ defaultPolicy: "deny", enableKeyListPolicy: true });

/** The rule set of the `agent_recovery` token: write this agent and read all nodes, whatever the default policy. */
export function agentRecoveryRules(nodeName: string): RuleSet {
  const rules = { agent: { [nodeName]: { policy: "write" } }, node_prefix: { "": { policy: "read" } } };
  return new RuleSet([parsePolicy(JSON.stringify(rules))], { defaultPolicy: "deny", enableKeyListPolicy: true });
}
