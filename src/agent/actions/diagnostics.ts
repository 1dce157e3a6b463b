// Actions that help to diagnose a system: profiles of the agent, and queries to the operator's metrics server.
import { toRead } from "../../acl/rights.ts";
import { inTime } from "../../host/unless-aborted.ts";
import { OperationalError } from "../../types/error.ts";
import { encodeBase64 } from "../../util/base64.ts";
import { utf8 } from "../../util/bytes.ts";
import { reasonOf } from "../../util/reason-of.ts";
import type { Platform } from "../../platform.ts";
import { type AgentAction, LOCAL_READ } from "./action.ts";

const PROXY_TIMEOUT_MS = 30_000;

/** The agent's profiler. As in Consul, `enable_debug` is needed only while ACLs are off. */
export const agentProfiler: AgentAction<null, Pick<Platform, "profile">> = {
  ...LOCAL_READ,
  name: "agent.profiler",
  needs: () => [toRead("operator")],
  run({ config, reloaded, platform }) {
    if (reloaded.enableDebug || config.acl.enabled) return platform;
    throw new OperationalError("not-found", "Profiles are off: set enable_debug and reload the agent");
  },
};

/** Sends a GET to the server of `ui_config.metrics_proxy`. `path` is decoded, and `query` is encoded. */
export const metricsProxy: AgentAction<{ path: string; query: string; signal: AbortSignal }, Response> = {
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
      if (username !== "")
        headers.set("Authorization", `Basic ${encodeBase64(utf8(decodeURIComponent(`${username}:${password}`)))}`);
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
