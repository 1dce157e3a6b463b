// The forms of the ACL commands: see ../command-form.ts.

import { type Fields, flag, integer, list, nullable, number, oneOf, text } from "../../util/shape-check.ts";
import { aclAuthMethodForm } from "../tables/acl-auth-methods.ts";
import { aclBindingRuleForm } from "../tables/acl-binding-rules.ts";
import { aclPolicyForm } from "../tables/acl-policies.ts";
import { aclRoleForm } from "../tables/acl-roles.ts";
import { aclTokenForm } from "../tables/acl-tokens.ts";
import type { AclAction } from "./command.ts";
import type { AclChanges } from "./ranges.ts";

const deleted = list(text);

/** The fields of each ACL command. */
export const ACL_COMMAND_FIELDS: { readonly [A in AclAction as A["type"]]: Fields<Omit<A, "type">> } = {
  "acl.token-set": { token: aclTokenForm, isNew: flag },
  "acl.token-delete": { id: text },
  "acl.token-reap": { nowMs: number, limit: integer },
  "acl.policy-set": { policy: aclPolicyForm, isNew: flag },
  "acl.policy-delete": { id: text },
  "acl.role-set": { role: aclRoleForm, isNew: flag },
  "acl.role-delete": { id: text },
  "acl.auth-method-set": { method: aclAuthMethodForm },
  "acl.auth-method-delete": { id: text, isPrimary: flag },
  "acl.binding-rule-set": { rule: aclBindingRuleForm, isNew: flag },
  "acl.binding-rule-delete": { id: text },
  "acl.login": { token: aclTokenForm, methodIndex: integer },
  "acl.bootstrap": { token: aclTokenForm, resetIndex: integer },
  "acl.initialize": { policies: list(aclPolicyForm), anonymous: aclTokenForm, management: nullable(aclTokenForm) },
  "acl.replicate": {
    epoch: integer,
    changes: nullable(
      oneOf<AclChanges, "table">("table", {
        aclPolicies: { rows: list(aclPolicyForm), deleted },
        aclRoles: { rows: list(aclRoleForm), deleted },
        aclTokens: { rows: list(aclTokenForm), deleted },
      }),
    ),
  },
};
