// The action behind the failover of prepared queries.
import { anyToken } from "../../endpoint/endpoint.ts";
import type { FailoverArgs, FailoverResult } from "../../endpoint/failover.ts";
import type { AgentAction } from "./action.ts";

/** Has a server run a query in other datacenters. Each of them filters its own answer for the asker. */
export const queryFailover: AgentAction<FailoverArgs, FailoverResult> = {
  kind: "action",
  at: "server",
  isWrite: false,
  name: "query.failover",
  needs: anyToken,
  run: ({ serverRole }, args, { asker }) => serverRole.failover(args, asker),
};
