// What a change of one ACL record does to the tokens that use it. Tokens with the same grants are compared once.
//
// This is the preview that the web UI shows before a save. It also warns if the change would take `acl = "write"` from
// the request's own token, or from the last token that can manage ACLs.
import { FEW_IDENTITIES, identityCount, ManyIdentities } from "../../../acl/many-identities.ts";
import { type ParsedPolicy, parsePolicy } from "../../../acl/policy.ts";
import { RuleSet, type RuleSettings } from "../../../acl/rule-set.ts";
import { linkedRoles, ruleSourcesInSteps, type TokenRecords } from "../../../acl/rule-sources.ts";
import type { StoredToken } from "../../../types/acl.ts";
import type { AclPreview, PermissionChange, PermissionChanges, TokenGroup } from "../../../types/acl-preview.ts";
import type { Work } from "../../../util/interruptible-work.ts";
import { permissionChanges, type Side } from "./permission-changes.ts";

const GROUPS_MAX = 10;
const CHANGES_MAX = 50;
const NAMED_TOKENS_MAX = 3;
/** Once this many rules have been compared, further tokens are only counted and checked for `acl = "write"`. */
const COMPARED_RULES_MAX = 200_000;

/** What a token's rules come from. */
export type RuleSources = TokenRecords["token"];

/** The policies and roles of a datacenter, by ID. */
export interface Records {
  readonly policies: ReadonlyMap<string, TokenRecords["policies"][number]>;
  readonly roles: ReadonlyMap<string, TokenRecords["roles"][number]>;
}

/** A change of one record. */
export interface ProposedEdit {
  readonly before: Records;
  readonly after: Records;
  concerns(token: StoredToken): boolean;
  /** The grants afterwards of a token that it concerns. Null if the token is deleted. */
  grantsAfter(token: StoredToken): RuleSources | null;
  /**
   * If no token uses the record, the preview compares these made-up grants instead, to show what the record alone
   * gives. `before` is null for a token that does not exist yet.
   */
  readonly standIn: { readonly before: RuleSources | null; readonly after: RuleSources } | null;
}

/** The datacenter whose decisions are predicted. */
export interface DatacenterSettings extends RuleSettings {
  readonly datacenter: string;
}

type Effect = Omit<AclPreview, "Problem" | "Ignored">;
/** The policies of a token. Null if it does not exist. */
type Policies = Omit<Side, "settings"> | null;

/** The effect of a change that concerns nobody. */
export const noEffect = (): Effect => ({
  Alone: null,
  Users: 0,
  Unchanged: 0,
  Groups: [],
  LocksYouOut: false,
  RemovesLastManager: false,
});

/** A token that expires, or that only one datacenter knows, cannot be relied on to manage ACLs. */
const isLasting = ({ Local, ExpirationTime }: StoredToken): boolean => !Local && ExpirationTime === undefined;

const firstOf = (all: readonly PermissionChange[]): PermissionChanges => ({
  Changes: all.slice(0, CHANGES_MAX),
  ChangeCount: all.length,
});

/** @param yours the accessor of the request's token. */
export function* effectOf(
  proposal: ProposedEdit,
  tokens: readonly StoredToken[],
  yours: string,
  place: DatacenterSettings,
): Work<Effect> {
  const engine = new Engine(place);
  const { alike, others } = yield* sortOut(proposal, tokens, yours);
  const effect = noEffect();
  const groups = new Map<string, TokenGroup>();
  let comparedRules = 0;
  let losesManager = false;
  let keepsManager = false;
  for (const users of alike) {
    const first = users[0]!;
    const before = yield* engine.policiesOf(first, proposal.before);
    yield 4;
    const after = yield* engine.policiesOf(proposal.grantsAfter(first), proposal.after);
    const managed = engine.manages(before);
    const manages = engine.manages(after);
    const HasYours = first.AccessorID === yours;
    effect.Users += users.length;
    effect.LocksYouOut ||= HasYours && managed && !manages;
    losesManager ||= managed && !manages && users.some(isLasting);
    keepsManager ||= manages && users.some(isLasting);
    yield 4;
    if (comparedRules > COMPARED_RULES_MAX) continue;

    const changes = yield* engine.changes(before, after);
    const rules = [...(before?.policies ?? []), ...(after?.policies ?? [])].reduce(
      (sum, policy) => sum + policy.length,
      16,
    );
    comparedRules += rules;
    yield rules;
    // A token that is deleted is always named, even if it had no permissions.
    if (changes.length === 0 && after !== null) {
      effect.Unchanged += users.length;
      continue;
    }
    const key = JSON.stringify(changes);
    const group = groups.getOrInsertComputed(key, () => ({ ...firstOf(changes), Tokens: [], TokenCount: 0, HasYours }));
    group.TokenCount += users.length;
    for (const { AccessorID, Description } of users.slice(0, NAMED_TOKENS_MAX - group.Tokens.length))
      group.Tokens.push({ AccessorID, Description });
  }
  for (const token of losesManager ? others : []) {
    keepsManager ||= isLasting(token) && engine.manages(yield* engine.policiesOf(token, proposal.after));
    if (keepsManager) break;
    yield 4;
  }
  effect.RemovesLastManager = losesManager && !keepsManager;
  effect.Groups = [...groups.values()]
    .sort((a, b) => Number(b.HasYours) - Number(a.HasYours) || b.TokenCount - a.TokenCount)
    .slice(0, GROUPS_MAX);
  const { standIn, before, after } = proposal;
  if (effect.Users === 0 && standIn !== null)
    effect.Alone = firstOf(
      yield* engine.changes(
        yield* engine.policiesOf(standIn.before, before),
        yield* engine.policiesOf(standIn.after, after),
      ),
    );
  return effect;
}

