// The permissions of prepared queries. Rules apply to a query's name. A query without a name is protected by its ID.
import type { Access, Need, Rights } from "../acl/rights.ts";
import type { StateStore } from "../state/store.ts";
import type { PreparedQuery } from "../types/records.ts";

type Named = Pick<PreparedQuery, "Name" | "Template">;

const hasName = ({ Name, Template }: Named): boolean => Name !== "" || Template.Type !== "";

/** The needs of reading or writing a query. */
export const queryNeeds = (query: Named | null, access: Access): Need[] =>
  query !== null && hasName(query) ? [{ resource: "query", name: query.Name, access }] : [];

/** The needs of reading or writing the stored query with this ID. */
export const storedNeeds = (state: StateStore, id: string, access: Access): Need[] =>
  queryNeeds(state.query(id).value, access);

/** True if a list shows the query to the asker. */
export const isListed = (query: PreparedQuery, rights: Rights): boolean =>
  rights.allows("acl", "", "write") || (hasName(query) && rights.allows("query", query.Name, "read"));

/** Hides the query's token from an asker that may not read secrets. */
export const redacted = (query: PreparedQuery, rights: Rights): PreparedQuery =>
  query.Token === "" || rights.allows("acl", "", "write") ? query : { ...query, Token: "<hidden>" };
