// `?filter=` for the agent's local maps. They are not replicated state, so an error is a plain 500, as in Consul.
import type { AgentAction, KeyedListing } from "../../agent/actions/action.ts";
import type { FieldSet } from "../../filter/field-types.ts";
import { compileFilter } from "../../filter/filter.ts";
import { andThen } from "../../util/and-then.ts";
import { toUserMap } from "../../util/user-map.ts";
import type { Context } from "../handler-context.ts";
import { type Reply, SharedReply } from "../reply.ts";

/** The rows that match the request's filter. @throws OperationalError for an invalid filter. */
export function filteredRows<T extends object>(c: Context, rows: readonly T[], fields: FieldSet): readonly T[] {
  const filter = c.query.get("filter") ?? "";
  return filter === "" ? rows : rows.filter(compileFilter(filter, fields));
}

/** The reply to a request without parameters. It is reused for as long as its rows are the same object. */
const plainReplies = new WeakMap<object, Reply>();

/** Replies with the rows that match the request's filter, as an object by ID. */
export function filteredMap<T extends object>(
  c: Context,
  list: AgentAction<null, KeyedListing<T>>,
  fields: FieldSet,
): Reply | Promise<Reply> {
  return andThen(c.act(list, null), (keyed) => {
    if (c.query.text === "" && keyed.isFiltered !== true) {
      let plain = plainReplies.get(keyed.byId);
      if (plain !== undefined) return plain;
      plain = c.reply(keyed.byId);
      if (typeof plain.body === "string") plainReplies.set(keyed.byId, (plain = new SharedReply(plain)));
      return plain;
    }
    const filter = c.query.get("filter");
    const matches = filter ? compileFilter(filter, fields) : null;
    const shown =
      matches === null ? keyed.byId : toUserMap(Object.entries(keyed.byId).filter(([, row]) => matches(row)));
    return c.reply(shown, 200, c.filterHeaders(keyed));
  });
}
