// /v1/status: https://developer.hashicorp.com/consul/api-docs/status. Answered from the local state of this agent's
// server. No permission is required.
import { groupStatus, type GroupStatus } from "../../agent/actions/datacenters.ts";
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
];

function replyOf(c: Context, pick: (group: GroupStatus) => unknown): Reply | Promise<Reply> {
  return andThen(c.act(groupStatus, null), (status) => c.reply(pick(status)));
}
