// ACL records as the API shows them.

interface Named {
  ID: string;
  Name: string;
}

/** The fields of a token, a policy, a role, an auth method or a binding rule. */
export interface AclRecord extends Partial<Named> {
  AccessorID?: string;
  Description?: string;
  Rules?: string;
  Policies?: Named[] | null;
  Roles?: Named[] | null;
  ServiceIdentities?: { ServiceName: string; Datacenters?: string[] | null }[] | null;
  NodeIdentities?: { NodeName: string; Datacenter: string }[] | null;
  TemplatedPolicies?:
    | { TemplateName: string; TemplateVariables?: { name: string } | null; Datacenters?: string[] | null }[]
    | null;
  Datacenters?: string[] | null;
  Local?: boolean;
  ExpirationTime?: string;
  ExpirationTTL?: string;
  AuthMethod?: string;
  Type?: string;
  DisplayName?: string;
  MaxTokenTTL?: string;
  TokenLocality?: string;
  Config?: Record<string, unknown> | null;
  Selector?: string;
  BindType?: string;
  BindName?: string;
  BindVars?: { name: string } | null;
}

/** A token has an accessor ID instead of an ID, and an auth method has only a name. */
export const idOf = (record: AclRecord): string => record.AccessorID ?? record.ID ?? record.Name ?? "";

/** What a record is called on the page. */
export const titleOf = (record: AclRecord): string => record.Name || record.Description || idOf(record).slice(0, 8);
