// /v1/config: https://developer.hashicorp.com/consul/api-docs/config.
import type { Context } from "../../../http/handler-context.ts";
import { parseUint64 } from "../../../http/query-values.ts";
import { boolReply, jsonReply, type Reply } from "../../../http/reply.ts";
import { READ_PARAMS, type RouteRow } from "../../../http/route-table.ts";
import { OperationalError } from "../../../types/error.ts";
import type { Uint64 } from "../../../types/records.ts";
import { logUnobeyed } from "../actions/unobeyed.ts";
import { isRoutingKind } from "../config-entry/chain-rules.ts";
import {
  configEntryDelete,
  configEntryGet,
  filteredEntryList,
  configEntrySet,
  readConfigEntry,
  requireKind,
} from "../endpoints/config-entry.ts";
import { allEntries, oneEntry } from "./entry-encodings.ts";
import { meshSettingsOrLast } from "./settings.ts";

/** The routes of /v1/config. */
export const configRoutes: readonly RouteRow[] = [
  {
    method: "PUT",
    path: "/v1/config",
    params: ["cas"],
    summary: "Creates or replaces a configuration entry",
    handle: apply,
  },
  {
    method: "GET",
    path: "/v1/config/*",
    tail: "entry",
    params: ["filter", ...READ_PARAMS],
    summary: "Reads a configuration entry by kind/name, or lists the entries of a kind",
    handle: get,
  },
  {
    method: "DELETE",
    path: "/v1/config/*",
    tail: "entry",
    params: ["cas"],
    summary: "Deletes a configuration entry by kind/name",
    handle: remove,
  },
];

async function apply(c: Context): Promise<Reply> {
  const entry = await c.json(readConfigEntry, "Request decoding failed");
  const isWritten = await c.command(configEntrySet, { entry, cas: casOf(c) });
  if (!isWritten) return boolReply(false);
  await logUnobeyed(c.agent.log, entry, c.agent.timers);
  // The entry is written, so a failure to ask must not look like a failure to write.
  const settings = isRoutingKind(entry.Kind) ? await meshSettingsOrLast(c).catch(() => null) : null;
  return settings?.isEnabled === false ? jsonReply("true", ["X-Proconsul-Warning", MESH_IS_OFF]) : boolReply(true);
}

const MESH_IS_OFF = "This entry has no effect until every server has connect { enabled = true }";

/** The value of `?cas`, or null if it is absent or empty. */
function casOf(c: Context): Uint64 | null {
  const cas = c.query.get("cas");
  return cas === null || cas === "" ? null : parseUint64(cas);
}

/** Splits kind and name at the first slash. Without a slash, the name is null. */
function parts(tail: string): { kind: string; name: string | null } {
  const slash = tail.indexOf("/");
  return slash < 0 ? { kind: tail, name: null } : { kind: tail.slice(0, slash), name: tail.slice(slash + 1) };
}

function get(c: Context): Reply | Promise<Reply> {
  const { kind, name } = parts(c.tail);
  // Validate before reading, because this error must not carry the headers of a read.
  if (kind !== "" || name !== null) requireKind(kind);
  if (name !== null) return c.read(configEntryGet, { kind, name }, oneEntry(kind, name, c.pretty));
  return c.read(filteredEntryList, { kind, filter: c.query.get("filter") ?? "" }, allEntries(c.pretty));
}

async function remove(c: Context): Promise<Reply> {
  const { kind, name } = parts(c.tail);
  if (name === null) throw new OperationalError("not-found", "Must provide both a kind and name to delete");
  try {
    requireKind(kind);
  } catch (error) {
    throw new OperationalError("invalid-request", (error as Error).message);
  }
  const cas = casOf(c);
  const deleted = await c.command(configEntryDelete, { kind, name, cas });
  return cas === null ? c.reply({}) : boolReply(deleted);
}
