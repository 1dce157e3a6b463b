// The words for ACL records, their grants, and the permissions that a change gives or takes.
import type { AccessLevel, AccessTarget, AclPreview, PermissionChange } from "../../src/types/acl-preview.ts";
import type { AclRecord } from "./acl-records.ts";

/** Each kind of record by its name in addresses, with the noun for one of them. */
export const NOUNS = {
  tokens: "token",
  policies: "policy",
  roles: "role",
  "auth-methods": "auth method",
  "binding-rules": "binding rule",
};
export type AclRecordKind = keyof typeof NOUNS;

/** "auth methods". */
export const pluralOf = (kind: AclRecordKind): string => kind.replace("-", " ");

/** The lists of a token or a role that give it rules. */
export const GRANT_NOUNS = {
  Policies: "Policy",
  Roles: "Role",
  ServiceIdentities: "Service identity",
  NodeIdentities: "Node identity",
  TemplatedPolicies: "Templated policy",
};
export type GrantField = keyof typeof GRANT_NOUNS;

/** One entry of such a list. */
export interface Grant {
  readonly field: GrantField;
  readonly at: number;
  readonly name: string;
  /** The address of a policy or a role, below `acls`. */
  readonly path?: string;
}

type Entry = Partial<NonNullable<AclRecord["TemplatedPolicies"]>[number]> &
  Partial<Record<"ID" | "Name" | "ServiceName" | "NodeName" | "Datacenter", string>>;

/** All grants of a token or a role. */
export const grantsOf = (record: AclRecord): Grant[] =>
  (Object.keys(GRANT_NOUNS) as GrantField[]).flatMap((field) =>
    (record[field] ?? []).map((entry: Entry, at) => {
      const variable = entry.TemplateVariables?.name;
      const where = entry.Datacenter ?? entry.Datacenters?.join(", ");
      const name = entry.Name ?? entry.ServiceName ?? entry.NodeName ?? entry.TemplateName;
      return {
        field,
        at,
        name: `${name}${variable ? ` for ${variable}` : ""}${where ? ` in ${where}` : ""}`,
        path: entry.ID && `${field.toLowerCase()}/${entry.ID}`,
      };
    }),
  );

/** What a binding rule gives to a login: "the role developers". */
export const bindingOf = ({ BindType = "", BindName, BindVars }: AclRecord): string =>
  `the ${BindType.replace("-", " ").replace(/service|node/, "$& identity")} ${BindName}${BindVars?.name ? ` for ${BindVars.name}` : ""}`;

const UNNAMED: Record<string, string> = {
  acl: "tokens, policies and other ACL records",
  keyring: "the gossip keys",
  mesh: "the settings of the mesh",
  operator: "the settings of the cluster",
  peering: "peerings",
};
/** For resources whose rules name something else: the words before that thing, and its noun. */
const NAMED_BY: Record<string, [string, string]> = {
  intention: ["the intentions of ", "service"],
  session: ["the sessions of ", "node"],
};
const ALLOWED: Record<AccessLevel, string[]> = {
  none: [],
  read: ["read"],
  list: ["read", "list"],
  write: ["read", "write"],
};

/** "Gains write access to" or "Loses read and write access to", and the names that this is about. */
export function changeText(change: PermissionChange): { isLoss: boolean; verb: string; what: string } {
  const { Resource, Name, IsPrefix, Before, After, Except, ExceptCount } = change;
  const levels = Object.keys(ALLOWED);
  const isLoss = levels.indexOf(After) < levels.indexOf(Before);
  const [less, more] = isLoss ? [After, Before] : [Before, After];
  const access = ALLOWED[more].filter((each) => !ALLOWED[less].includes(each)).join(" and ");
  const [owned, noun] = NAMED_BY[Resource] ?? ["", Resource];
  const many = noun === "query" ? "queries" : `${noun}s`;
  const names = !IsPrefix ? `the ${noun} “${Name}”` : Name ? `${many} that start with “${Name}”` : `all ${many}`;
  const exception = (each: AccessTarget): string => `“${each.Name}${each.IsPrefix ? "…" : ""}”`;
  const rest = ExceptCount > Except.length ? ` and ${ExceptCount - Except.length} more` : "";
  const except = ExceptCount > 0 ? `, except ${Except.map(exception).join(", ")}${rest}` : "";
  return {
    isLoss,
    verb: `${isLoss ? "Loses" : "Gains"} ${access} access`,
    what: `to ${UNNAMED[Resource] ?? owned + names}${except}`,
  };
}

/** What the reader must confirm before the change is made. */
export function warningsOf({ Groups, LocksYouOut, RemovesLastManager }: AclPreview): string[] {
  const youLose = Groups.some(({ HasYours, Changes }) => HasYours && Changes.some((each) => changeText(each).isLoss));
  return [
    LocksYouOut
      ? "Your own token will no longer be able to manage ACLs, so you cannot undo this."
      : youLose && "Your own token will lose permissions.",
    RemovesLastManager &&
      "This removes the last management token. Any other token that can manage ACLs is local or will expire.",
  ].filter((warning) => warning !== false);
}
