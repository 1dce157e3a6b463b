// /v1/operator/lock-out and /v1/agent/authority, which Consul does not have.
import type { RouteRow } from "../../http/route-table.ts";
import { bool, object, string } from "../../util/decode-json.ts";
import { authorityRead, lockOutAction } from "./endpoints.ts";

const body = object({ Node: string, ReplaceAuthority: bool, NewToken: string, Force: bool, DryRun: bool });

/** The routes. */
export const lockOutRoutes: readonly RouteRow[] = [
  {
    method: "PUT",
    path: "/v1/operator/lock-out",
    params: [],
    summary: "Locks out a compromised node, or rotates the agent CA; not in Consul",
    handle: async (c) => c.replyOf(lockOutAction, await c.optionalJson(body)),
  },
  {
    method: "GET",
    path: "/v1/agent/authority",
    params: [],
    summary: "Reads the certificate of the agent CA; not in Consul",
    handle: (c) => c.replyOf(authorityRead, null),
  },
];
