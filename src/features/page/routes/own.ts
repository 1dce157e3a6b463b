// Routes requests to the web page, and tells the page about its agent. The page's files are loaded on first use.
import { hasNames, RESOURCES } from "../../../acl/policy.ts";
import { type Need, toWrite } from "../../../acl/rights.ts";
import { rightsCheck } from "../../../agent/actions/rights.ts";
import type { UiConfig } from "../../../config/config-types.ts";
import type { Context } from "../../../http/context.ts";
import { mayWriteFrom } from "../../../http/guard.ts";
import { acceptsGzip, gzipped, isLarge } from "../../../http/gzip.ts";
import { type Reply, textReply } from "../../../http/reply.ts";
import type { HttpRequest } from "../../../http/request.ts";
import { READ_PARAMS, type RouteRow } from "../../../http/route-table.ts";
import type { Platform } from "../../../platform.ts";
import { uiKeyCounts, uiLocks } from "../endpoints/keys.ts";
import { sessionExpiry } from "../endpoints/session-expiry.ts";

/** Whether the web page is enabled, and this path is part of it or redirects to it. */
export const isPagePath = ({ enabled, dir, contentPath }: UiConfig, path: string): boolean =>
  (enabled || dir !== "") && !path.startsWith("/v1/") && (path === "/" || `${path}/`.startsWith(contentPath));

/** Answers a request for which `isPagePath` holds. */
export async function pageReply(
  { dir, contentPath }: UiConfig,
  platform: Platform,
  request: HttpRequest,
  path: string,
): Promise<Reply> {
  const { method } = request;
  if (method !== "GET" && method !== "HEAD")
    return textReply(405, `method ${method} not allowed`, ["Allow", "GET,HEAD"]);
  const reply =
    dir !== "" && path.startsWith(contentPath)
      ? await (await import("../directory.ts")).directoryFile(platform, dir, path.slice(contentPath.length))
      : await (await import("../files.ts")).pageFile(contentPath, path, request.header("if-none-match"));
  return isLarge(reply) && acceptsGzip(request) ? gzipped(reply) : reply;
}

/** The routes that exist for the page. */
export const pageRoutes: readonly RouteRow[] = [
  // The page's first request needs no token, because the page must learn about its agent before it asks for one.
  {
    method: "GET",
    path: "/v1/internal/ui/self",
    params: ["rights"],
    summary: "Tells the web page its datacenter and whether it may write; not in Consul",
    handle: async (c) =>
      c.reply({
        Datacenter: c.agent.datacenter,
        Domain: c.agent.config.domain.replace(/\.$/, ""),
        ACLs: c.agent.config.acl.enabled,
        ReadOnly: whyReadOnly(c),
        DashboardURL: c.agent.config.uiConfig.dashboardUrlTemplates.service ?? "",
        Sleeps: c.agent.platform.anchor !== undefined,
        // Only on request, because the first request must succeed without a server or a valid token.
        ...(c.query.has("rights") ? { TokenWrites: await tokenWrites(c) } : {}),
      }),
  },
  {
    method: "GET",
    path: "/v1/internal/ui/key-counts",
    params: READ_PARAMS,
    summary: "Counts keys and locks; not in Consul",
    handle: (c) => c.readJson(uiKeyCounts, null),
  },
  {
    method: "GET",
    path: "/v1/internal/ui/locks",
    params: READ_PARAMS,
    summary: "Lists the locked keys; not in Consul",
    handle: (c) => c.readJson(uiLocks, null),
  },
  {
    method: "GET",
    path: "/v1/internal/ui/session-expiry",
    params: [],
    summary: "Lists the time that each session has left; not in Consul",
    handle: async (c) => c.reply((await c.act(sessionExpiry, null)).rows),
  },
];

/** Whether the token may write anything at all. */
async function tokenWrites(c: Context): Promise<boolean> {
  if (!c.agent.config.acl.enabled) return true;
  const needs = RESOURCES.map((each): Need => (hasNames(each) ? { ...toWrite(each), scope: "any" } : toWrite(each)));
  return (await c.act(rightsCheck, needs)).includes(true);
}

function whyReadOnly({ agent: { config }, request }: Context): string {
  if (config.uiConfig.readOnly) return "ui_config.read_only is set";
  return mayWriteFrom(config.httpConfig.allowWriteHttpFrom, request.remoteAddress)
    ? ""
    : "your address is not in http_config.allow_write_http_from";
}
