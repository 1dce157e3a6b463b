// Counts how often a server has become the leader.
import { toRead } from "../../src/acl/rights.ts";
import type { AgentAction } from "../../src/agent/actions/action.ts";
import type { Feature } from "../../src/http/feature.ts";

const counts = new WeakMap<object, number>();

const electionCount: AgentAction<null, number> = {
  kind: "action",
  name: "elections.count",
  gateway: { route: "/v1/operator/elections", values: null },
  at: "leader",
  isWrite: false,
  needs: () => [toRead("operator")],
  run: (agent) => counts.get(agent) ?? 0,
};

/** The feature. */
export const elections: Feature = {
  routes: [
    {
      method: "GET",
      path: "/v1/operator/elections",
      params: [],
      summary: "Says how often the leader has been elected; not in Consul",
      handle: (c) => c.replyOf(electionCount, null),
    },
  ],
  endpoints: [electionCount],
  attach(agent) {
    agent.role.server?.add({ led: () => void counts.set(agent, (counts.get(agent) ?? 0) + 1) });
    return null;
  },
};
