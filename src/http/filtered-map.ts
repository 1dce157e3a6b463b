// `?filter=` for the agent's local maps. They are not replicated state, so an error is a plain 500, as in Consul.
import type { FieldSet } from "../filter/field.ts";
import { compileFilter } from "../filter/filter.ts";
import type { UserMap } from "../types/records.ts";
import { toUserMap } from "../util/user-map.ts";
import type { Context } from "./context.ts";

/** The entries whose values match the request's filter. @throws OperationalError for an invalid filter. */
export function filteredMap<T extends object>(c: Context, map: UserMap<T>, fields: FieldSet): UserMap<T> {
  const filter = c.query.text === "" ? "" : (c.query.get("filter") ?? "");
  if (filter === "") return map;
  const matches = compileFilter(filter, fields);
  return toUserMap(Object.entries(map).filter(([, value]) => matches(value)));
}
