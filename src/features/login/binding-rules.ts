// Binding rules turn a verified login into the roles, policies and identities of a new token.
// https://developer.hashicorp.com/consul/api-docs/acl/binding-rules
import { type Identities, normalizeIdentities } from "../../acl/identities.ts";
import { isIdentityName, isPolicyName, isRoleName } from "../../acl/name-rules.ts";
import { POLICY_TEMPLATES, templateProblem } from "../../acl/templates.ts";
import type { Expression } from "../../filter/expression.ts";
import { type FieldSet, fieldSet, list, map, object, string } from "../../filter/field-types.ts";
import { compileFilter } from "../../filter/filter.ts";
import { parseExpression } from "../../filter/parser.ts";
import type { AclBindingRule, AclGrants, AclLink, StoredToken } from "../../types/acl.ts";
import { OperationalError, refused } from "../../types/error.ts";
import type { UserMap } from "../../types/records.ts";
import { quote } from "../../util/quote.ts";
import { toUserMap } from "../../util/user-map.ts";
import { type MethodConfig, type MethodDefinition, parseMethodConfig } from "./config-and-algorithms.ts";

/** What an auth method found out about a bearer, as selectors see it. It is plain data without secrets. */
export interface LoginIdentity {
  /** From `ClaimMappings`. Claims that the JWT lacks are absent. */
  readonly value?: UserMap;
  /** From `ListClaimMappings`. */
  readonly list?: UserMap<string[]>;
  readonly serviceaccount?: { readonly namespace: string; readonly name: string; readonly uid: string };
}

/** The fields of a binding rule that say what it binds, before validation. */
export type Binding = Pick<AclBindingRule, "Selector" | "BindName" | "BindVars"> & { readonly BindType: string };

/** What binding needs to know about the datacenter. */
export interface BindContext {
  readonly datacenter: string;
  roleByName(name: string): AclLink | null | undefined;
  policyByName(name: string): AclLink | null | undefined;
}

type Variables = ReadonlyMap<string, string>;

const FIELDS: Readonly<Record<MethodConfig["type"], FieldSet>> = {
  jwt: fieldSet({ value: map(string), list: map(list(string)) }),
  kubernetes: fieldSet({ serviceaccount: object({ namespace: string, name: string, uid: string }) }),
};

const NAME_CHECKS = new Map([
  ["service", isIdentityName],
  ["node", isIdentityName],
  ["role", isRoleName],
  ["policy", isPolicyName],
]);

/** Checks a rule against its auth method. @throws OperationalError `refused` */
export function validateBindingRule(rule: Binding, method: MethodDefinition): void {
  const config = parseMethodConfig(method);
  const variables = new Map(Array.from(variablesOf(config, {}).keys(), (name) => [name, "example"]));
  withContext("Invalid Binding Rule: Selector is invalid", () => compileFilter(rule.Selector, FIELDS[config.type]));
  withContext("Invalid Binding Rule", () => {
    if (rule.BindType === "") throw refused("no BindType is set");
    if (rule.BindName === "") throw refused("no BindName is set");
    if (rule.BindVars !== undefined && rule.BindType !== "templated-policy") {
      throw refused("BindVars can only be set when BindType is templated-policy");
    }
    boundName(rule, variables);
  });
}

/**
 * Applies a method's rules to a login, and returns the new token's grants. Missing roles and policies are skipped.
 * @throws OperationalError `permission-denied` if nothing is bound; `refused` if a matching rule gives an invalid name.
 */
