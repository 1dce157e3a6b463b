// Passes the queries of a page to the operator's metrics server.
import { toRead } from "../../../acl/rights.ts";
import { type AgentAction, LOCAL_READ } from "../../../agent/actions/action.ts";
import { inTime } from "../../../host/unless-aborted.ts";
import type { Context } from "../../../http/handler-context.ts";
import { untilGone } from "../../../http/routes/pprof.ts";
import { reply, type Reply, TEXT } from "../../../http/reply.ts";
import type { RouteRow } from "../../../http/route-table.ts";
import { OperationalError } from "../../../types/error.ts";
import { reasonOf } from "../../../util/error-reason.ts";
import { basicAuthorization } from "../../../util/url-escapes.ts";

const PROXY_TIMEOUT_MS = 30_000;

/** Sends a GET to the server of `ui_config.metrics_proxy`. `path` is decoded, and `query` is encoded. */
const metricsProxy: AgentAction<{ path: string; query: string; signal: AbortSignal }, Response> = {
  ...LOCAL_READ,
  name: "agent.metrics-proxy",
  // Metrics can be about any node or service.
  needs: () => [
    { ...toRead("node"), scope: "prefix" },
    { ...toRead("service"), scope: "prefix" },
  ],
  async run({ config, reloaded, platform, timers, log }, { path, query, signal }) {
    const { baseUrl, addHeaders, pathAllowlist } = reloaded.uiConfig.metricsProxy;
    if (!config.uiConfig.enabled && config.uiConfig.dir === "")
      throw new OperationalError("not-found", "UI is not enabled");
    if (baseUrl === "") throw new OperationalError("not-found", "Metrics proxy is not enabled");
    // The request must stay below the base URL, however the metrics server decodes its path.
    if (!/^[\w/.:~-]*$/.test(path) || path.includes(".."))
      throw new OperationalError("invalid-request", "Invalid path.");
    if (pathAllowlist.length > 0 && !pathAllowlist.includes(path))
      throw new OperationalError("permission-denied", "This path is not in ui_config.metrics_proxy.path_allowlist");
    try {
      const { origin, pathname, username, password } = new URL(baseUrl);
      const url = `${origin}${pathname.replace(/\/+$/, "")}${path}${query === "" ? "" : `?${query}`}`;
      const headers = new Headers(addHeaders.map(({ name, value }): [string, string] => [name, value]));
      if (username !== "") headers.set("Authorization", basicAuthorization(`${username}:${password}`));
      // A redirect could take the headers to another server.
      return await inTime(timers, PROXY_TIMEOUT_MS, signal, (inner) =>
        platform.fetch(new Request(url, { headers, redirect: "manual", signal: inner })),
      );
    } catch (error) {
      if (!signal.aborted) log.warn("the metrics proxy failed", { error: reasonOf(error) });
      throw new OperationalError("unreachable", "The metrics server did not answer: see the agent's log", {
        status: 502,
      });
    }
  },
};

/** The proxy's route. */
export const metricsProxyRoute: RouteRow = {
  method: "GET",
  path: "/v1/internal/ui/metrics-proxy/*",
  tail: "path",
  params: [],
  summary: "Proxies a query to the configured metrics server",
  handle: proxy,
};

async function proxy(c: Context): Promise<Reply> {
  const query = new URLSearchParams(c.query.pairs.filter(([name]) => name !== "token")).toString();
  const { status, headers, body } = await c.act(metricsProxy, { path: `/${c.tail}`, query, signal: untilGone(c) });
  // The reply shares its origin with the web UI, so it must not run scripts.
  return reply(
    status,
    ["Content-Type", headers.get("content-type") ?? TEXT, "Content-Security-Policy", "sandbox"],
    body,
  );
}
