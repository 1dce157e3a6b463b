// Applies the ACL commands. Whatever depends on other rows, such as a unique name, is checked here, because the leader
// prepares concurrent writes against the same state. Deleting a policy or role does not rewrite the rows that link to
// it: readers skip such links, and IDs are never reused.

import { fromNewerVersion } from "../../version.ts";
import type { Refusal } from "../command-descriptor.ts";
import type { CommandResult } from "../command.ts";
import { followsEpoch, notPrimary } from "../federation.ts";
import type { Transaction } from "../transaction.ts";
import type { AclAction, AclReceipt } from "./command.ts";
import { aclRefusal, dropAclRow, nothingToDelete, putAclRow } from "./rows.ts";
import { isStorableSecret, markBootstrapped, tokenBootstrap, tokenDelete, tokenSet } from "./tokens.ts";

type Of<Verb extends string> = Extract<AclAction, { type: `acl.${Verb}` }>;
/** The ID of the row, "" if the command is not about one row, or a refusal. */
type Outcome = string | Refusal;

/** Applies an ACL command. @throws OperationalError if the command is unknown. */
export function applyAcl(tx: Transaction, command: AclAction): CommandResult<AclReceipt> {
  const outcome = dispatch(tx, command);
  return typeof outcome === "string"
    ? { ok: true, value: `${command.type} ${outcome}` }
    : { ok: false, error: outcome };
}

function dispatch(tx: Transaction, command: AclAction): Outcome {
  switch (command.type) {
    case "acl.token-set":
      return tokenSet(tx, command.token, command.isNew);
    case "acl.token-delete":
      return tokenDelete(tx, command.id);
    case "acl.token-reap":
      return reap(tx, command);
    case "acl.policy-set":
      return notPrimary(tx) ?? policySet(tx, command);
    case "acl.policy-delete":
      return notPrimary(tx) ?? dropAclRow(tx, "aclPolicies", command.id) ?? nothingToDelete("policy");
    case "acl.role-set":
      return notPrimary(tx) ?? roleSet(tx, command);
    case "acl.role-delete":
      return notPrimary(tx) ?? dropAclRow(tx, "aclRoles", command.id) ?? nothingToDelete("role");
    case "acl.auth-method-set":
      return methodSet(tx, command);
    case "acl.auth-method-delete":
      return methodDelete(tx, command);
    case "acl.binding-rule-set":
      return ruleSet(tx, command);
    case "acl.binding-rule-delete":
      return dropAclRow(tx, "aclBindingRules", command.id) ?? nothingToDelete("binding rule");
    case "acl.login":
      return login(tx, command);
    case "acl.bootstrap":
      return tokenBootstrap(tx, command.token, command.resetIndex);
    case "acl.initialize":
      return notPrimary(tx) ?? initialize(tx, command);
    case "acl.replicate":
      return replicate(tx, command);
    default:
      throw fromNewerVersion("an entry of the log");
  }
}

function reap(tx: Transaction, { nowMs, limit }: Of<"token-reap">): Outcome {
  for (const token of tx.tables.aclTokens.expiring(limit))
    if (token.ExpirationTime! <= nowMs) dropAclRow(tx, "aclTokens", token.AccessorID);
  return "";
}

function policySet(tx: Transaction, { policy, isNew }: Of<"policy-set">): Outcome {
  const { aclPolicies } = tx.tables;
  const before = aclPolicies.get(policy.ID);
  if (isNew !== (before === null)) return aclRefusal(`cannot find policy ${policy.ID}`);
  if ((aclPolicies.named(policy.Name) ?? before) !== before)
    return aclRefusal(
      `Invalid Policy: A ${isNew ? "Policy with Name" : "policy with name"} "${policy.Name}" already exists`,
    );
  return putAclRow(tx, "aclPolicies", policy.ID, policy);
}

function roleSet(tx: Transaction, { role, isNew }: Of<"role-set">): Outcome {
  const { aclRoles } = tx.tables;
  const before = aclRoles.get(role.ID);
  if (isNew !== (before === null)) return aclRefusal(`cannot find role ${role.ID}`);
  if ((aclRoles.named(role.Name) ?? before) !== before)
    return aclRefusal(`Invalid Role: A ${isNew ? "Role with Name" : "role with name"} "${role.Name}" already exists`);
  return putAclRow(tx, "aclRoles", role.ID, role);
}

function methodSet(tx: Transaction, { method }: Of<"auth-method-set">): Outcome {
  const before = tx.tables.aclAuthMethods.get(method.Name);
  if (before !== null && before.Type !== method.Type)
    return aclRefusal("the Type field of an Auth Method is immutable");
  return putAclRow(tx, "aclAuthMethods", method.Name, method);
}

function methodDelete(tx: Transaction, { id: name, isPrimary }: Of<"auth-method-delete">): Outcome {
  const { aclBindingRules, aclTokens } = tx.tables;
  for (const rule of aclBindingRules.ofMethod(name)) dropAclRow(tx, "aclBindingRules", rule.ID);
  for (const token of aclTokens.ofMethod(name))
    if (token.Local || isPrimary) dropAclRow(tx, "aclTokens", token.AccessorID);
  return (
    (isPrimary ? notPrimary(tx) : null) ?? dropAclRow(tx, "aclAuthMethods", name) ?? nothingToDelete("auth method")
  );
}

function ruleSet(tx: Transaction, { rule, isNew }: Of<"binding-rule-set">): Outcome {
  const { aclBindingRules, aclAuthMethods } = tx.tables;
  if (isNew !== (aclBindingRules.get(rule.ID) === null)) return aclRefusal(`cannot find binding rule ${rule.ID}`);
  if (aclAuthMethods.get(rule.AuthMethod) === null)
    return aclRefusal(`cannot find auth method with name "${rule.AuthMethod}"`);
  return putAclRow(tx, "aclBindingRules", rule.ID, rule);
}

function login(tx: Transaction, { token, methodIndex }: Of<"login">): Outcome {
  if (tx.tables.aclAuthMethods.get(token.AuthMethod ?? "")?.ModifyIndex !== methodIndex)
    return aclRefusal("the auth method was changed or deleted during the login: try again");
  return tokenSet(tx, token, true);
}

function initialize(tx: Transaction, { policies, anonymous, management }: Of<"initialize">): Outcome {
  const { aclPolicies, aclTokens, aclBootstrap } = tx.tables;
  for (const policy of policies)
    if (aclPolicies.get(policy.ID) === null) putAclRow(tx, "aclPolicies", policy.ID, policy);
  if (aclTokens.get(anonymous.AccessorID) === null) putAclRow(tx, "aclTokens", anonymous.AccessorID, anonymous);
  if (management === null || aclTokens.withSecret(management.SecretID) !== null) return "";
  if (aclBootstrap.record === null) markBootstrapped(tx);
  return tokenSet(tx, management, true);
}

function replicate(tx: Transaction, { epoch, changes }: Of<"replicate">): Outcome {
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
      return aclRefusal(`token ${token.AccessorID} cannot be replicated: it is local, or its secret is hidden`);
    // Two tokens cannot share a secret. On a clash, the primary's token wins.
    const holder = aclTokens.withSecret(token.SecretID);
    if (holder !== null && holder.AccessorID !== token.AccessorID) dropAclRow(tx, "aclTokens", holder.AccessorID);
    putAclRow(tx, "aclTokens", token.AccessorID, token);
  }
  return "";
}
