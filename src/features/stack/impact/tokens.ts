// Tells the reader of a plan what its changes to policies and roles mean for tokens.
//
// A policy's diff does not show who is affected, and several changes may cancel out. So this compares each token's
// rights before and after the whole plan. The result is a note on each change, such as that three tokens lose write
// access to a prefix. It also adds a *stop*, which keeps `apply` from running, if the plan would lock out the token
// that applies it or the last manager of ACLs.
import { parsePolicy } from "../../../acl/policy.ts";
import { RuleSet } from "../../../acl/rule-set.ts";
import { ruleSources } from "../../../acl/rule-sources.ts";
import { count, someOf } from "../../../causes/words.ts";
import type { Transport } from "../../../client/transport.ts";
import { fold } from "../../../state/row-key.ts";
import type { StoredToken } from "../../../types/acl.ts";
import { finish } from "../../../util/interruptible-work.ts";
import { effectOf, type RuleSources, type ProposedEdit, type Records } from "../../page/access/effect.ts";
import { type PlannedChange, idOf, type StackPlan, RESERVED_PREFIX } from "../types.ts";
import { type AccessRecords, readAccess } from "./access.ts";
import { phrasesOf, sentenceOf } from "./token-words.ts";

const NOTES_MAX = 6;
/** Once rules of this many characters have been compared, further tokens are only checked for a lock-out. */
const COMPARED_CHARS_MAX = 20_000_000;

/** Whether a change can affect tokens. Deleting an auth method does, because it deletes the tokens of its logins. */
const isRelevant = ({ kind, action }: PlannedChange): boolean =>
  kind === "auth-method" ? action === "delete" : (kind === "policy" || kind === "role") && action !== "keep";

/**
 * Adds notes to the plan's changes, and stops to the plan.
 * @param live the datacenter as it is.
 * @param memory a copy of it in memory, to which the plan has been applied.
 */
export async function addTokenImpact(plan: StackPlan, live: Transport, memory: Transport): Promise<void> {
  const changes = plan.changes.filter(isRelevant);
  // A policy or role that the plan only creates cannot belong to any token yet.
  if (changes.every(({ action }) => action === "add")) return;
  const access = await readAccess(changes, plan.datacenter, live, memory);
  if (access === null)
    return void plan.notes.push('Not checked: what tokens gain and lose. This token needs acl = "read" for that.');
  const { tokens, yours, before, after, place } = access;
  const changed = new Map(changes.map((change) => [fold(idOf(change)), change]));
  const methodOf = ({ AuthMethod }: StoredToken): PlannedChange | undefined =>
    changed.get(fold(`auth-method ${AuthMethod ?? ""}`));
  const causesOf = (token: StoredToken): PlannedChange[] => {
    const policies = [before, after].flatMap((records) => linksOf(token, records).policies);
    const ids = [...policies.map(({ ID }) => `policy ${ID}`), ...token.Roles!.map(({ ID }) => `role ${ID}`)];
    return [...new Set([...ids.map((id) => changed.get(id)), methodOf(token)])].filter((each) => each !== undefined);
  };
  // Many tokens have the same policies and roles, so each such group is compared only once.
  const alike = new Map<string, StoredToken[]>();
  for (const token of tokens) {
    const { Policies, Roles, ServiceIdentities, NodeIdentities, TemplatedPolicies, AuthMethod } = token;
    const grants = JSON.stringify([Policies, Roles, ServiceIdentities, NodeIdentities, TemplatedPolicies, AuthMethod]);
    alike.getOrInsert(grants, []).push(token);
  }
  const groups = [...alike.values()]
    .map((users) => ({ users, causes: causesOf(users[0]!) }))
    .filter(({ causes }) => causes.length > 0);
  const concerned = new Set(groups.flatMap(({ users }) => users));
  const proposal: ProposedEdit = {
    before,
    after,
    concerns: (token) => concerned.has(token),
    grantsAfter: (token) => (methodOf(token) === undefined ? token : null),
    standIn: null,
  };
  addNotes(groups, proposal, access);

  const lost = yours && concerned.has(yours) ? lostRights(yours, proposal, access, plan.stack) : [];
  if (lost.length > 0)
    plan.stops.push(
      `The token of this run would lose ${lost.join(" and ")} through ${namesOf(causesOf(yours!))}, so apply could not finish. ` +
        "Keep that right, or apply with another token.",
    );
  else plan.stops.push(...replacements(changes, tokens));
  if (finish(effectOf(proposal, tokens, "", place)).RemovesLastManager)
    plan.stops.push(
      'No global token without an expiry would have acl = "write" any more, so nobody could manage ACLs. ' +
        "Keep that right, or first create a token with the policy global-management.",
    );
}

