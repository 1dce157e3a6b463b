// Selects the journal's rows by a request's parameters and by `block_endpoints`.
import type { AgentConfig } from "../../../config/config-types.ts";
import type { CallArgs } from "../../../endpoint/gateway-checks.ts";
import type { Context } from "../../../http/handler-context.ts";
import { refuseBlocked } from "../../../http/access-guard.ts";
import type { AnyRequest } from "../../../rpc/request.ts";
import { OperationalError } from "../../../types/error.ts";
import type { JournalRow } from "../../../types/journal.ts";
import type { JournalRowKind } from "../endpoints/journal-rows.ts";

const LIMIT_MAX = 10_000;
const HISTORY = "/v1/history/";

/** Where the API shows each kind, for `block_endpoints`. */
const AREAS: Readonly<Record<JournalRowKind, string>> = {
  kv: "/v1/kv/",
  node: "/v1/catalog/node",
  service: "/v1/catalog/service",
  check: "/v1/health/",
  session: "/v1/session/",
  config: "/v1/config/",
  token: "/v1/acl/token",
  policy: "/v1/acl/polic",
  forget: "/v1/kv/",
  restore: "/v1/snapshot",
  role: "/v1/acl/role",
  alert: "/v1/alerts",
};

/** Parses `limit`. @throws OperationalError */
export function limitOf({ query }: Context, fallback: number): number {
  const limit = query.get("limit") ?? String(fallback);
  if (/^\d+$/.test(limit) && Number(limit) <= LIMIT_MAX) return Number(limit);
  throw new OperationalError("invalid-request", `Invalid limit: use a number from 0 to ${LIMIT_MAX}`);
}

/** Parses `kind`. An empty list means the usual kinds. @throws OperationalError */
export function kindsOf({ query }: Context): JournalRowKind[] {
  const known = Object.keys(AREAS);
  const kinds = query.all("kind");
  if (kinds.every((kind) => known.includes(kind))) return kinds as JournalRowKind[];
  throw new OperationalError("invalid-request", `Invalid kind: use one of ${known.join(", ")}`);
}

/** The path whose past a blocked path hides, such as `/v1/kv/` for `/v1/history/kv/`. Null for other blocked paths. */
const pastOf = (blocked: string): string | null =>
  HISTORY.startsWith(blocked) || blocked.startsWith(HISTORY) ? `/v1/${blocked.slice(HISTORY.length)}` : null;

interface Configured {
  readonly agent: Pick<Context["agent"], "config">;
}

/** The blocked paths. Blocking the watch or the history of an area counts as blocking that area. */
export function blockedPaths({ agent }: Configured): string[] {
  return agent.config.httpConfig.blockEndpoints.map(
    (path) => pastOf(path) ?? path.replace(/^\/v1\/watch\/(?=.)/, "/v1/"),
  );
}

/** The paths whose history is blocked. */
export function blockedHistories({ agent }: Configured): string[] {
  return agent.config.httpConfig.blockEndpoints.flatMap((path) => pastOf(path) ?? []);
}

/** Refuses a call at the gateway that could reveal a blocked past. @throws OperationalError */
export function checkAtGateway(config: AgentConfig, { endpoint, args, read }: AnyRequest, path: string): void {
  const asked = { agent: { config } };
  if (read.at !== undefined) refuseBlocked(blockedHistories(asked), path === "/v1/txn" ? "/v1/" : path, true);
  const { route } = endpoint.gateway;
  if (typeof route !== "string" || !(route.startsWith("/v1/history") || route === "/v1/watch/changes")) return;
  // The HTTP port leaves the blocked rows out. Here the rows pass unseen, so a call that may touch one is refused.
  const { of, name } = Object(args) as CallArgs;
  const isOfKeys = route === "/v1/history" && of === "kv";
  const areas = isOfKeys ? [AREAS.kv + String(name)] : route.includes("/kv/") ? [AREAS.kv] : Object.values(AREAS);
  for (const area of areas) refuseBlocked(blockedPaths(asked), area, true);
}

/** Builds a test for the rows that no blocked path hides. */
export function isUnblocked(c: Context): (row: JournalRow) => boolean {
  const blocked = blockedPaths(c);
  return (row) => !blocked.some((path) => hides(path, row));
}

/**
 * Whether a blocked path hides a row. Keys and configuration entries are matched by their own API paths. A row of any
 * other kind is hidden if any part of that kind's API is blocked.
 */
function hides(blocked: string, { Kind, Key }: JournalRow): boolean {
  const area = AREAS[Kind];
  if (Kind === "kv" || Kind === "forget" || Kind === "config") return (area + Key).startsWith(blocked);
  return area.startsWith(blocked) || blocked.startsWith(area);
}
