// The ACL commands. Whatever depends on other rows, such as a unique name, is checked here, because the leader
// prepares concurrent writes against the same state. Deleting a policy or role does not rewrite the rows that link to
// it: readers skip such links, and IDs are never reused.

import type { StoredAuthMethod, AclBindingRule, AclPolicy, AclRole, StoredToken } from "../../types/acl.ts";
import type { Unindexed } from "../../types/records.ts";
import { flag, integer, list, nullable, number, oneOf, text } from "../../util/shape-check.ts";
import { type CommandDescriptor, refuse } from "../commands/descriptor.ts";
import { followsEpoch, notPrimary } from "../primary.ts";
import { aclAuthMethodForm } from "../tables/acl-auth-methods.ts";
import { aclBindingRuleForm } from "../tables/acl-binding-rules.ts";
import { aclPolicyForm } from "../tables/acl-policies.ts";
import { aclRoleForm } from "../tables/acl-roles.ts";
import { aclTokenForm } from "../tables/acl-tokens.ts";
import { tokenCreated } from "../commands/token-purpose.ts";
import type { AclChanges } from "./ranges.ts";
import { dropAclRow, nothingToDelete, putAclRow } from "./rows.ts";
import { bootstrapRefusal, isStorableSecret, markBootstrapped, tokenSet } from "./tokens.ts";

type Token = Unindexed<StoredToken>;
type Policy = Unindexed<AclPolicy>;
type Role = Unindexed<AclRole>;
type Method = Unindexed<StoredAuthMethod>;
type Rule = Unindexed<AclBindingRule>;

/**
 * The result of an ACL command is a receipt: its type and the ID of its row. A repeated write gets the first receipt.
 * The type stops a caller from reusing the write ID of another command to read a token of its choice.
 */
type Acl<C extends { type: string }> = CommandDescriptor<C, string>;

/**
 * Adds the format version and the receipt. `apply` returns the ID of the row, or "" if the command is not about one
 * row.
 */
function aclCommand<C extends { type: string }>(own: Omit<Acl<C>, "formatVersion">): Acl<C> {
  return {
    ...own,
    formatVersion: 2,
    apply(tx, command, topics) {
      const outcome = own.apply(tx, command, topics);
      return typeof outcome === "string" ? `${own.type} ${outcome}` : outcome;
    },
  };
}

/** With `isNew` the token must not exist yet. Without it, the token must exist. */
export const tokenSetCommand: Acl<{ type: "acl.token-set"; token: Token; isNew: boolean }> = aclCommand({
  type: "acl.token-set",
  metric: ["acl.token", "upsert"],
  fields: { token: aclTokenForm, isNew: flag },
  apply: (tx, { token, isNew }) => tokenSet(tx, token, isNew),
});

/** Deletes a token. Only the primary may delete a global one. */
export const tokenDeleteCommand: Acl<{ type: "acl.token-delete"; id: string }> = aclCommand({
  type: "acl.token-delete",
  metric: ["acl.token", "delete"],
  fields: { id: text },
  apply(tx, { id }) {
    const refusal = tx.tables.aclTokens.get(id)?.Local === false ? notPrimary(tx) : null;
    return refusal ?? dropAclRow(tx, "aclTokens", id) ?? nothingToDelete("token");
  },
});

/** Deletes at most `limit` tokens that have expired at `nowMs`. */
export const tokenReapCommand: Acl<{ type: "acl.token-reap"; nowMs: number; limit: number }> = aclCommand({
  type: "acl.token-reap",
  metric: ["acl.token", "reap"],
  fields: { nowMs: number, limit: integer },
  apply(tx, { nowMs, limit }) {
    for (const token of tx.tables.aclTokens.expiring(limit))
      if (token.ExpirationTime! <= nowMs) dropAclRow(tx, "aclTokens", token.AccessorID);
    return "";
  },
});

/** Creates or updates a policy, as `isNew` says. */
export const policySetCommand: Acl<{ type: "acl.policy-set"; policy: Policy; isNew: boolean }> = aclCommand({
  type: "acl.policy-set",
  metric: ["acl.policy", "upsert"],
  fields: { policy: aclPolicyForm, isNew: flag },
  apply(tx, { policy, isNew }) {
    const refusal = notPrimary(tx);
    if (refusal !== null) return refusal;
    const { aclPolicies } = tx.tables;
    const before = aclPolicies.get(policy.ID);
    if (isNew !== (before === null)) return refuse(`cannot find policy ${policy.ID}`);
    if ((aclPolicies.named(policy.Name) ?? before) !== before)
      return refuse(
        `Invalid Policy: A ${isNew ? "Policy with Name" : "policy with name"} "${policy.Name}" already exists`,
      );
    return putAclRow(tx, "aclPolicies", policy.ID, policy);
  },
});

