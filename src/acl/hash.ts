// The `Hash` that the API shows for tokens, policies and roles: BLAKE2b-256 of their editable fields. As in Consul, the
// fields are joined without separators, so equal hashes do not prove that two records are equal.
import { blake2b } from "@noble/hashes/blake2.js";
import type { AclGrants, AclLink, AclPolicy, AclRole, StoredToken } from "../types/acl.ts";
import { utf8 } from "../util/bytes.ts";

/** The `Hash` of a policy. */
export function policyHash(policy: Pick<AclPolicy, "Name" | "Description" | "Rules" | "Datacenters">): string {
  return digest([policy.Name, policy.Description, policy.Rules, ...(policy.Datacenters ?? [])]);
}

/** The `Hash` of a role. */
export function roleHash(role: Pick<AclRole, keyof AclGrants | "Name" | "Description">): string {
  return digest([role.Name, role.Description, ...ids(role.Policies), ...identities(role)]);
}

/** The `Hash` of a token. The secret is not part of it. */
export function tokenHash(token: Pick<StoredToken, keyof AclGrants | "Roles" | "Description" | "Local">): string {
  const locality = token.Local ? "local" : "global";
  return digest([token.Description, locality, ...ids(token.Policies), ...ids(token.Roles), ...identities(token)]);
}

/** Recognises a token's secret without keeping it. */
export const secretHash = (secret: string): string => digest([secret]);

const ids = (links: readonly AclLink[] = []): string[] => links.map((link) => link.ID);

function identities({ ServiceIdentities = [], NodeIdentities = [], TemplatedPolicies = [] }: AclGrants): string[] {
  return [
    ServiceIdentities.map((each) => [each.ServiceName, each.Datacenters ?? []]),
    NodeIdentities.map((each) => [each.NodeName, each.Datacenter]),
    TemplatedPolicies.map((each) => [
      each.TemplateID ?? "",
      each.TemplateName,
      each.TemplateVariables?.name ?? "",
      each.Datacenters ?? [],
    ]),
  ].flat(3);
}

const digest = (fields: readonly string[]): string => blake2b(utf8(fields.join("")), { dkLen: 32 }).toBase64();
