// Parses the query parameters that filter and sort lists.
import type { ServiceArgs } from "../endpoint/catalog.ts";
import type { Narrowing } from "../endpoint/filter-and-sort.ts";
import type { Context } from "./handler-context.ts";

const ALL: Narrowing = { nodeMeta: [], filter: "", near: "" };

/** Each repeat of a condition would be tested against every row again. */
const distinct = (values: string[]): string[] => (values.length < 2 ? values : [...new Set(values)]);

/** `?node-meta` (repeated), `?filter` and `?near`. */
export function narrowingOf(c: Context): Narrowing {
  const { query } = c;
  if (query.text === "") return ALL;
  const near = query.get("near") ?? "";
  return {
    nodeMeta: distinct(query.all("node-meta")).map((pair): [string, string] => {
      const colon = pair.indexOf(":");
      return colon < 0 ? [pair, ""] : [pair.slice(0, colon), pair.slice(colon + 1)];
    }),
    filter: query.get("filter") ?? "",
    near: near === "_agent" ? c.agent.config.nodeName : near,
  };
}

/** A tag that no instance can have. */
const NO_TAG = "\u0000";

/** Parses a service lookup. Every `?tag` must match. `?peer` matches nothing, since peering is not supported. */
export function serviceArgs(c: Context, connect: boolean): ServiceArgs {
  const service = c.requireTail("Missing service name");
  const { query } = c;
  const tags = query.text === "" ? [] : query.get("peer") ? [NO_TAG] : distinct(query.all("tag"));
  return {
    ...narrowingOf(c),
    service,
    connect,
    tags,
    isMerged: query.text !== "" && query.has("merge-central-config"),
  };
}

/**
 * With `?merge-central-config`, looks the endpoint up by its name, because a feature may have replaced it. Only that
 * replacement can apply central defaults.
 */
export const merging = <E extends { name: string }>(c: Context, endpoint: E, args: { isMerged?: boolean }): E =>
  args.isMerged ? (c.agent.endpoints.get(endpoint.name) as unknown as E) : endpoint;
