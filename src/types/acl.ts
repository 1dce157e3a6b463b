// The stored ACL records, with Consul's field names: https://developer.hashicorp.com/consul/api-docs/acl
// Times are milliseconds since the epoch, and durations are milliseconds. Optional fields are absent when empty.
import type { Indexed, UserMap } from "./records.ts";

/** A reference to a policy or a role. Only the ID counts: the target may have been renamed since. */
export interface AclLink {
  ID: string;
  Name: string;
}

/** Stands for the rules that a service and its sidecar proxy need. */
export interface AclServiceIdentity {
  ServiceName: string;
  /** Where it applies. Absent means everywhere. */
  Datacenters?: string[];
}

/** Stands for the rules that an agent needs, in one datacenter. */
export interface AclNodeIdentity {
  NodeName: string;
  Datacenter: string;
}

/** The variables of a policy template. Consul writes this field in lower case. */
export interface AclTemplateVariables {
  name: string;
}

/** Stands for the rules of a built-in template. */
export interface AclTemplatedPolicy {
  TemplateID?: string;
  TemplateName: string;
  TemplateVariables?: AclTemplateVariables;
  /** Where it applies. Absent means everywhere. */
  Datacenters?: string[];
}

/** The sources of rules that both tokens and roles can have. */
export interface AclGrants {
  Policies?: AclLink[];
  ServiceIdentities?: AclServiceIdentity[];
  NodeIdentities?: AclNodeIdentity[];
  TemplatedPolicies?: AclTemplatedPolicy[];
}

/** https://developer.hashicorp.com/consul/api-docs/acl/tokens */
export interface StoredToken extends AclGrants, Indexed {
  AccessorID: string;
  SecretID: string;
  Description: string;
  Roles?: AclLink[];
  /** A local token is valid only in the datacenter that created it. */
  Local: boolean;
  /** The auth method whose login created the token. */
  AuthMethod?: string;
  ExpirationTime?: number;
  CreateTime: number;
  /** A digest of the editable fields, in base64. */
  Hash: string;
}

/** https://developer.hashicorp.com/consul/api-docs/acl/policies */
export interface AclPolicy extends Indexed {
  ID: string;
  Name: string;
  Description: string;
  /** HCL or JSON, as the user wrote it. */
  Rules: string;
  /** Where it applies. Absent means everywhere. */
  Datacenters?: string[];
  Hash: string;
}

/** https://developer.hashicorp.com/consul/api-docs/acl/roles */
export interface AclRole extends AclGrants, Indexed {
  ID: string;
  Name: string;
  Description: string;
  Hash: string;
}

/** https://developer.hashicorp.com/consul/api-docs/acl/auth-methods */
export interface StoredAuthMethod extends Indexed {
  Name: string;
  Type: string;
  DisplayName?: string;
  Description?: string;
  /** The lifetime of the tokens that a login creates. Absent means that they do not expire. */
  MaxTokenTTL?: number;
  /** Absent means local. */
  TokenLocality?: "local" | "global";
  /** The settings for `Type`, as the user wrote them. */
  Config: UserMap<unknown> | null;
}

/** What a binding rule gives to a token. */
export type AclBindType = "service" | "node" | "role" | "policy" | "templated-policy";

/** https://developer.hashicorp.com/consul/api-docs/acl/binding-rules */
export interface AclBindingRule extends Indexed {
  ID: string;
  Description: string;
  AuthMethod: string;
  /** A filter expression. The empty one matches every login. */
  Selector: string;
  BindType: AclBindType;
  BindName: string;
  BindVars?: AclTemplateVariables;
}