export function bind(
  method: MethodDefinition,
  rules: readonly Binding[],
  identity: LoginIdentity,
  context: BindContext,
): Pick<StoredToken, keyof AclGrants | "Roles"> {
  const config = parseMethodConfig(method);
  const variables = variablesOf(config, identity);
  const bound = rules
    .filter((rule) => selects(rule.Selector, FIELDS[config.type], identity))
    .map((rule) => ({ rule, name: withContext("Cannot apply a binding rule", () => boundName(rule, variables)) }));
  const ofType = (type: string): typeof bound => bound.filter(({ rule }) => rule.BindType === type);
  const Roles = links(ofType("role").map(({ name }) => context.roleByName(name)));
  const Policies = links(ofType("policy").map(({ name }) => context.policyByName(name)));
  const identities: Identities = {
    ServiceIdentities: ofType("service").map(({ name }) => ({ ServiceName: name })),
    NodeIdentities: ofType("node").map(({ name }) => ({ NodeName: name, Datacenter: context.datacenter })),
    TemplatedPolicies: ofType("templated-policy").map(({ rule, name }) => ({
      TemplateName: rule.BindName,
      TemplateVariables: { name },
    })),
  };
  const grants = {
    ...(Policies.length > 0 && { Policies }),
    ...(Roles.length > 0 && { Roles }),
    ...normalizeIdentities(identities, "token"),
  };
  if (Object.keys(grants).length === 0) throw new OperationalError("permission-denied", "Permission denied");
  return grants;
}

function links(records: readonly (AclLink | null | undefined)[]): AclLink[] {
  const names = new Map<string, string>();
  for (const record of records) if (record) names.set(record.ID, record.Name);
  return Array.from(names, ([ID, Name]) => ({ ID, Name }));
}

function selects(selector: string, fields: FieldSet, identity: LoginIdentity): boolean {
  if (selector === "") return true;
  const filter = compileFilter(selector, fields);
  // In a filter, a missing key matches every pattern, so a bearer could gain access by leaving a claim out. To prevent
  // that, patterns treat a missing claim as an empty string.
  const blanks = claimsWithPatterns(parseExpression(selector)).map((name) => [name, ""] as const);
  return filter({ ...identity, value: toUserMap([...blanks, ...Object.entries(identity.value ?? {})]) });
}

function claimsWithPatterns(expression: Expression): string[] {
  if (expression.type === "not") return claimsWithPatterns(expression.operand);
  if (expression.type !== "match") return expression.operands.flatMap(claimsWithPatterns);
  return expression.operator === "Matches" ? expression.selector.slice(1) : [];
}

function variablesOf(config: MethodConfig, { value = {}, serviceaccount }: LoginIdentity): Variables {
  if (config.type === "kubernetes") {
    const names = ["namespace", "name", "uid"] as const;
    return new Map(names.map((name) => [`serviceaccount.${name}`, serviceaccount?.[name] ?? ""]));
  }
  const claims = new Map(Object.entries(value));
  return new Map(Object.values(config.claimMappings).map((name) => [`value.${name}`, claims.get(name) ?? ""]));
}

/** The name that a rule binds. For a templated policy, it is the value of the template's variable. */
function boundName({ BindType, BindName, BindVars }: Binding, variables: Variables): string {
  if (BindType === "templated-policy") {
    const template = POLICY_TEMPLATES.get(BindName);
    if (template === undefined) throw refused(`BindName must be one of: ${[...POLICY_TEMPLATES.keys()].join(", ")}`);
    const name = interpolate(BindVars?.name ?? "", variables);
    const problem = templateProblem(template, { name });
    if (problem !== null) throw refused(`invalid BindVars: ${problem}`);
    return name;
  }
  const isValid = NAME_CHECKS.get(BindType);
  if (isValid === undefined)
    throw refused(`unknown BindType ${quote(BindType)}: use service, node, role, policy or templated-policy`);
  const name = interpolate(BindName, variables);
  if (!isValid(name)) throw refused(`BindName ${quote(BindName)} does not give a valid ${BindType} name`);
  return name;
}

/** Replaces each `${variable}` with its value in lower case. */
function interpolate(text: string, variables: Variables): string {
  return text.replaceAll(/\$\{([^${}]*)\}/g, (_, name: string) => {
    const value = variables.get(name.trim());
    if (value === undefined)
      throw refused(`unknown variable ${quote(name)}: the auth method offers [${[...variables.keys()].join(" ")}]`);
    // ASCII only: the Kelvin sign would otherwise become "k", and let one user take another's name.
    return value.replaceAll(/[A-Z]/g, (letter) => letter.toLowerCase());
  });
}

function withContext<T>(context: string, run: () => T): T {
  try {
    return run();
  } catch (error) {
    throw error instanceof OperationalError ? refused(`${context}: ${error.message}`) : error;
  }
}
