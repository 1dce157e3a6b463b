// Lists the stored configuration entries, which secondary datacenters replicate.
import { type Need, toRead, toWrite } from "../acl/rights.ts";
import type { ConfigEntry } from "../types/records.ts";
import { anyToken, keyOf, type QueryEndpoint } from "./endpoint.ts";
import { visibleAmong } from "./acl-filter.ts";

const SERVICE_KINDS: ReadonlySet<string> = new Set([
  "service-defaults",
  "service-resolver",
  "service-router",
  "service-splitter",
]);

/** The permissions needed to read or write one entry. */
export function entryNeeds(kind: string, name: string, access: "read" | "write"): Need[] {
  if (SERVICE_KINDS.has(kind)) return [{ resource: "service", name, access }];
  if (kind === "service-intentions") return [{ resource: "intention", name, access }];
  if (kind === "control-plane-request-limit") return [{ resource: "operator", name: "", access }];
  if (access === "write") return [toWrite("mesh")];
  if (kind === "proxy-defaults" || kind === "mesh") return [];
  // Every proxy needs the providers in order to verify tokens.
  if (kind === "jwt-provider") return [{ ...toRead("mesh"), or: { ...toWrite("service"), scope: "any" } }];
  return [kind.endsWith("-gateway") ? toRead("service", name) : toRead("mesh")];
}

/** Selects entries. */
export interface ConfigEntriesArgs {
  /** "" for all kinds. */
  kind: string;
  /** A filter expression, "" for none. */
  filter: string;
}

/**
 * The entries of a kind, sorted by name. This endpoint of the core ignores the filter expression, which a feature
 * applies.
 */
export const configEntryList: QueryEndpoint<ConfigEntriesArgs, readonly ConfigEntry[]> = {
  kind: "query",
  name: "config-entry.list",
  gateway: { route: "/v1/config/*", subject: (args) => Object(args).kind || null },
  needs: anyToken,
  visible: (entries, rights, { kind, filter }, state) =>
    visibleAmong(entries, filter === "" ? null : state.configEntries(kind).value, ({ Kind, Name }) =>
      entryNeeds(Kind, Name, "read").every((need) => rights.meets(need)),
    ),
  run: (state, { kind }) => state.configEntries(kind === "" ? null : kind),
  key: ({ kind, filter }) => keyOf("config-entry.list", kind, filter),
};
