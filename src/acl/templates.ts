// The built-in policy templates: https://developer.hashicorp.com/consul/api-docs/acl/templated-policies
// Service and node identities use `builtin/service` and `builtin/node`.
import type { AclTemplateVariables } from "../types/acl.ts";
import { quote } from "../util/quote.ts";
import { RESERVED_ID_PREFIX } from "./builtin.ts";
import { IDENTITY_NAME_HINT, isIdentityName } from "./name-rules.ts";

/** A template. The API shows every field except `TemplateID`. */
export interface PolicyTemplate {
  readonly TemplateID: string;
  readonly TemplateName: string;
  /** The JSON Schema of its variables, or "" if it has none. */
  readonly Schema: string;
  readonly Template: string;
  readonly Description: string;
}

/** The variable in a template's rules. */
export const NAME = "{{.Name}}";
const NAME_SCHEMA = JSON.stringify(
  { type: "object", properties: { name: { type: "string", minLength: 1 } }, required: ["name"] },
  null,
  "\t",
);

const block = (kind: string, name: string, policy: string): string => `${kind} "${name}" {\n\tpolicy = "${policy}"\n}`;
const readAll = (...resources: string[]): string[] => resources.map((each) => block(`${each}_prefix`, "", "read"));

function define(id: string, TemplateName: string, Description: string, rules: string[]): [string, PolicyTemplate] {
  const Template = `\n${rules.join("\n")}`;
  const Schema = Template.includes(NAME) ? NAME_SCHEMA : "";
  return [TemplateName, { TemplateID: RESERVED_ID_PREFIX + id, TemplateName, Schema, Template, Description }];
}

/** All templates, sorted by name. */
export const POLICY_TEMPLATES: ReadonlyMap<string, PolicyTemplate> = new Map([
  define("08", "builtin/api-gateway", "Lets an API gateway register itself and read the catalog and the mesh.", [
    'mesh = "read"',
    ...readAll("node", "service"),
    block("service", NAME, "write"),
  ]),
  define(
    "05",
    "builtin/dns",
    "Lets DNS look up all nodes, services and prepared queries.",
    readAll("node", "service", "query"),
  ),
  define("04", "builtin/node", "Lets an agent register its node and discover services.", [
    block("node", NAME, "write"),
    ...readAll("service"),
  ]),
  define("09", "builtin/nomad-client", "Lets a Nomad client register services and read agents, nodes and keys.", [
    ...readAll("agent", "node"),
    block("service_prefix", "", "write"),
    ...readAll("key"),
  ]),
  define(
    "06",
    "builtin/nomad-server",
    "Lets a Nomad server manage ACLs, register services and read agents and nodes.",
    ['acl = "write"', ...readAll("agent", "node"), block("service_prefix", "", "write")],
  ),
  define("03", "builtin/service", "Lets a service register itself and its sidecar proxy, and discover others.", [
    block("service", NAME, "write"),
    block("service", `${NAME}-sidecar-proxy`, "write"),
    ...readAll("service", "node"),
  ]),
]);

/** Why the variables do not fit the template, or null if they do. A template without variables ignores them. */
export function templateProblem(template: PolicyTemplate, variables: AclTemplateVariables | undefined): string | null {
  if (template.Schema === "") return null;
  if (!variables?.name) return "the variable name is required";
  // Consul takes any name for a gateway. These characters could add rules, or stand for all services.
  if (template.TemplateName === "builtin/api-gateway")
    return /["\\$*\p{C}]/u.test(variables.name) ? 'the name cannot contain ", \\, $, * or a control character' : null;
  return isIdentityName(variables.name) ? null : `${quote(variables.name)} is an invalid name. ${IDENTITY_NAME_HINT}`;
}

/**
 * Renders a template's rules. An unknown template or an invalid name produces no rules, so a crafted name cannot inject
 * any.
 */
export function renderTemplate(templateName: string, name: string): string {
  return hasRules(templateName, name) ? POLICY_TEMPLATES.get(templateName)!.Template.replaceAll(NAME, name) : "";
}

/** False for an unknown template or an invalid name. */
export function hasRules(templateName: string, name: string): boolean {
  const template = POLICY_TEMPLATES.get(templateName);
  // auto_config gives identities to nodes whose names the API would refuse, such as `DB.example.com`.
  const isNodeName = templateName === "builtin/node" && /^[\w.-]+$/.test(name);
  return template !== undefined && (isNodeName || templateProblem(template, { name }) === null);
}