/** Deletes a policy. */
export const policyDeleteCommand: Acl<{ type: "acl.policy-delete"; id: string }> = aclCommand({
  type: "acl.policy-delete",
  metric: ["acl.policy", "delete"],
  fields: { id: text },
  apply: (tx, { id }) => notPrimary(tx) ?? dropAclRow(tx, "aclPolicies", id) ?? nothingToDelete("policy"),
});

/** Creates or updates a role, as `isNew` says. */
export const roleSetCommand: Acl<{ type: "acl.role-set"; role: Role; isNew: boolean }> = aclCommand({
  type: "acl.role-set",
  metric: ["acl.role", "upsert"],
  fields: { role: aclRoleForm, isNew: flag },
  apply(tx, { role, isNew }) {
    const refusal = notPrimary(tx);
    if (refusal !== null) return refusal;
    const { aclRoles } = tx.tables;
    const before = aclRoles.get(role.ID);
    if (isNew !== (before === null)) return refuse(`cannot find role ${role.ID}`);
    if ((aclRoles.named(role.Name) ?? before) !== before)
      return refuse(`Invalid Role: A ${isNew ? "Role with Name" : "role with name"} "${role.Name}" already exists`);
    return putAclRow(tx, "aclRoles", role.ID, role);
  },
});

/** Deletes a role. */
export const roleDeleteCommand: Acl<{ type: "acl.role-delete"; id: string }> = aclCommand({
  type: "acl.role-delete",
  metric: ["acl.role", "delete"],
  fields: { id: text },
  apply: (tx, { id }) => notPrimary(tx) ?? dropAclRow(tx, "aclRoles", id) ?? nothingToDelete("role"),
});

/** Creates or updates an auth method. */
export const methodSetCommand: Acl<{ type: "acl.auth-method-set"; method: Method }> = aclCommand({
  type: "acl.auth-method-set",
  metric: ["acl.authmethod", "upsert"],
  fields: { method: aclAuthMethodForm },
  apply(tx, { method }) {
    const before = tx.tables.aclAuthMethods.get(method.Name);
    if (before !== null && before.Type !== method.Type) return refuse("the Type field of an Auth Method is immutable");
    return putAclRow(tx, "aclAuthMethods", method.Name, method);
  },
});

/**
 * Deletes an auth method with its rules and tokens. In a secondary, global tokens stay: they come from a method of the
 * same name in the primary.
 */
export const methodDeleteCommand: Acl<{ type: "acl.auth-method-delete"; id: string; isPrimary: boolean }> = aclCommand({
  type: "acl.auth-method-delete",
  metric: ["acl.authmethod", "delete"],
  fields: { id: text, isPrimary: flag },
  apply(tx, { id: name, isPrimary }) {
    const { aclBindingRules, aclTokens } = tx.tables;
    for (const rule of aclBindingRules.ofMethod(name)) dropAclRow(tx, "aclBindingRules", rule.ID);
    for (const token of aclTokens.ofMethod(name))
      if (token.Local || isPrimary) dropAclRow(tx, "aclTokens", token.AccessorID);
    return (
      (isPrimary ? notPrimary(tx) : null) ?? dropAclRow(tx, "aclAuthMethods", name) ?? nothingToDelete("auth method")
    );
  },
});

/** Creates or updates a binding rule, as `isNew` says. */
export const ruleSetCommand: Acl<{ type: "acl.binding-rule-set"; rule: Rule; isNew: boolean }> = aclCommand({
  type: "acl.binding-rule-set",
  metric: ["acl.bindingrule", "upsert"],
  fields: { rule: aclBindingRuleForm, isNew: flag },
  apply(tx, { rule, isNew }) {
    const { aclBindingRules, aclAuthMethods } = tx.tables;
    if (isNew !== (aclBindingRules.get(rule.ID) === null)) return refuse(`cannot find binding rule ${rule.ID}`);
    if (aclAuthMethods.get(rule.AuthMethod) === null)
      return refuse(`cannot find auth method with name "${rule.AuthMethod}"`);
    return putAclRow(tx, "aclBindingRules", rule.ID, rule);
  },
});

/** Deletes a binding rule. */
export const ruleDeleteCommand: Acl<{ type: "acl.binding-rule-delete"; id: string }> = aclCommand({
  type: "acl.binding-rule-delete",
  metric: ["acl.bindingrule", "delete"],
  fields: { id: text },
  apply: (tx, { id }) => dropAclRow(tx, "aclBindingRules", id) ?? nothingToDelete("binding rule"),
});

