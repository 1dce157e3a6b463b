// The routes below /v1/internal/ui that only this page uses. Consul lacks them.
import { hasNames, RESOURCES } from "../../../acl/policy.ts";
import { type Need, toRead, toWrite } from "../../../acl/rights.ts";
import { rightsCheck } from "../../../agent/actions/token-permissions.ts";
import type { Context } from "../../../http/handler-context.ts";
import { mayWriteFrom } from "../../../http/access-guard.ts";
import { READ_PARAMS, type RouteRow } from "../../../http/route-table.ts";
import { uiKeyCounts, uiLocks } from "../endpoints/keys.ts";
import { sessionExpiry } from "../endpoints/session-expiry.ts";

/** The page's own routes. */
export const ownRoutes: readonly RouteRow[] = [
  // The page's first request needs no token, because the page must learn about its agent before it asks for one.
  {
    method: "GET",
    path: "/v1/internal/ui/self",
    params: ["rights"],
    summary: "Tells the web UI its datacenter and whether it may write; not in Consul",
    handle: async (c) =>
      c.reply({
        Datacenter: c.agent.datacenter,
        ...((await seesNode(c)) ? { Node: c.agent.config.nodeName } : {}),
        Domain: c.agent.config.domain.replace(/\.$/, ""),
        ACLs: c.agent.config.acl.enabled,
        ReadOnly: whyReadOnly(c),
        DashboardURL: c.agent.config.uiConfig.dashboardUrlTemplates.service ?? "",
        Sleeps: c.agent.timers.traits.isHub,
        Managed: c.agent.config.tls.isManaged,
        ChecksRoutes: true,
        // Only on request, because the first request must succeed without a server or a valid token.
        ...(c.query.has("rights") ? await tokenWrites(c) : {}),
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

/** Whether the token may write anything at all, and whether any service. */
async function tokenWrites(c: Context): Promise<{ TokenWrites: boolean; WritesServices: boolean }> {
  const needs = RESOURCES.map((each): Need => (hasNames(each) ? { ...toWrite(each), scope: "any" } : toWrite(each)));
  const allowed = c.agent.config.acl.enabled ? await c.act(rightsCheck, needs) : needs.map(() => true);
  return { TokenWrites: allowed.includes(true), WritesServices: allowed[RESOURCES.indexOf("service")]! };
}

/** Whether the reply may name the agent's node. Without `?rights`, the token is not looked up. */
async function seesNode(c: Context): Promise<boolean> {
  const { acl, nodeName } = c.agent.config;
  if (!acl.enabled) return true;
  return c.query.has("rights") && (await c.act(rightsCheck, [toRead("node", nodeName)])).includes(true);
}

function whyReadOnly({ agent: { config }, request }: Context): string {
  if (config.uiConfig.readOnly) return "ui_config.read_only is set";
  return mayWriteFrom(config.httpConfig.allowWriteHttpFrom, request.remoteAddress)
    ? ""
    : "your address is not in http_config.allow_write_http_from";
}
