// /v1/operator/migration, which Consul does not have, and the handler that passes other routes to Consul.
import type { Agent } from "../../agent/agent.ts";
import type { Context } from "../../http/handler-context.ts";
import { QueryString } from "../../http/query-string.ts";
import { JSON_TYPE, type Reply, TEXT } from "../../http/reply.ts";
import type { RouteRow } from "../../http/route-table.ts";
import { OperationalError } from "../../types/error.ts";
import { MIGRATION_CHECKS, MIGRATION_STEPS, type MigrationStep } from "../../types/migration.ts";
import { nsPerMs, parseDuration } from "../../util/duration.ts";
import { isRelayedPath, migrationStatus, migrationStep, RELAYED_BYTES_MAX } from "./actions.ts";
import { type ConsulReply, HOLD_MAX_MS, migrationOf } from "./agent-migration.ts";

const SUMMARIES: Record<MigrationStep, string> = {
  copy: "Makes this datacenter a read-only copy of Consul",
  front: "Starts passing requests to Consul",
  switch: "Makes this datacenter the source of truth",
  back: "Makes Consul the source of truth again",
  finish: "Ends the migration",
};

/** The routes that show and control a migration. */
export const migrationRoutes: readonly RouteRow[] = [
  {
    method: "GET",
    path: "/v1/operator/migration",
    params: ["no-refresh"],
    summary: "Reports the status of the migration from Consul; not in Consul",
    handle: (c) => c.replyOf(migrationStatus, isOn(c, "no-refresh") ? { refreshes: false } : null),
  },
  ...MIGRATION_STEPS.map((step): RouteRow => ({
    method: "PUT",
    path: `/v1/operator/migration/${step}`,
    params: ["force", "ignore", "dry-run", "timeout"],
    summary: `${SUMMARIES[step]}; not in Consul`,
    handle: (c) =>
      c.replyOf(migrationStep, {
        step,
        force: isOn(c, "force"),
        ignore: checksOf(c),
        dryRun: isOn(c, "dry-run"),
        holdMs: holdMsOf(c),
      }),
  })),
];

function isOn({ query }: Context, name: string): boolean {
  const value = query.get(name) ?? "false";
  if (value === "" || value === "true" || value === "false") return value !== "false";
  throw new OperationalError("invalid-request", `Invalid ${name}: use true or false`);
}

function checksOf({ query }: Context): string[] {
  const names = (query.get("ignore") ?? "").split(",").filter(Boolean);
  if (names.every((name) => MIGRATION_CHECKS.some((check) => check === name))) return names;
  throw new OperationalError("invalid-request", `Invalid ignore: the checks are ${MIGRATION_CHECKS.join(", ")}`);
}

function holdMsOf({ query }: Context): number {
  try {
    const ms = parseDuration(query.get("timeout") || "15s") / nsPerMs;
    if (ms >= 1000 && ms <= HOLD_MAX_MS) return ms;
  } catch {
    // Reported below.
  }
  throw new OperationalError("invalid-request", "Invalid timeout: use a duration from 1s to 2m");
}

/** Returns the handler that passes a route to Consul while the store refuses it. */
export function relaying(agent: Agent, row: RouteRow): RouteRow["handle"] {
  if (!isRelayedPath(row.path)) return row.handle;
  const link = migrationOf(agent);
  return (c) => {
    // Consul would ignore `?at=` and answer for the present, so such a request is never relayed.
    if (c.query.text !== "" && c.query.has("at")) return row.handle(c);
    // Consul would ignore the idempotency key too.
    if (c.idempotency?.isStrict === true) return row.handle(c);
    return link.either(
      () => row.handle(c),
      () => frontReply(agent, c, row),
    );
  };
}

/** Serves a request from Consul, or from the store if that is the source of truth by now. */
async function frontReply(agent: Agent, c: Context, row: RouteRow): Promise<Reply> {
  const { request, token, datacenter, startedMs } = c;
  const { method, target } = request;
  const body = method === "GET" ? undefined : await c.body(RELAYED_BYTES_MAX);
  return (await migrationOf(agent).load()).serve({
    token,
    datacenter,
    call: { method, target, body },
    startedMs,
    onGone: (gone) => request.onGone(gone),
    here: (query) => row.handle(c.nested(new QueryString(query), c.tail)),
    convert: replyOf,
  });
}

/** An old Consul may label a raw value as HTML. Its scripts could then read the token of the web UI. */
function harmless(headers: ConsulReply["headers"]): ConsulReply["headers"] {
  if (headers["content-type"]?.startsWith(JSON_TYPE)) return headers;
  return {
    ...headers,
    "content-type": TEXT,
    "content-security-policy": "sandbox",
    "x-content-type-options": "nosniff",
  };
}

const replyOf = ({ status, headers, body }: ConsulReply): Reply => ({
  status,
  headers: Object.entries(harmless(headers)).flatMap(([name, value]) => [
    name.replaceAll(/\b[a-z]/g, (letter) => letter.toUpperCase()),
    value,
  ]),
  body: body.length === 0 ? null : (body as Uint8Array<ArrayBuffer>),
});
