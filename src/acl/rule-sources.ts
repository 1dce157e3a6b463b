// Collects the policies, identities and templated policies that apply to a token in one datacenter.
import type { AclGrants, AclPolicy, AclRole, AclToken } from "../types/acl.ts";
import { renderTemplate } from "./templates.ts";

/**
 * A token with the roles and policies that it links to. Links to missing records are ignored, and so are records that
 * nothing links to.
 */
export interface TokenRecords {
  readonly token: Pick<AclToken, keyof AclGrants | "Roles">;
  readonly roles: readonly Pick<AclRole, keyof AclGrants | "ID" | "Name">[];
  /** The policies of the token and of its roles. */
  readonly policies: readonly Pick<AclPolicy, "ID" | "Name" | "Rules" | "Datacenters">[];
}

/** Where a token gets some of its rules from. */
export interface RuleOrigin {
  readonly kind: "policy" | "service identity" | "node identity" | "templated policy";
  readonly name: string;
  /** The name of the role through which the token gets the rules, if any. */
  readonly role?: string;
}

/** The text of some rules, and their origin. */
export interface RuleSource {
  readonly origin: RuleOrigin;
  readonly rules: string;
}

/** The sources that count in a datacenter: first the token's own, then those of its roles. */
export function ruleSources({ token, roles, policies }: TokenRecords, datacenter: string): RuleSource[] {
  const policyById = new Map(policies.map((policy) => [policy.ID, policy]));
  const roleById = new Map(roles.map((role) => [role.ID, role]));
  const linked = [...new Set(token.Roles?.map(({ ID }) => ID))].flatMap((id) => roleById.get(id) ?? []);
  const scopes = scopesOf([token, ...linked]);
  const sources: RuleSource[] = [];
  const collect = (grants: AclGrants, via: Pick<RuleOrigin, "role">): void => {
    const add = (kind: RuleOrigin["kind"], name: string, rules: string, datacenters?: readonly string[]): void => {
      if (!datacenters?.length || datacenters.includes(datacenter))
        sources.push({ origin: { kind, name, ...via }, rules });
    };
    for (const { ID } of grants.Policies ?? []) {
      const policy = policyById.get(ID);
      if (policy !== undefined) add("policy", policy.Name, policy.Rules, policy.Datacenters);
    }
    for (const { ServiceName } of grants.ServiceIdentities ?? []) {
      const datacenters = scopes.services.get(ServiceName);
      add("service identity", ServiceName, renderTemplate("builtin/service", ServiceName), datacenters);
    }
    for (const { NodeName, Datacenter } of grants.NodeIdentities ?? []) {
      add("node identity", NodeName, renderTemplate("builtin/node", NodeName), [Datacenter]);
    }
    for (const { TemplateName, TemplateVariables } of grants.TemplatedPolicies ?? []) {
      const rules = renderTemplate(TemplateName, TemplateVariables?.name ?? "");
      add("templated policy", TemplateName, rules, scopes.templates.get(TemplateName + rules));
    }
  };
  collect(token, {});
  for (const role of linked) collect(role, { role: role.Name });
  return sources;
}

/**
 * The datacenters of identities and templated policies that a token may have more than once. As in Consul, a service
 * identity counts in all that any of its copies lists, and a templated policy in those of its first copy.
 */
function scopesOf(all: readonly AclGrants[]): Record<"services" | "templates", Map<string, readonly string[]>> {
  const services = new Map<string, readonly string[]>();
  const templates = new Map<string, readonly string[]>();
  for (const { ServiceIdentities, TemplatedPolicies } of all) {
    for (const { ServiceName, Datacenters } of ServiceIdentities ?? [])
      services.set(ServiceName, [...(services.get(ServiceName) ?? []), ...(Datacenters ?? [])]);
    for (const { TemplateName, TemplateVariables, Datacenters } of TemplatedPolicies ?? []) {
      const key = TemplateName + renderTemplate(TemplateName, TemplateVariables?.name ?? "");
      if (!templates.has(key)) templates.set(key, Datacenters ?? []);
    }
  }
  return { services, templates };
}
