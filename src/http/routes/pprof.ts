// /debug/pprof, with the paths and parameters of https://pkg.go.dev/net/http/pprof, and the list of endpoints.
import { toRead } from "../../acl/rights.ts";
import { authorize } from "../../agent/actions/action.ts";
import { agentProfiler } from "../../agent/actions/profiler.ts";
import { OperationalError } from "../../types/error.ts";
import type { Context } from "../handler-context.ts";
import { reply, type Reply, textReply } from "../reply.ts";
import type { RouteRow } from "../route-table.ts";

/** The routes for diagnosis. */
export const diagnosticRoutes: readonly RouteRow[] = [
  {
    method: "GET",
    path: "/debug/pprof/*",
    tail: "profile",
    params: ["seconds"],
    summary: "Takes a CPU or heap profile of the agent",
    handle: profile,
  },
  {
    method: "GET",
    path: "/v1/internal/rpc/methods",
    params: [],
    summary: "Lists the endpoints that agents can call on servers",
    handle: (c) => forOperators(c, [...c.agent.endpoints.keys()].sort()),
  },
];

const CPU_SECONDS = 30;
/** The profiler holds its samples in memory. */
const SECONDS_MAX = 3600;
const PROFILES = `profile  CPU time during ?seconds (default ${CPU_SECONDS})\nheap     live memory, or its change during ?seconds\n`;

async function profile(c: Context): Promise<Reply> {
  const signal = untilGone(c);
  const profiler = await c.act(agentProfiler, null);
  if (c.tail === "") return textReply(200, PROFILES);
  if (c.tail !== "profile" && c.tail !== "heap") return textReply(404, `Unknown profile. This agent has:\n${PROFILES}`);
  if (profiler.profile === undefined) return textReply(501, "Profiles are not available on this runtime");
  const given = c.query.get("seconds") ?? "";
  if (!/^\d*$/.test(given) || Number(given) > SECONDS_MAX)
    throw new OperationalError("invalid-request", `seconds must be a whole number of at most ${SECONDS_MAX}`);
  const kind = c.tail === "heap" ? "heap" : "cpu";
  const seconds = Number(given) || (kind === "cpu" ? CPU_SECONDS : 0);
  const bytes = await profiler.profile({ kind, durationMs: seconds * 1000, signal });
  return reply(
    200,
    ["Content-Type", "application/octet-stream", "Content-Disposition", `attachment; filename="${c.tail}"`],
    bytes,
  );
}

/** A signal that aborts when the client disconnects. */
export function untilGone({ request }: Context): AbortSignal {
  const controller = new AbortController();
  request.onGone(() => controller.abort());
  return controller.signal;
}

/** Replies with a value that needs `operator:read`. */
export async function forOperators(c: Context, value: unknown): Promise<Reply> {
  await c.act(authorize, [toRead("operator")]);
  return c.reply(value);
}
