// The pieces of the `acl` commands' output. Scripts parse it, so labels, widths and field order are Consul's.
import type {
  AclLink,
  AclNodeIdentity,
  AclServiceIdentity,
  AclTemplatedPolicy,
  AclToken,
} from "../../../client/api/acl-types.ts";
import type { AclGrants } from "../../../types/acl.ts";
import type { Indexed } from "../../../types/records.ts";
import { decodeBase64 } from "../../../util/base64.ts";
import { printableLine } from "../../escape-control-characters.ts";
import type { FormattedResult } from "./shared-flags.ts";

type Fields = Record<string, string | number | bigint | boolean | undefined>;
type Grants = AclGrants & Pick<AclToken, "Roles">;

/** One line for each defined field, with the values starting at column `width`. */
export function fieldLines(fields: Fields, width: number = 14): string[] {
  return Object.entries(fields).flatMap(([label, value]) =>
    value === undefined ? [] : `${label}: `.padEnd(width) + printableLine(String(value)),
  );
}

/** The fields that -meta adds. */
export function metaFields(meta: boolean, { Hash, CreateIndex, ModifyIndex }: Indexed & { Hash?: string }): Fields {
  if (!meta) return {};
  return {
    Hash: Hash ? decodeBase64(Hash).toHex() : undefined,
    "Create Index": CreateIndex,
    "Modify Index": ModifyIndex,
  };
}

/** Indents each line. */
export function indented(lines: readonly string[], indent: string = "   "): string[] {
  return lines.map((line) => indent + line);
}

/** A title with indented lines, or nothing if there are no lines. */
export function section(title: string, lines: readonly string[] = [], indent?: string): string[] {
  return lines.length === 0 ? [] : [`${printableLine(title)}:`, ...indented(lines, indent)];
}

/** Joins views into a list, with `between` separating their lines. */
export function listView(views: readonly FormattedResult[], between: readonly string[] = []): FormattedResult {
  return {
    json: views.map(({ json }) => json),
    lines: (meta) => views.flatMap((view, at) => [...(at === 0 ? [] : between), ...view.lines(meta)]),
  };
}

/** Sorts records by name. */
export function byName<T extends { Name: string }>(records: readonly T[]): T[] {
  return records.toSorted((a, b) => (a.Name < b.Name ? -1 : 1));
}

/** Copies fields in the given order, for JSON. */
export function pick<T, K extends keyof T>(record: T, ...keys: K[]): Pick<T, K> {
  return Object.fromEntries(keys.map((key) => [key, record[key]])) as Pick<T, K>;
}

/** Describes a service identity. */
export function serviceLine({ ServiceName, Datacenters }: AclServiceIdentity): string {
  return printableLine(`${ServiceName} (Datacenters: ${Datacenters?.join(", ") || "all"})`);
}

/** Describes a node identity. */
export function nodeLine({ NodeName, Datacenter }: AclNodeIdentity): string {
  return printableLine(`${NodeName} (Datacenter: ${Datacenter})`);
}

/** Describes a templated policy's variables and datacenters. */
export function templateLines({ TemplateVariables, Datacenters }: AclTemplatedPolicy): string[] {
  return fieldLines({ Name: TemplateVariables?.name || undefined, Datacenters: Datacenters?.join(", ") || "all" }, 0);
}

/** Lists what a token or role is linked to. */
export function grantLines(grants: Grants): string[] {
  const link = ({ ID, Name }: AclLink): string => `${ID} - ${Name}`;
  const template = (each: AclTemplatedPolicy): string[] => [each.TemplateName, ...indented(templateLines(each))];
  return [
    ...section("Policies", grants.Policies?.map(link)),
    ...section("Roles", grants.Roles?.map(link)),
    ...section("Service Identities", grants.ServiceIdentities?.map(serviceLine)),
    ...section("Node Identities", grants.NodeIdentities?.map(nodeLine)),
    ...section("Templated Policies", grants.TemplatedPolicies?.flatMap(template)),
  ];
}

/** Formats grants as JSON, omitting empty lists. */
export function grantJson(grants: Grants): object {
  const lists = {
    Policies: grants.Policies?.map((each) => pick(each, "ID", "Name")),
    Roles: grants.Roles?.map((each) => pick(each, "ID", "Name")),
    ServiceIdentities: grants.ServiceIdentities?.map((each) => pick(each, "ServiceName", "Datacenters")),
    NodeIdentities: grants.NodeIdentities?.map((each) => pick(each, "NodeName", "Datacenter")),
    TemplatedPolicies: grants.TemplatedPolicies?.map(({ TemplateName, TemplateVariables, Datacenters }) => ({
      TemplateName,
      TemplateVariables: TemplateVariables ? { Name: TemplateVariables.name } : undefined,
      Datacenters,
    })),
  };
  return Object.fromEntries(Object.entries(lists).filter(([, list]) => list?.length));
}
