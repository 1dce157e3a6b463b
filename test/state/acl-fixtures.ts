// One example of each ACL command, in an order in which a new store can apply them after `level.set`.
import { anonymousToken, builtinPolicies } from "../../src/acl/builtin-records.ts";
import type { AclAction } from "../../src/state/command.ts";

const token = (id: string) => ({ ...anonymousToken(1), AccessorID: id, SecretID: `secret-${id}` });
const named = { Name: "Name", Description: "", Hash: "" };

export const ACL_COMMANDS: { [A in AclAction as A["type"]]: A } = {
  "acl.token-set": {
    type: "acl.token-set",
    token: { ...token("T"), ExpirationTime: 5, Roles: [{ ID: "R", Name: "" }] },
    isNew: true,
  },
  "acl.bootstrap": { type: "acl.bootstrap", token: token("B"), resetIndex: 0 },
  "acl.initialize": {
    type: "acl.initialize",
    policies: builtinPolicies(),
    anonymous: anonymousToken(1),
    management: token("I"),
  },
  "acl.policy-set": { type: "acl.policy-set", policy: { ...named, ID: "P", Rules: "" }, isNew: true },
  "acl.role-set": { type: "acl.role-set", role: { ...named, ID: "R" }, isNew: true },
  "acl.auth-method-set": { type: "acl.auth-method-set", method: { Name: "M", Type: "jwt", Config: {} } },
  "acl.binding-rule-set": {
    type: "acl.binding-rule-set",
    rule: { ID: "B", Description: "", AuthMethod: "M", Selector: "", BindType: "role", BindName: "r" },
    isNew: true,
  },
  "acl.login": { type: "acl.login", token: { ...token("L"), AuthMethod: "M" }, methodIndex: 8 },
  "acl.replicate": {
    type: "acl.replicate",
    epoch: 0,
    changes: { table: "aclTokens", rows: [token("G")], deleted: ["I"] },
  },
  "acl.token-reap": { type: "acl.token-reap", nowMs: 1, limit: 1 },
  "acl.token-delete": { type: "acl.token-delete", id: "T" },
  "acl.policy-delete": { type: "acl.policy-delete", id: "P" },
  "acl.role-delete": { type: "acl.role-delete", id: "R" },
  "acl.binding-rule-delete": { type: "acl.binding-rule-delete", id: "B" },
  "acl.auth-method-delete": { type: "acl.auth-method-delete", id: "M", isPrimary: true },
};
