// The forms of the fields that tokens and roles share.

import type { AclGrants, AclLink, AclServiceIdentity, AclTemplatedPolicy } from "../../types/acl.ts";
import { type Fields, type Form, list, optional, record, text } from "../../util/shape-check.ts";

const Datacenters = optional(list(text));

/** The form of links to policies or roles. */
export const linksForm: Form<AclLink[] | undefined> = optional(list(record({ ID: text, Name: text })));

/** The forms of a token's or role's sources of rules. */
export const GRANT_FIELDS: Fields<AclGrants> = {
  Policies: linksForm,
  ServiceIdentities: optional(list(record<AclServiceIdentity>({ ServiceName: text, Datacenters }))),
  NodeIdentities: optional(list(record({ NodeName: text, Datacenter: text }))),
  TemplatedPolicies: optional(
    list(
      record<AclTemplatedPolicy>({
        TemplateID: optional(text),
        TemplateName: text,
        TemplateVariables: optional(record({ name: text })),
        Datacenters,
      }),
    ),
  ),
};
