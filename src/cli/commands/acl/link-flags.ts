// The flags that give a token or role its grants: policies, roles, identities and templated policies. Each has a plain
// form, such as -policy-name. Some update commands also take it with the prefix "append-", which adds to the existing
// list, or "replace-".
import type {
  AclLink,
  AclNodeIdentity,
  AclServiceIdentity,
  AclTemplatedPolicy,
  AclTemplateVariables,
  AclTokenInput,
} from "../../../client/api/acl-types.ts";
import type { FlagSpec } from "../../../config/flag-parser.ts";
import { parseHcl } from "../../../config/syntax/hcl.ts";
import { plainObject } from "../../../config/syntax/raw-value.ts";
import type { Invocation } from "../../command.ts";
import { CliError, UsageError } from "../../command.ts";
import { readText } from "../../text-input.ts";
import { fullId } from "./find-record.ts";

/** The lists that grant rights to a token or role. A role never has `Roles`. */
export type GrantLists = Pick<
  AclTokenInput,
  "Policies" | "Roles" | "ServiceIdentities" | "NodeIdentities" | "TemplatedPolicies"
>;

const repeated = (name: string, placeholder: string, usage: string): FlagSpec => ({
  name,
  type: "strings",
  placeholder,
  usage: `${usage} May be repeated.`,
});

/** The flags for policies and identities. */
export const grantFlags: readonly FlagSpec[] = [
  repeated("policy-id", "id", "A policy, by its ID or a unique prefix of it."),
  repeated("policy-name", "name", "A policy, by its name."),
  repeated("service-identity", "name[:dc1,dc2]", "A service identity, for all datacenters or those listed."),
  repeated("node-identity", "name:dc", "A node identity."),
];
/** The flags for roles. */
export const roleFlags: readonly FlagSpec[] = [
  repeated("role-id", "id", "A role, by its ID or a unique prefix of it."),
  repeated("role-name", "name", "A role, by its name."),
];
/** The variables of a templated policy. */
export const varFlag: FlagSpec = {
  name: "var",
  type: "string-map",
  separator: ":",
  placeholder: "name:value",
  usage: "A variable of the templated policy, such as name:web.",
};
/** Describes a file of templated policies. */
export const templateFileUsage =
  'An HCL or JSON file with blocks such as: TemplatedPolicy "builtin/service" { Name = "web" }';

const templateSources: readonly FlagSpec[] = [
  { name: "templated-policy", type: "string", placeholder: "name", usage: "A templated policy. See -var." },
  { name: "templated-policy-file", type: "string", placeholder: "path", usage: templateFileUsage },
];
/** The flags for the templated policies of a new record. */
export const templateFlags: readonly FlagSpec[] = [...templateSources, varFlag];
/** The flags for the templated policies of an existing record. */
export const templateUpdateFlags: readonly FlagSpec[] = [
  ...prefixed("append-", templateSources),
  ...prefixed("replace-", templateSources),
  varFlag,
];

/** Derives the prefixed form of some flags. */
export function prefixed(prefix: "append-" | "replace-", flags: readonly FlagSpec[]): FlagSpec[] {
  const effect = prefix === "append-" ? "Adds to the existing ones." : "Replaces the existing ones.";
  return flags.map((flag) => ({ ...flag, name: prefix + flag.name, usage: `${effect} ${flag.usage}` }));
}

/** Reads the flags that have this prefix. Empty lists are left out. */
async function readGrants(call: Invocation, prefix: "" | "append-" | "replace-" = ""): Promise<GrantLists> {
  const { flags } = call;
  if (flags.has("var") && !["", "append-", "replace-"].some((each) => flags.has(`${each}templated-policy`)))
    throw new UsageError("-var needs the name of a templated policy");
  const grants: Required<GrantLists> = {
    ServiceIdentities: flags.strings(`${prefix}service-identity`).map(serviceIdentity),
    NodeIdentities: flags.strings(`${prefix}node-identity`).map(nodeIdentity),
    TemplatedPolicies: await readTemplates(call, `${prefix}templated-policy`, `${prefix}templated-policy-file`),
    Policies: await readLinks(call, "policy", prefix),
    Roles: await readLinks(call, "role", prefix),
  };
  return Object.fromEntries(Object.entries(grants).filter(([, list]) => list.length > 0));
}

/** Reads the grants of a new record, which needs at least one. */
export async function readNewGrants(call: Invocation, kind: "token" | "role"): Promise<GrantLists> {
  const grants = await readGrants(call);
  if (Object.keys(grants).length > 0) return grants;
  const flags = [...grantFlags, ...(kind === "token" ? roleFlags : []), ...templateSources];
  throw new UsageError(`Cannot create a ${kind} without one of ${flags.map(({ name }) => `-${name}`).join(", ")}`);
}

