// Before a token, policy or role is saved or deleted, the web UI previews what that would do. This turns the request
// for such a preview into the ACL records before and after the change.
import { resolveGrants } from "../../../endpoint/acl/links.ts";
import { grantFields, linkList } from "../../../http/routes/acl-body.ts";
import { record } from "../../../http/body-decoders.ts";
import { fold } from "../../../state/row-key.ts";
import type { StateStore } from "../../../state/store.ts";
import type { AclLink, StoredToken } from "../../../types/acl.ts";
import { invalid } from "../../../types/error.ts";
import { bool, type Decoder, list, string } from "../../../util/decode-json.ts";
import { quote } from "../../../util/quote.ts";
import type { RuleSources, ProposedEdit, Records } from "./effect.ts";

/** A record as it would be saved, or its deletion. An empty `ID` creates one. An auth method's ID is its name. */
export interface AclDraft extends RuleSources {
  Kind: string;
  ID: string;
  Delete: boolean;
  Rules: string;
  Datacenters: string[];
  Local: boolean;
}

/** The body of a request for a preview. */
export const draftBody: Decoder<AclDraft> = record({
  Kind: string,
  ID: string,
  Delete: bool,
  Rules: string,
  Datacenters: list(string),
  Local: bool,
  ...grantFields,
  Roles: linkList,
});

/** @throws OperationalError `invalid-request` for an unknown kind, or `refused` if a write would refuse the grants. */
export function proposalOf(state: StateStore, draft: AclDraft): ProposedEdit {
  const { Kind, Delete } = draft;
  const ID = fold(draft.ID);
  const before: Records = {
    policies: new Map(state.aclPolicies().value.map((policy) => [policy.ID, policy])),
    roles: new Map(state.aclRoles().value.map((role) => [role.ID, role])),
  };
  const isLinked = (links: readonly AclLink[] = []): boolean => links.some((link) => link.ID === ID);
  const replaced = <T>(all: ReadonlyMap<string, T>, row: T): Map<string, T> => {
    const copy = new Map(all).set(ID, row);
    if (Delete) copy.delete(ID);
    return copy;
  };
  const linkedBy = (field: "Policies" | "Roles"): Pick<ProposedEdit, "before" | "grantsAfter" | "standIn"> => {
    const grants = { [field]: [{ ID, Name: "" }] };
    return { before, grantsAfter: (token) => token, standIn: { before: grants, after: grants } };
  };
  switch (Kind) {
    case "policy": {
      const policy = { ID, Name: "", Rules: draft.Rules, Datacenters: draft.Datacenters };
      return {
        ...linkedBy("Policies"),
        after: { ...before, policies: replaced(before.policies, policy) },
        concerns: ({ Policies, Roles = [] }) =>
          isLinked(Policies) || Roles.some((role) => isLinked(before.roles.get(role.ID)?.Policies)),
      };
    }
    case "role": {
      const role = { ID, Name: "", ...resolveGrants(state, draft, "role") };
      const after = { ...before, roles: replaced(before.roles, role) };
      return { ...linkedBy("Roles"), after, concerns: ({ Roles }) => isLinked(Roles) };
    }
    case "token": {
      const grants = resolveGrants(state, draft, "token", draft.Local);
      return {
        before,
        after: before,
        concerns: ({ AccessorID }) => fold(AccessorID) === ID,
        grantsAfter: () => (Delete ? null : grants),
        standIn: ID === "" ? { before: null, after: grants } : null,
      };
    }
    case "auth-method": {
      // Only its deletion touches the tokens that exist.
      const concerns = ({ AuthMethod }: StoredToken): boolean =>
        Delete && AuthMethod !== undefined && fold(AuthMethod) === ID;
      return { before, after: before, concerns, grantsAfter: () => null, standIn: null };
    }
    default:
      throw invalid(`Kind cannot be ${quote(Kind)}: use token, policy, role or auth-method`);
  }
}
