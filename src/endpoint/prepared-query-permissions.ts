// The permissions of prepared queries. Rules apply to a query's name. A query without a name is protected by its ID.
import { type Access, type Need, type Rights, toRead, toWrite } from "../acl/rights.ts";
import type { StateStore } from "../state/store.ts";
import type { PreparedQuery } from "../types/records.ts";
import { withFields } from "./acl-filter.ts";

type Named = Pick<PreparedQuery, "Name" | "Template">;

/** True if rules apply to the query. A template with an empty name matches every name. */
export const hasName = ({ Name, Template }: Named): boolean => Name !== "" || Template.Type !== "";

/** The permissions needed to read or write a query. */
export function queryNeeds(query: Named | null, access: Access): Need[] {
  if (query === null || !hasName(query)) return [];
  return [access === "read" ? { ...toRead("query", query.Name), or: toWrite("acl") } : toWrite("query", query.Name)];
}

/** The permissions needed to read or write the stored query with this ID. */
export const storedNeeds = (state: StateStore, id: string, access: Access): Need[] =>
  queryNeeds(state.query(id).value, access);

/** True if a list shows the query to the token. */
export const isListed = (query: PreparedQuery, rights: Rights): boolean =>
  rights.allows("acl", "", "write") || (hasName(query) && rights.allows("query", query.Name, "read"));

/** Hides the query's token from a client that may not read secrets. */
export const redacted = (query: PreparedQuery, rights: Rights): PreparedQuery =>
  query.Token === "" || rights.allows("acl", "", "write") ? query : { ...query, Token: "<hidden>" };

/**
 * Hides the session and token from anyone who executes the query. Rights are ignored here, because they may come from
 * the query's own token instead of the request's.
 */
export const withoutSecrets = (query: PreparedQuery): PreparedQuery =>
  withFields(query, { Session: "", Token: query.Token === "" ? "" : "<hidden>" });
