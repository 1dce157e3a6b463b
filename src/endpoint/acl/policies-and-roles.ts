// Policies and roles, which only the primary writes: https://developer.hashicorp.com/consul/api-docs/acl/policies and
// https://developer.hashicorp.com/consul/api-docs/acl/roles
import { builtinPolicies } from "../../acl/builtin-records.ts";
import { policyHash, roleHash } from "../../acl/hash.ts";
import { validatePolicyName, validateRoleName } from "../../acl/name-rules.ts";
import { parsePolicy } from "../../acl/policy.ts";
import { aclPartTopic } from "../../state/acl/grant-form.ts";
import { ACL_ROLES_TOPIC } from "../../state/tables/acl-roles.ts";
import type { AclPolicy, AclRole } from "../../types/acl.ts";
import { refused } from "../../types/error.ts";
import type { CommandEndpoint, QueryEndpoint } from "../endpoint.ts";
import { aclCommand, aclQuery, requireAclId } from "./endpoint.ts";
import { linkedPart, linkedRead, linkedTopics, linksTo, resolveGrants, withCurrentLinks } from "./links.ts";

/** Selects a policy or a role. */
export type IdOrName = { id: string } | { name: string };

/** A policy or role as a client sends it. An empty ID creates one. */
type Draft<Row> = Omit<Row, "Hash" | "CreateIndex" | "ModifyIndex">;

/** A policy in a list. */
type ListedPolicy = Omit<AclPolicy, "Rules" | "Datacenters"> & { Datacenters: string[] | null };

const builtinName = (id: string): string | undefined => builtinPolicies().find(({ ID }) => ID === id)?.Name;

/** One policy. */
export const aclPolicyGet: QueryEndpoint<IdOrName, AclPolicy | null> = aclQuery(
  "acl.policy-get",
  { route: "/v1/acl/policy/*" },
  (state, args) => ("id" in args ? state.aclPolicy(requireAclId(args.id, "Policy")) : state.aclPolicyNamed(args.name)),
);

/** All policies, without their rules. */
export const aclPolicyList: QueryEndpoint<null, ListedPolicy[]> = aclQuery(
  "acl.policy-list",
  { route: "/v1/acl/policies" },
  (state) => {
    const read = state.aclPolicies();
    const value = read.value.map(({ Rules: _rules, ...policy }) => ({
      ...policy,
      Datacenters: policy.Datacenters ?? null,
    }));
    return { ...read, value };
  },
);

/** Creates or replaces a policy. */
export const aclPolicySet: CommandEndpoint<Draft<AclPolicy>, AclPolicy> = aclCommand({
  name: "acl.policy-set",
  gateway: { route: "/v1/acl/policy", isWrite: true, values: null },
  type: "acl.policy-set",
  isForPrimary: true,
  build({ state, newId }, { ID, Name, Description, Rules, Datacenters }) {
    const id = ID === "" ? newId() : requireAclId(ID, "Policy").toLowerCase();
    const builtin = builtinName(id);
    if (Name !== builtin) validatePolicyName(Name);
    if (builtin !== undefined && Datacenters?.length)
      throw refused(`Changing the Datacenters of the ${builtin} policy is not permitted`);
    if (builtin !== undefined && Rules !== state.aclPolicy(id).value?.Rules)
      throw refused(`Changing the Rules for the builtin ${builtin} policy is not permitted`);
    parsePolicy(Rules, { isNew: true });
    const fields = { ID: id, Name, Description, Rules, ...(Datacenters && { Datacenters }) };
    return { type: "acl.policy-set", policy: { ...fields, Hash: policyHash(fields) }, isNew: ID === "" };
  },
  result: (state, id) => state.aclPolicy(id).value,
});

/** Deletes a policy. */
export const aclPolicyDelete: CommandEndpoint<{ id: string }, true> = aclCommand({
  name: "acl.policy-delete",
  gateway: { route: "/v1/acl/policy/*", isWrite: true, values: null },
  type: "acl.policy-delete",
  isForPrimary: true,
  build(_context, { id }) {
    const builtin = builtinName(requireAclId(id, "Policy"));
    if (builtin !== undefined) throw refused(`Delete operation not permitted on the builtin ${builtin} policy`);
    return { type: "acl.policy-delete", id };
  },
  result: () => true,
});

/** One role. */
export const aclRoleGet: QueryEndpoint<IdOrName, AclRole | null> = aclQuery(
  "acl.role-get",
  { route: "/v1/acl/role/*" },
  (state, args) => {
    const read = "id" in args ? state.aclRole(requireAclId(args.id, "Role")) : state.aclRoleNamed(args.name);
    return state.alsoOn(
      { ...read, value: read.value && withCurrentLinks(state, read.value) },
      linkedTopics([read.value]),
    );
  },
);

/** All roles, or those that link to a policy. */
export const aclRoleList: QueryEndpoint<{ policy: string }, AclRole[]> = aclQuery(
  "acl.role-list",
  { route: "/v1/acl/roles" },
  (state, args) => {
    const hasPolicy = linksTo(args.policy, "Policy");
    const read = state.aclRoles();
    const stored = read.value.filter((role) => hasPolicy(role.Policies));
    const roles = stored.map((role) => withCurrentLinks(state, role)).filter((role) => hasPolicy(role.Policies));
    if (args.policy === "") return linkedRead(state, read, roles);
    return linkedPart(state, aclPartTopic(ACL_ROLES_TOPIC, "policy", args.policy), stored, roles);
  },
);

/** Creates or replaces a role. */
export const aclRoleSet: CommandEndpoint<Draft<AclRole>, AclRole> = aclCommand({
  name: "acl.role-set",
  gateway: { route: "/v1/acl/role", isWrite: true, values: null },
  type: "acl.role-set",
  isForPrimary: true,
  build({ state, newId }, draft) {
    const { ID, Name, Description } = draft;
    validateRoleName(Name);
    const id = ID === "" ? newId() : requireAclId(ID, "Role").toLowerCase();
    const fields = { ID: id, Name, Description, ...resolveGrants(state, draft, "role") };
    return { type: "acl.role-set", role: { ...fields, Hash: roleHash(fields) }, isNew: ID === "" };
  },
  result: (state, id) => state.aclRole(id).value,
});

/** Deletes a role. */
export const aclRoleDelete: CommandEndpoint<{ id: string }, true> = aclCommand({
  name: "acl.role-delete",
  gateway: { route: "/v1/acl/role/*", isWrite: true, values: null },
  type: "acl.role-delete",
  isForPrimary: true,
  build: (_context, { id }) => ({ type: "acl.role-delete", id: requireAclId(id, "Role") }),
  result: () => true,
});
