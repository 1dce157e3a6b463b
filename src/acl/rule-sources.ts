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
    for (const { ServiceName, Datacenters } of grants.ServiceIdentities ?? []) {
      add("service identity", ServiceName, renderTemplate("builtin/service", ServiceName), Datacenters);
    }
    for (const { NodeName, Datacenter } of grants.NodeIdentities ?? []) {
      add("node identity", NodeName, renderTemplate("builtin/node", NodeName), [Datacenter]);
    }
    for (const { TemplateName, TemplateVariables, Datacenters } of grants.TemplatedPolicies ?? []) {
      add("templated policy", TemplateName, renderTemplate(TemplateName, TemplateVariables?.name ?? ""), Datacenters);
    }
  };
  collect(token, {});
  const linked = new Set(token.Roles?.map((link) => link.ID));
  for (const role of roles) if (linked.has(role.ID)) collect(role, { role: role.Name });
  return sources;
}
