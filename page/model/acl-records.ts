// Tokens, policies and roles as the API lists them.

interface Named {
  ID: string;
  Name: string;
}

/** The fields of a token, a policy or a role. */
export interface AclRecord extends Partial<Named> {
  AccessorID?: string;
  Description?: string;
  Rules?: string;
  Policies?: Named[] | null;
  Roles?: Named[] | null;
  ServiceIdentities?: { ServiceName: string }[] | null;
  NodeIdentities?: { NodeName: string }[] | null;
  TemplatedPolicies?: { TemplateName: string; TemplateVariables?: { Name: string } }[] | null;
  Datacenters?: string[] | null;
  Local?: boolean;
  ExpirationTime?: string;
}

/** A token has an accessor ID instead of an ID. */
export const idOf = (record: AclRecord): string => record.AccessorID ?? record.ID ?? "";

/** What a record is called on the page. */
export const titleOf = (record: AclRecord): string => record.Name || record.Description || idOf(record).slice(0, 8);
