// Validates the identities and templated policies of a token or a role, and brings them into their stored form.
import type { AclGrants, AclNodeIdentity, AclServiceIdentity, AclTemplatedPolicy } from "../types/acl.ts";
import { refused } from "../types/error.ts";
import { quote } from "../util/quote.ts";
import { IDENTITY_NAME_HINT, isIdentityName } from "./name-rules.ts";
import { POLICY_TEMPLATES, templateProblem } from "./templates.ts";

/**
 * Service identities, node identities and templated policies. Unlike a link to a policy, they need no stored record.
 */
export type Identities = Omit<AclGrants, "Policies">;

/**
 * Returns the three lists without duplicates and with `TemplateID` set. Empty lists are left out.
 * @param isLocal true for a local token, whose service identities cannot name datacenters.
 * @throws OperationalError `refused`
 */
export function normalizeIdentities(given: Identities, owner: "token" | "role", isLocal = false): Identities {
  const services = serviceIdentities(given.ServiceIdentities ?? [], owner, isLocal);
  const nodes = distinct((given.NodeIdentities ?? []).map((each) => nodeIdentity(each, owner)));
  const templated = distinct((given.TemplatedPolicies ?? []).map((each) => templatedPolicy(each, owner)));
  return {
    ...(services.length > 0 && { ServiceIdentities: services }),
    ...(nodes.length > 0 && { NodeIdentities: nodes }),
    ...(templated.length > 0 && { TemplatedPolicies: templated }),
  };
}

function serviceIdentities(
  given: readonly AclServiceIdentity[],
  owner: string,
  isLocal: boolean,
): AclServiceIdentity[] {
  const byName = new Map<string, Set<string>>();
  for (const { ServiceName, Datacenters } of given) {
    if (!ServiceName) throw refused(`Service identity is missing the service name field on this ${owner}`);
    const subject = `Service identity ${quote(ServiceName)}`;
    if (isLocal && Datacenters?.length)
      throw refused(`${subject} cannot specify a list of datacenters on a local token`);
    if (!isIdentityName(ServiceName)) throw refused(`${subject} has an invalid name. ${IDENTITY_NAME_HINT}`);
    // Consul merges the datacenter lists, so an empty list (all datacenters) plus "dc1" gives only "dc1".
    const joined = byName.getOrInsertComputed(ServiceName, () => new Set());
    for (const datacenter of Datacenters ?? []) joined.add(datacenter);
  }
  return Array.from(byName, ([ServiceName, datacenters]) => ({ ServiceName, ...limitedTo([...datacenters].sort()) }));
}

function nodeIdentity({ NodeName, Datacenter }: AclNodeIdentity, owner: string): AclNodeIdentity {
  if (!NodeName) throw refused(`Node identity is missing the node name field on this ${owner}`);
  if (!Datacenter) throw refused(`Node identity is missing the datacenter field on this ${owner}`);
  if (!isIdentityName(NodeName)) throw refused(`Node identity has an invalid name. ${IDENTITY_NAME_HINT}`);
  return { NodeName, Datacenter };
}

function templatedPolicy(given: AclTemplatedPolicy, owner: string): AclTemplatedPolicy {
  const { TemplateName, TemplateVariables } = given;
  if (!TemplateName) throw refused(`templated policy is missing the template name field on this ${owner}`);
  const template = POLICY_TEMPLATES.get(TemplateName);
  if (template === undefined) throw refused(`no such ACL templated policy with Name ${quote(TemplateName)}`);
  const problem = templateProblem(template, TemplateVariables);
  if (problem !== null) throw refused(`validation error for templated policy ${quote(TemplateName)}: ${problem}`);
  return {
    TemplateID: template.TemplateID,
    TemplateName,
    ...(TemplateVariables?.name ? { TemplateVariables: { name: TemplateVariables.name } } : {}),
    ...limitedTo(given.Datacenters ?? []),
  };
}

function limitedTo(datacenters: string[]): { Datacenters?: string[] } {
  return datacenters.length === 0 ? {} : { Datacenters: datacenters };
}

function distinct<T>(items: readonly T[]): T[] {
  return [...new Map(items.map((item) => [JSON.stringify(item), item])).values()];
}
