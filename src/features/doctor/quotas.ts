// The route that reports what a server uses of its platform's quotas. Not in Consul.
import { toRead } from "../../acl/rights.ts";
import type { AgentAction } from "../../agent/actions/action.ts";
import type { RouteRow } from "../../http/route-table.ts";
import { OperationalError } from "../../types/error.ts";
import type { QuotaReport } from "../../types/usage.ts";

/** Returns the leader's counts. */
export const quotaUsage: AgentAction<null, QuotaReport> = {
  kind: "action",
  at: "leader",
  isWrite: false,
  name: "operator.quotas",
  gateway: { route: "/v1/operator/quotas", values: null },
  needs: () => [toRead("operator")],
  run({ platform }) {
    if (platform.usage === undefined)
      throw new OperationalError("not-found", "Nothing is counted: only a datacenter on Cloudflare has quotas");
    return platform.usage();
  },
};

/** The route. */
export const quotaRoutes: readonly RouteRow[] = [
  {
    method: "GET",
    path: "/v1/operator/quotas",
    params: [],
    summary: "Reports each day's use by this datacenter's Durable Object, not by the whole account; not in Consul",
    handle: (c) => c.replyOf(quotaUsage, null),
  },
];