/** Applies an update's flags. Plain flags add to the lists for which `isMerged` is true, and replace the others. */
export async function updatedGrants(
  call: Invocation,
  current: GrantLists,
  isMerged: (list: keyof GrantLists) => boolean,
): Promise<GrantLists> {
  const given = { ...(await readGrants(call)), ...(await readGrants(call, "replace-")) };
  const appended = await readGrants(call, "append-");
  type Item<K extends keyof GrantLists> = NonNullable<GrantLists[K]>[number];
  const update = <K extends keyof GrantLists>(
    list: K,
    isSame: (a: Item<K>, b: Item<K>) => boolean,
  ): Item<K>[] | undefined => {
    if (given[list] && appended[list])
      throw new UsageError(
        `Cannot both replace and append to ${list}: use the -append- flags alone to keep the existing ones`,
      );
    const items: Item<K>[] = given[list] && !isMerged(list) ? [] : [...(current[list] ?? [])];
    const old = [...items];
    for (const item of given[list] ?? appended[list] ?? []) {
      const at = old.findIndex((each) => isSame(each, item));
      items[at < 0 ? items.length : at] = item;
    }
    return items.length > 0 ? items : undefined;
  };
  const isSameLink = (a: Partial<AclLink>, b: Partial<AclLink>): boolean => (b.ID ? a.ID === b.ID : a.Name === b.Name);
  return {
    Policies: update("Policies", isSameLink),
    Roles: update("Roles", isSameLink),
    ServiceIdentities: update("ServiceIdentities", (a, b) => a.ServiceName === b.ServiceName),
    NodeIdentities: update("NodeIdentities", (a, b) => a.NodeName === b.NodeName && a.Datacenter === b.Datacenter),
    TemplatedPolicies: update(
      "TemplatedPolicies",
      (a, b) => a.TemplateName === b.TemplateName && a.TemplateVariables?.name === b.TemplateVariables?.name,
    ),
  };
}

async function readLinks(call: Invocation, kind: "policy" | "role", prefix: string): Promise<Partial<AclLink>[]> {
  const links: Partial<AclLink>[] = call.flags.strings(`${prefix}${kind}-name`).map((Name) => ({ Name }));
  for (const id of call.flags.strings(`${prefix}${kind}-id`)) links.push({ ID: await fullId(call, kind, id) });
  return links;
}

function serviceIdentity(text: string): AclServiceIdentity {
  const [, ServiceName, datacenters] = /^([^:]+)(?::([^:]+))?$/.exec(text) ?? [];
  if (!ServiceName) throw new UsageError(`Malformed service identity "${text}": write NAME or NAME:DC1,DC2`);
  return { ServiceName, Datacenters: datacenters?.split(",") };
}

function nodeIdentity(text: string): AclNodeIdentity {
  const [, NodeName, Datacenter] = /^([^:]+):([^:]+)$/.exec(text) ?? [];
  if (!NodeName || !Datacenter) throw new UsageError(`Malformed node identity "${text}": write NAME:DATACENTER`);
  return { NodeName, Datacenter };
}

/** Reads one templated policy from `nameFlag` and -var, or several from the file in `fileFlag`. */
export async function readTemplates(
  call: Invocation,
  nameFlag: string,
  fileFlag: string,
): Promise<AclTemplatedPolicy[]> {
  const name = call.flags.string(nameFlag);
  const path = call.flags.string(fileFlag);
  if (name !== "" && path !== "") throw new UsageError(`Cannot combine -${nameFlag} with -${fileFlag}`);
  if (name !== "") return [{ TemplateName: name, TemplateVariables: variablesOf(call.flags.map("var")) }];
  if (path === "") return [];
  const source = await readText(call, path);
  try {
    return templatesIn(source);
  } catch (error) {
    throw new CliError(`Failed to parse ${path}: ${(error as Error).message}`, { cause: error });
  }
}

function templatesIn(source: string): AclTemplatedPolicy[] {
  const templates: AclTemplatedPolicy[] = [];
  for (const [key, value] of Object.entries(plainObject(parseHcl(source).root))) {
    if (!/^templated_?polic(?:y|ies)$/i.test(key)) throw new Error(`expected "TemplatedPolicy", found "${key}"`);
    for (const [TemplateName, uses] of blocks(value).flat())
      for (const variables of blocks(uses)) templates.push({ TemplateName, TemplateVariables: variablesOf(variables) });
  }
  if (templates.length === 0) throw new Error("it has no TemplatedPolicy block");
  return templates;
}

/** The entries of one block, or of each block in a list. */
function blocks(value: unknown): [string, unknown][][] {
  return [value].flat().map((block) => {
    if (typeof block !== "object" || block === null) throw new Error('expected TemplatedPolicy "<template>" { ... }');
    return Object.entries(block);
  });
}

/** Checks a template's variables. Undefined if there are none. @throws UsageError */
export function variablesOf(pairs: Iterable<readonly [string, unknown]>): AclTemplateVariables | undefined {
  let variables: AclTemplateVariables | undefined;
  for (const [key, name] of pairs) {
    if (key.toLowerCase() !== "name") throw new UsageError(`Unknown variable "${key}": templates take only "name"`);
    if (typeof name !== "string" || name === "") throw new UsageError('The variable "name" needs a text value');
    variables = { name };
  }
  return variables;
}
