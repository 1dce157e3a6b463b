// The links from tokens and roles to policies and roles. A write resolves them to IDs. A read fills in the current
// names and leaves out the links whose target was deleted.
import { normalizeIdentities } from "../../acl/identities.ts";
import type { StoreRead } from "../../state/reads/results.ts";
import type { StateStore } from "../../state/store.ts";
import { ACL_POLICIES_TOPIC, aclPolicyTopic } from "../../state/tables/acl-policies.ts";
import { ACL_ROLES_TOPIC, aclRoleTopic } from "../../state/tables/acl-roles.ts";
import type { AclGrants, AclLink } from "../../types/acl.ts";
import { refused } from "../../types/error.ts";
import { quote } from "../../util/quote.ts";
import { requireAclId } from "./endpoint.ts";

/** The sources of a token's or role's rules. */
export type LinkedGrants = AclGrants & { Roles?: AclLink[] };

/** Validates the grants of a request and returns their stored form. @throws OperationalError `refused` */
export function resolveGrants(
  state: StateStore,
  given: LinkedGrants,
  owner: "token" | "role",
  isLocal = false,
): LinkedGrants {
  const Policies = resolve("policy", given.Policies, ({ ID, Name }) =>
    ID ? state.aclPolicy(ID) : state.aclPolicyNamed(Name),
  );
  const Roles = resolve("role", owner === "token" ? given.Roles : [], ({ ID, Name }) =>
    ID ? state.aclRole(ID) : state.aclRoleNamed(Name),
  );
  return {
    ...(Policies.length > 0 && { Policies }),
    ...(Roles.length > 0 && { Roles }),
    ...normalizeIdentities(given, owner, isLocal),
  };
}

function resolve(
  noun: string,
  links: readonly AclLink[] | undefined,
  find: (link: AclLink) => StoreRead<AclLink | null>,
): AclLink[] {
  const found = new Map<string, AclLink>();
  for (const link of links ?? []) {
    const target = find(link).value;
    if (target === null)
      throw refused(`No such ACL ${noun} with ${link.ID ? "ID" : "name"} ${quote(link.ID || link.Name)}`);
    found.set(target.ID, { ID: target.ID, Name: target.Name });
  }
  return [...found.values()];
}

/** Copies a token or role, and refreshes its links to policies and roles. */
export function withCurrentLinks<T extends LinkedGrants>(state: StateStore, row: T): T {
  const copy = { ...row };
  for (const field of ["Policies", "Roles"] as const) {
    const links = (row[field] ?? []).flatMap(({ ID }) => {
      const target = (field === "Policies" ? state.aclPolicy(ID) : state.aclRole(ID)).value;
      return target === null ? [] : [{ ID, Name: target.Name }];
    });
    if (links.length > 0) copy[field] = links;
    else delete copy[field];
  }
  return copy;
}

/**
 * Builds an answer from a whole table. A blocking query on it also wakes when any policy or role changes, because the
 * answer shows their names.
 */
export const linkedRead = <T>(state: StateStore, read: StoreRead<unknown>, value: T): StoreRead<T> =>
  state.alsoOn({ ...read, value }, [ACL_POLICIES_TOPIC, ACL_ROLES_TOPIC]);

/**
 * The topics (what a blocking query waits on) of the policies and roles that stored rows link to. Missing ones count,
 * as replication may bring them.
 */
export const linkedTopics = (rows: readonly (LinkedGrants | null)[]): string[] =>
  rows.flatMap((row) => [
    ...(row?.Policies ?? []).map(({ ID }) => aclPolicyTopic(ID)),
    ...(row?.Roles ?? []).map(({ ID }) => aclRoleTopic(ID)),
  ]);

/**
 * Builds an answer from the rows that match a filter, such as the tokens of one policy. `part` is the topic of that
 * subset, and `rows` are its rows as stored.
 */
export const linkedPart = <T>(state: StateStore, part: string, rows: readonly LinkedGrants[], value: T): StoreRead<T> =>
  state.alsoOn({ value, index: 1, topics: [] }, [part, ...linkedTopics(rows)]);

/** Builds a list filter for links to `id`. The empty ID matches everything. @throws OperationalError `refused` */
export function linksTo(id: string, noun: string): (links: readonly AclLink[] | undefined) => boolean {
  if (id === "") return () => true;
  const wanted = requireAclId(id, noun).toLowerCase();
  return (links = []) => links.some(({ ID }) => ID === wanted);
}
