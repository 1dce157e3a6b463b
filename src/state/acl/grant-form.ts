// The forms of the fields that tokens and roles share.

import type { AclGrants, AclLink, AclServiceIdentity, AclTemplatedPolicy } from "../../types/acl.ts";
import { type Fields, type Validator, list, optional, record, text } from "../../util/shape-check.ts";
import { fold } from "../row-key.ts";
import { partOf } from "../topic.ts";

const Datacenters = optional(list(text));

/** The form of links to policies or roles. */
export const linksForm: Validator<AclLink[] | undefined> = optional(list(record({ ID: text, Name: text })));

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

/**
 * The topic of those rows of a table that have this name, or link to this record. A blocking query that waits on it is
 * not woken by the table's other rows.
 */
export const aclPartTopic = (
  table: string,
  by: "name" | "policy" | "role" | "method" | "service",
  name: string,
): string => partOf(table, `${by}:${fold(name)}`);

/** Those topics for a token or a role: one for each policy, role and service that it names. */
export function linkTopics(table: string, row: (AclGrants & { Roles?: AclLink[] }) | null): string[] {
  const { Policies = [], Roles = [], ServiceIdentities = [], TemplatedPolicies = [] } = row ?? {};
  return [
    ...Policies.map(({ ID }) => aclPartTopic(table, "policy", ID)),
    ...Roles.map(({ ID }) => aclPartTopic(table, "role", ID)),
    ...ServiceIdentities.map(({ ServiceName }) => aclPartTopic(table, "service", ServiceName)),
    ...TemplatedPolicies.map(({ TemplateVariables }) => aclPartTopic(table, "service", TemplateVariables?.name ?? "")),
  ];
}
