// Formats a token for the `acl` commands. The plain view names the policies, roles and identities that it links to. The
// view for `acl token read -expanded` also shows the rules of each.
import { POLICY_TEMPLATES, renderTemplate } from "../../../acl/templates.ts";
import type { AclExpandedToken, AclPolicy, AclToken } from "../../../client/api/acl-types.ts";
import type { AclGrants } from "../../../types/acl.ts";
import type { FormattedResult } from "./shared-flags.ts";
import {
  fieldLines,
  grantJson,
  grantLines,
  indented,
  metaFields,
  nodeLine,
  pick,
  section,
  serviceLine,
  templateLines,
} from "./output-layout.ts";
import { policyView } from "./policy.ts";
import { roleView } from "./role.ts";

/** Shows a token with its links. */
export function tokenView(token: AclToken): FormattedResult {
  return { json: tokenJson(token), lines: (meta) => [...headLines(token, meta), ...grantLines(token)] };
}

/** Shows a token with the rules behind each link. */
export function expandedView(token: AclExpandedToken): FormattedResult {
  const policies = token.ExpandedPolicies ?? [];
  const roles = (token.ExpandedRoles ?? []).flatMap((role) =>
    entry(`Role Name: ${role.Name}`, [...fieldLines(pick(role, "ID", "Description"), 0), ...expand(role, policies)]),
  );
  return {
    json: {
      ExpandedPolicies: token.ExpandedPolicies?.map((policy) => policyView(policy).json) ?? null,
      ExpandedRoles: token.ExpandedRoles?.map((role) => roleView(role).json) ?? null,
      NamespaceDefaultPolicyIDs: null,
      NamespaceDefaultRoleIDs: null,
      ...pick(token, "AgentACLDefaultPolicy", "AgentACLDownPolicy", "ResolvedByAgent"),
      ...tokenJson(token),
    },
    lines: (meta) => [
      ...headLines(token, meta),
      ...expand(token, policies),
      ...section("Roles", roles, "\t"),
      "",
      `Resolved By Agent: ${JSON.stringify(token.ResolvedByAgent)}`,
      `Default Policy: ${token.AgentACLDefaultPolicy}`,
      `Down Policy: ${token.AgentACLDownPolicy}`,
    ],
  };
}

function tokenJson(token: AclToken): object {
  return {
    ...pick(token, "CreateIndex", "ModifyIndex", "AccessorID", "SecretID", "Description"),
    ...grantJson(token),
    ...pick(token, "Local", "AuthMethod", "ExpirationTime", "CreateTime", "Hash"),
  };
}

function headLines(token: AclToken, meta: boolean): string[] {
  const fields = {
    ...pick(token, "AccessorID", "SecretID", "Description", "Local"),
    "Auth Method": token.AuthMethod ? `${token.AuthMethod} (Namespace: )` : undefined,
    "Create Time": goTime(token.CreateTime),
    "Expiration Time": token.ExpirationTime ? goTime(token.ExpirationTime) : undefined,
    ...metaFields(meta, token),
  };
  return fieldLines(fields, 18);
}

/** Rewrites an RFC 3339 time in Go's default form. A `Date` would lose the nanoseconds. */
function goTime(time: string): string {
  return time
    .replace("T", " ")
    .replace(/([+-]\d\d):(\d\d)$/, " $1$2 $1$2")
    .replace("Z", " +0000 UTC");
}

function expand(grants: AclGrants, policies: readonly AclPolicy[]): string[] {
  const linked = grants.Policies?.flatMap(({ ID, Name }) => {
    const { Description, Datacenters, Rules = "" } = policies.find((each) => each.ID === ID) ?? {};
    const fields = fieldLines({ ID, Description, Datacenters: Datacenters?.join(", ") }, 0);
    return entry(`Policy Name: ${Name}`, [...fields, ...ruleLines(Rules)]);
  });
  const services = grants.ServiceIdentities?.flatMap((each) =>
    entry(`Name: ${serviceLine(each)}`, rendered("builtin/service", each.ServiceName)),
  );
  const nodes = grants.NodeIdentities?.flatMap((each) =>
    entry(`Name: ${nodeLine(each)}`, rendered("builtin/node", each.NodeName)),
  );
  const templates = grants.TemplatedPolicies?.flatMap((each) =>
    entry(each.TemplateName, [...templateLines(each), ...rendered(each.TemplateName, each.TemplateVariables?.name)]),
  );
  return [
    ...section("Policies", linked, "\t"),
    ...section("Service Identities", services, "\t"),
    ...section("Node Identities", nodes, "\t"),
    ...section("Templated Policies", templates, "\t"),
  ];
}

/** The reply does not say which generated policy belongs to which identity, so the rules are rendered here. */
function rendered(template: string, name: string = ""): string[] {
  return POLICY_TEMPLATES.has(template) ? ruleLines(renderTemplate(template, name)) : ["Rules: see -format=json"];
}

function ruleLines(rules: string): string[] {
  return entry("Rules:", rules.trim().split("\n"));
}

function entry(title: string, lines: readonly string[]): string[] {
  return [title, ...indented(lines, "\t")];
}