/** Groups the concerned tokens by their grants. The request's own comes first, so that no limit leaves it out. */
function* sortOut(
  proposal: ProposedEdit,
  tokens: readonly StoredToken[],
  yours: string,
): Work<{ alike: StoredToken[][]; others: StoredToken[] }> {
  const byGrants = new Map<string, StoredToken[]>();
  const own: StoredToken[][] = [];
  const others: StoredToken[] = [];
  for (const token of tokens) {
    if (!proposal.concerns(token)) others.push(token);
    else if (token.AccessorID === yours) own.push([token]);
    else {
      const { Policies, Roles, ServiceIdentities, NodeIdentities, TemplatedPolicies } = token;
      const key = JSON.stringify([Policies, Roles, ServiceIdentities, NodeIdentities, TemplatedPolicies]);
      byGrants.getOrInsert(key, []).push(token);
    }
    yield 1;
  }
  return { alike: [...own, ...byGrants.values()], others };
}

/** Asks the rule engine, and parses each text once. */
class Engine {
  readonly #place: DatacenterSettings;
  readonly #parsed = new Map<string, ParsedPolicy>();
  readonly #aclRules = new Map<ParsedPolicy, ParsedPolicy>();

  constructor(place: DatacenterSettings) {
    this.#place = place;
  }

  *policiesOf(token: RuleSources | null, records: Records): Work<Policies> {
    if (token === null) return null;
    const roles = (token.Roles ?? []).flatMap(({ ID }) => records.roles.get(ID) ?? []);
    const links = [token, ...roles].flatMap((owner) => owner.Policies ?? []);
    const policies = links.flatMap(({ ID }) => records.policies.get(ID) ?? []);
    const linked = { token, roles, policies };
    const { datacenter } = this.#place;
    const all: ParsedPolicy[] = [];
    const stored: ParsedPolicy[] = [];
    for (const { origin, rules } of yield* ruleSourcesInSteps(linked, datacenter)) {
      const policy = this.#parse(rules);
      all.push(policy);
      if (origin.kind === "policy") stored.push(policy);
      yield 4;
    }
    const owners = [token, ...linkedRoles(linked)];
    if (identityCount(owners) <= FEW_IDENTITIES) return { policies: all };
    return { policies: all, parts: [yield* ManyIdentities.of(owners, datacenter), stored] };
  }

  manages(policies: Policies): boolean {
    const aclRules = (policies?.policies ?? []).map((policy) => this.#aclRules.get(policy)!);
    return aclRules.some(({ length }) => length > 0) && new RuleSet(aclRules, this.#place).allows("acl", "", "write");
  }

  /** A token that does not exist is refused everything, even if the default policy allows. */
  changes(before: Policies, after: Policies): Work<PermissionChange[]> {
    const side = (policies: Policies): Side => ({
      ...(policies ?? { policies: [] }),
      settings: policies === null ? { ...this.#place, defaultPolicy: "deny" } : this.#place,
    });
    return permissionChanges(side(before), side(after));
  }

  #parse(text: string): ParsedPolicy {
    let policy = this.#parsed.get(text);
    if (policy === undefined) {
      this.#parsed.set(text, (policy = parsePolicy(text)));
      this.#aclRules.set(
        policy,
        policy.filter(({ resource }) => resource === "acl"),
      );
    }
    return policy;
  }
}
