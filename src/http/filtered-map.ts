// `?filter=` for the agent's local maps. They are not replicated state, so an error is a plain 500, as in Consul.
import type { AgentAction, Listing } from "../agent/actions/action.ts";
import type { FieldSet } from "../filter/field.ts";
import { compileFilter } from "../filter/filter.ts";
import { andThen } from "../util/and-then.ts";
import { toUserMap } from "../util/user-map.ts";
import type { Context } from "./context.ts";
import type { Reply } from "./reply.ts";

/** The rows that match the request's filter. @throws OperationalError for an invalid filter. */
export function filteredRows<T extends object>(c: Context, rows: readonly T[], fields: FieldSet): readonly T[] {
  const filter = c.query.get("filter") ?? "";
  return filter === "" ? rows : rows.filter(compileFilter(filter, fields));
}

/** Replies with the matching rows of a listing, as an object by ID. */
export function filteredMap<T extends object>(
  c: Context,
  list: AgentAction<null, Listing<T>>,
  fields: FieldSet,
  idOf: (row: T) => string,
): Reply | Promise<Reply> {
  return andThen(c.act(list, null), (listing) => {
    const entries = filteredRows(c, listing.rows, fields).map((row) => [idOf(row), row] as const);
    return c.reply(toUserMap(entries), 200, c.filterHeaders(listing));
  });
}
