// The ACL records as the HTTP API shows them: https://developer.hashicorp.com/consul/api-docs/acl
// They differ from the stored records in that times are RFC 3339 and durations are text, such as "10m".
import type * as stored from "../../types/acl.ts";

export type {
  AclBindingRule,
  AclBindType,
  AclLink,
  AclNodeIdentity,
  AclPolicy,
  AclRole,
  AclServiceIdentity,
  AclTemplatedPolicy,
  AclTemplateVariables,
} from "../../types/acl.ts";

/** A token. Without acl:write, another token's `SecretID` reads "<hidden>". */
export interface AclToken extends Omit<stored.StoredToken, "CreateTime" | "ExpirationTime"> {
  CreateTime: string;
  ExpirationTime?: string;
}

/** A token with everything that decides its permissions. */
export interface AclExpandedToken extends AclToken {
  ExpandedPolicies: stored.AclPolicy[] | null;
  ExpandedRoles: stored.AclRole[] | null;
  AgentACLDefaultPolicy: string;
  AgentACLDownPolicy: string;
  ResolvedByAgent: string;
}

/** A way to exchange another system's credential for a token. */
export interface AclAuthMethod extends Omit<stored.StoredAuthMethod, "MaxTokenTTL"> {
  MaxTokenTTL?: string;
}

/** The sources of rules to give to a token or role. A link needs an ID or a name. */
export interface AclGrantsInput extends Omit<stored.AclGrants, "Policies"> {
  Policies?: Partial<stored.AclLink>[];
}

/** A token to write. The server generates missing IDs. The IDs, `Local` and the expiry cannot change later. */
export interface AclTokenInput extends AclGrantsInput {
  AccessorID?: string;
  SecretID?: string;
  Description?: string;
  Roles?: Partial<stored.AclLink>[];
  Local?: boolean;
  ExpirationTime?: string;
  ExpirationTTL?: string;
}

/** A role to write. */
export interface AclRoleInput extends AclGrantsInput {
  Name: string;
  Description?: string;
}

type Input<T, Needed extends keyof T> = Pick<T, Needed> &
  Partial<Omit<T, "ID" | "Hash" | "CreateIndex" | "ModifyIndex">>;

/** A policy to write. */
export type AclPolicyInput = Input<stored.AclPolicy, "Name">;
/** An auth method to write. */
export type AclAuthMethodInput = Input<AclAuthMethod, "Name" | "Type">;
/** A binding rule to write. */
export type AclBindingRuleInput = Input<stored.AclBindingRule, "AuthMethod" | "BindType" | "BindName">;

/** Selects tokens by one of these fields. `policy` and `role` are IDs. */
export interface AclTokenFilters {
  policy?: string;
  role?: string;
  authMethod?: string;
  serviceName?: string;
}

/** A built-in policy template. */
export interface AclTemplate {
  TemplateName: string;
  /** The JSON Schema of its variables, or "" if it has none. */
  Schema: string;
  Template: string;
  Description: string;
}

/** A credential to log in with. `Meta` goes into the token's description. */
export interface AclLogin {
  AuthMethod: string;
  BearerToken: string;
  Meta?: Record<string, string>;
}

/** One permission, such as access "write" to the resource "key" with the segment "app/x". */
export interface AclNeed {
  Resource: string;
  Segment?: string;
  Access: string;
}

/** Whether a token has a permission, and why. */
export interface AclExplanation extends AclNeed {
  Allow: boolean;
  /** The deciding rule, or "" if a setting decides. */
  Rule: string;
  /** Where the decision comes from, such as `policy "app"` or `default_policy`. */
  Source: string;
}

/** The state of replication from the primary datacenter. */
export interface AclReplication {
  Enabled: boolean;
  Running: boolean;
  SourceDatacenter: string;
  ReplicationType: string;
  ReplicatedIndex: number;
  ReplicatedRoleIndex: number;
  ReplicatedTokenIndex: number;
  LastSuccess: string;
  LastError: string;
  LastErrorMessage: string;
}
