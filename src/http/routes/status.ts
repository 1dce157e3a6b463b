// /v1/status: https://developer.hashicorp.com/consul/api-docs/status. No permission is required.
import { groupStatus, type GroupStatus } from "../../agent/actions/datacenters.ts";
import { readiness } from "../../agent/actions/readiness.ts";
import { andThen } from "../../util/and-then.ts";
import type { Context } from "../handler-context.ts";
import type { Reply } from "../reply.ts";
import type { RouteRow } from "../route-table.ts";

export const statusRoutes: readonly RouteRow[] = [
  {
    method: "GET",
    path: "/v1/status/leader",
    params: [],
    summary: "Reads the leader's address, or an empty string if there is no leader",
    handle: (c) => replyOf(c, ({ leader }) => leader),
  },
  {
    method: "GET",
    path: "/v1/status/peers",
    params: [],
    summary: "Lists the voters' addresses",
    handle: (c) => replyOf(c, ({ voters }) => voters),
  },
  {
    method: "GET",
    path: "/v1/status/ready",
    params: ["stale", "notice"],
    summary:
      "Answers 200 if this agent can serve a write now, or with ?stale a stale read, and else 503; also takes HEAD; not in Consul",
    handle: (c) =>
      andThen(c.act(readiness, { isStale: c.query.has("stale"), wantsNotice: c.query.has("notice") }), () =>
        c.reply(true, 200, ["Cache-Control", "no-store"]),
      ),
  },
];

function replyOf(c: Context, pick: (group: GroupStatus) => unknown): Reply | Promise<Reply> {
  return andThen(c.act(groupStatus, null), (status) => c.reply(pick(status)));
}
