// Collects the policies, identities and templated policies that apply to a token in one datacenter.
import type { AclGrants, AclPolicy, AclRole, StoredToken } from "../types/acl.ts";
import { finish, type Work } from "../util/interruptible-work.ts";
import { renderTemplate } from "./templates.ts";

/**
 * A token with the roles and policies that it links to. Links to missing records are ignored, and so are records that
 * nothing links to.
 */
export interface TokenRecords {
  readonly token: Pick<StoredToken, keyof AclGrants | "Roles">;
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

/** The roles that the token links to, in its order. */
export function linkedRoles({ token, roles }: TokenRecords): TokenRecords["roles"] {
  const roleById = new Map(roles.map((role) => [role.ID, role]));
  return [...new Set(token.Roles?.map(({ ID }) => ID))].flatMap((id) => roleById.get(id) ?? []);
}

/** The same records with only their links. */
export const withoutIdentities = ({ token, roles, policies }: TokenRecords): TokenRecords => ({
  token: { Policies: token.Policies ?? [], Roles: token.Roles ?? [] },
  roles: roles.map(({ ID, Name, Policies = [] }) => ({ ID, Name, Policies })),
  policies,
});

/** The sources that count in a datacenter: first the token's own, then those of its roles. */
export const ruleSources = (records: TokenRecords, datacenter: string): RuleSource[] =>
  finish(ruleSourcesInSteps(records, datacenter));

/** Like `ruleSources`, with a step for each source. */
export function* ruleSourcesInSteps(records: TokenRecords, datacenter: string): Work<RuleSource[]> {
  const { token, policies } = records;
  const policyById = new Map(policies.map((policy) => [policy.ID, policy]));
  const linked = linkedRoles(records);
  const scopes = yield* scopesOf([token, ...linked]);
  const sources: RuleSource[] = [];
  function* collect(grants: AclGrants, via: Pick<RuleOrigin, "role">): Work<void> {
    const add = (kind: RuleOrigin["kind"], name: string, rules: string, datacenters?: readonly string[]): number => {
      if (!datacenters?.length || datacenters.includes(datacenter))
        sources.push({ origin: { kind, name, ...via }, rules });
      return 1;
    };
    for (const { ID } of grants.Policies ?? []) {
      const policy = policyById.get(ID);
      if (policy !== undefined) yield add("policy", policy.Name, policy.Rules, policy.Datacenters);
    }
    for (const { ServiceName } of grants.ServiceIdentities ?? []) {
      const datacenters = scopes.services.get(ServiceName);
      yield add("service identity", ServiceName, renderTemplate("builtin/service", ServiceName), datacenters);
    }
    for (const { NodeName, Datacenter } of grants.NodeIdentities ?? []) {
      yield add("node identity", NodeName, renderTemplate("builtin/node", NodeName), [Datacenter]);
    }
    for (const { TemplateName, TemplateVariables } of grants.TemplatedPolicies ?? []) {
      const rules = renderTemplate(TemplateName, TemplateVariables?.name ?? "");
      yield add("templated policy", TemplateName, rules, scopes.templates.get(TemplateName + rules));
    }
  }
  yield* collect(token, {});
  for (const role of linked) yield* collect(role, { role: role.Name });
  return sources;
}

/**
 * The datacenters of identities and templated policies that a token may have more than once. As in Consul, a service
 * identity counts in all that any of its copies lists, and a templated policy in those of its first copy.
 */
function* scopesOf(all: readonly AclGrants[]): Work<Record<"services" | "templates", Map<string, readonly string[]>>> {
  const services = new Map<string, readonly string[]>();
  const templates = new Map<string, readonly string[]>();
  for (const { ServiceIdentities, TemplatedPolicies } of all) {
    for (const { ServiceName, Datacenters } of ServiceIdentities ?? []) {
      services.set(ServiceName, [...(services.get(ServiceName) ?? []), ...(Datacenters ?? [])]);
      yield 1;
    }
    for (const { TemplateName, TemplateVariables, Datacenters } of TemplatedPolicies ?? []) {
      const key = TemplateName + renderTemplate(TemplateName, TemplateVariables?.name ?? "");
      if (!templates.has(key)) templates.set(key, Datacenters ?? []);
      yield 1;
    }
  }
  return { services, templates };
}