/**
 * Stops a plan that deletes a policy or role in use, and adds another. That is how a rename with an edit looks. Tokens
 * refer to the old ID, so they would lose the record, and reverting the files would not give it back.
 */
function replacements(changes: readonly PlannedChange[], tokens: readonly StoredToken[]): string[] {
  return (["policy", "role"] as const).flatMap((kind) => {
    const held = new Set(tokens.flatMap((token) => token[kind === "role" ? "Roles" : "Policies"]!.map(({ ID }) => ID)));
    const all = (action: string): PlannedChange[] =>
      changes.filter((each) => each.kind === kind && each.action === action);
    const deleted = all("delete").filter(({ name }) => held.has(fold(name)));
    const added = all("add");
    if (deleted.length === 0 || added.length === 0) return [];
    return (
      `Tokens would lose ${namesOf(deleted)} for good, and would not get ${namesOf(added)}. To rename a ${kind}, ` +
      "apply the new name alone, and edit it afterwards. To delete one, do that in an apply that adds none."
    );
  });
}

const namesOf = (changes: readonly PlannedChange[]): string => someOf(changes.map(idOf), "records");

function linksOf(token: RuleSources, records: Records): Parameters<typeof ruleSources>[0] {
  const roles = (token.Roles ?? []).flatMap(({ ID }) => records.roles.get(ID) ?? []);
  const links = [token, ...roles].flatMap(({ Policies = [] }) => Policies);
  return { token, roles, policies: links.flatMap(({ ID }) => records.policies.get(ID) ?? []) };
}

/** Compares each group of tokens, and notes the result on every change that the group's tokens are linked to. */
function addNotes(
  groups: readonly { users: StoredToken[]; causes: PlannedChange[] }[],
  proposal: ProposedEdit,
  access: AccessRecords,
): void {
  const tallies = new Map<PlannedChange, Map<string, number>>();
  let chars = 0;
  for (const { users, causes } of groups) {
    const token = users[0]!;
    let phrases = ["use it, and what that changes was not checked: there are too many rules to compare"];
    if (chars <= COMPARED_CHARS_MAX) {
      for (const records of [access.before, access.after])
        for (const { Rules } of linksOf(token, records).policies) chars += Rules.length;
      const [effect] = finish(effectOf(proposal, [token], "", access.place)).Groups;
      if (effect === undefined) continue;
      const together = causes.length > 1 ? ` (through ${namesOf(causes)})` : "";
      if (proposal.grantsAfter(token) === null) phrases = ["get deleted with the auth method of the login"];
      else if (causes.some(({ isSecret }) => isSecret)) phrases = ["get other rights, which are secret"];
      else phrases = phrasesOf(effect).map((phrase) => phrase + together);
    }
    for (const cause of causes) {
      const tally = tallies.getOrInsertComputed(cause, () => new Map<string, number>());
      for (const phrase of phrases) tally.set(phrase, (tally.get(phrase) ?? 0) + users.length);
    }
  }
  // What was not checked comes first, then losses, then the rest.
  const rank = (phrase: string): number => ["use", "los"].indexOf(phrase.slice(0, 3)) >>> 0;
  for (const [{ notes }, tally] of tallies) {
    const all = [...tally].sort(([a, some], [b, others]) => rank(a) - rank(b) || others - some);
    for (const [phrase, tokens] of all.slice(0, NOTES_MAX)) notes.push(sentenceOf(tokens, phrase));
    if (all.length > NOTES_MAX)
      notes.push(`Not listed: ${count(all.length - NOTES_MAX, "more gain or loss", "more gains or losses")}`);
  }
}

/** The rights that `apply` needs for itself, and that the token has only before the plan. */
function lostRights(
  token: StoredToken,
  proposal: ProposedEdit,
  { place, node }: AccessRecords,
  stack: string,
): string[] {
  const rulesOf = (grants: RuleSources, records: Records): RuleSet =>
    new RuleSet(
      ruleSources(linksOf(grants, records), place.datacenter).map(({ rules }) => parsePolicy(rules)),
      place,
    );
  const grants = proposal.grantsAfter(token);
  const old = rulesOf(token, proposal.before);
  const next = grants && rulesOf(grants, proposal.after);
  const loses = (resource: "acl" | "key" | "session", name: string): boolean =>
    old.allows(resource, name, "write") && next?.allows(resource, name, "write") !== true;
  // `apply` keeps a lock and the list of the stack's records below this prefix. A policy may name each by itself.
  const keys = ["", "lock", `${encodeURIComponent(stack).replaceAll(".", "%2E")}/`].map((end) => RESERVED_PREFIX + end);
  const prefix = keys.find((name) => loses("key", name));
  return [
    ...(loses("acl", "") ? ["acl write"] : []),
    ...(prefix === undefined ? [] : [`key_prefix "${prefix}" write`]),
    ...(loses("session", node) ? ["session write"] : []),
  ];
}