/** Creates the token of a login. `methodIndex` is the ModifyIndex of the auth method that verified it. */
export const loginCommand: Acl<{ type: "acl.login"; token: Token; methodIndex: number }> = aclCommand({
  type: "acl.login",
  metric: ["acl.token", "login"],
  fields: { token: aclTokenForm, methodIndex: integer },
  apply(tx, { token, methodIndex }) {
    if (tx.tables.aclAuthMethods.get(token.AuthMethod ?? "")?.ModifyIndex !== methodIndex)
      return refuse("the auth method was changed or deleted during the login: try again");
    return tokenSet(tx, token, true);
  },
});

/** Creates a management token. `resetIndex` must be the index of the previous bootstrap, or 0 if there was none. */
export const bootstrapCommand: Acl<{ type: "acl.bootstrap"; token: Token; resetIndex: number }> = aclCommand({
  type: "acl.bootstrap",
  metric: ["acl.token", "bootstrap"],
  fields: { token: aclTokenForm, resetIndex: integer },
  apply(tx, { token, resetIndex }) {
    const refusal = bootstrapRefusal(tx.tables.aclBootstrap.record?.ModifyIndex ?? 0, resetIndex);
    if (refusal !== null) return refusal;
    markBootstrapped(tx);
    return tokenSet(tx, token, true);
  },
});

interface Initialize {
  type: "acl.initialize";
  policies: Policy[];
  anonymous: Token;
  management: Token | null;
}

/** Creates whichever of these records are missing. A `management` token counts as a bootstrap. */
export const initializeCommand: Acl<Initialize> = aclCommand({
  type: "acl.initialize",
  metric: ["acl", "initialize"],
  fields: { policies: list(aclPolicyForm), anonymous: aclTokenForm, management: nullable(aclTokenForm) },
  apply(tx, { policies, anonymous, management }) {
    const refusal = notPrimary(tx);
    if (refusal !== null) return refusal;
    const { aclPolicies, aclTokens, aclBootstrap } = tx.tables;
    for (const policy of policies)
      if (aclPolicies.get(policy.ID) === null) putAclRow(tx, "aclPolicies", policy.ID, policy);
    if (aclTokens.get(anonymous.AccessorID) === null) putAclRow(tx, "aclTokens", anonymous.AccessorID, anonymous);
    if (management === null || aclTokens.withSecret(management.SecretID) !== null) return "";
    if (aclBootstrap.record === null) markBootstrapped(tx);
    return tokenSet(tx, management, true);
  },
});

const changesForm = oneOf<AclChanges, "table">("table", {
  aclPolicies: { rows: list(aclPolicyForm), deleted: list(text) },
  aclRoles: { rows: list(aclRoleForm), deleted: list(text) },
  aclTokens: { rows: list(aclTokenForm), deleted: list(text) },
});

/**
 * Applies changes from the primary, provided that its epoch is still `epoch`. If `changes` is null, the command records
 * that the first copy of all tokens is complete. That counts as this datacenter's bootstrap.
 */
export const aclCopyCommand: Acl<{ type: "acl.replicate"; epoch: number; changes: AclChanges | null }> = aclCommand({
  type: "acl.replicate",
  metric: ["acl", "replicate"],
  fields: { epoch: integer, changes: nullable(changesForm) },
  apply(tx, { epoch, changes }) {
    if (!followsEpoch(tx, epoch)) return { code: "conflict", message: "the primary was moved during the write" };
    if (changes === null) {
      markBootstrapped(tx);
      return "";
    }
    if (changes.table !== "aclTokens") {
      for (const id of changes.deleted) dropAclRow(tx, changes.table, id);
      for (const row of changes.rows) putAclRow(tx, changes.table, row.ID, row);
      return "";
    }
    const { aclTokens } = tx.tables;
    for (const id of changes.deleted) if (aclTokens.get(id)?.Local === false) dropAclRow(tx, "aclTokens", id);
    for (const token of changes.rows) {
      if (token.Local || !isStorableSecret(token.SecretID))
        return refuse(`token ${token.AccessorID} cannot be replicated: it is local, or its secret is hidden`);
      // Two tokens cannot share a secret. On a clash, the primary's token wins.
      const holder = aclTokens.withSecret(token.SecretID);
      if (holder !== null && holder.AccessorID !== token.AccessorID) dropAclRow(tx, "aclTokens", holder.AccessorID);
      if (aclTokens.get(token.AccessorID)?.SecretID !== token.SecretID) tokenCreated(tx, token, true);
      putAclRow(tx, "aclTokens", token.AccessorID, token);
    }
    return "";
  },
});
