// Records as a person writes them. They name each other by name, and a misspelt kind, verb or field does not compile.
import type { AclBindType, AclNodeIdentity, AclServiceIdentity, AclTemplatedPolicy } from "../types/acl.ts";
import type { PreparedQuery } from "../types/records.ts";
import type { EntryOfKind } from "./entry-definitions.ts";

export type { TxnCatalogVerb, TxnKVVerb } from "../types/txn-verbs.ts";

/**
 * A configuration entry of any kind, or of one: `ConfigEntryDefinition<"service-router">`. A duration is text such as
 * "5s", or a number of nanoseconds.
 */
export type ConfigEntryDefinition<Kind extends keyof EntryOfKind = keyof EntryOfKind> = EntryOfKind[Kind];

/** An ACL policy. */
export interface PolicyDefinition {
  Name: string;
  /** HCL or JSON. */
  Rules: string;
  Description?: string;
  /** Where it applies. The default is everywhere. */
  Datacenters?: string[];
}

/** An ACL role. */
export interface RoleDefinition {
  Name: string;
  Description?: string;
  Policies?: { Name: string }[];
  ServiceIdentities?: AclServiceIdentity[];
  NodeIdentities?: AclNodeIdentity[];
  TemplatedPolicies?: Omit<AclTemplatedPolicy, "TemplateID">[];
}

/** An auth method. */
export interface AuthMethodDefinition {
  Name: string;
  Type: string;
  DisplayName?: string;
  Description?: string;
  /** Such as "10m". By default its tokens do not expire. */
  MaxTokenTTL?: string;
  TokenLocality?: "local" | "global";
  /** The settings for `Type`. */
  Config: Record<string, unknown>;
}

/** A binding rule. */
export interface BindingRuleDefinition {
  /** The auth method's name. */
  AuthMethod: string;
  BindType: AclBindType;
  BindName: string;
  BindVars?: { name: string };
  /** A filter expression. By default the rule matches every login. */
  Selector?: string;
  Description?: string;
}

/** A prepared query definition. Only the service name is required. */
export type QueryDefinition = { Service: { Service: string } & Partial<PreparedQuery["Service"]> } & Partial<
  Omit<PreparedQuery, "Service" | "ID" | "CreateIndex" | "ModifyIndex">
>;

/** A prepared query that is known by its name, as in a stack. It has no session and no token. */
export interface NamedQueryDefinition {
  Name: string;
  Service: Partial<Omit<PreparedQuery["Service"], "Failover">> & {
    Service: string;
    Failover?: { NearestN?: number; Datacenters?: string[]; Targets?: { Peer?: string; Datacenter?: string }[] };
  };
  Template?: { Type: "name_prefix_match"; Regexp?: string; RemoveEmptyTags?: boolean };
  DNS?: { TTL?: string };
}
