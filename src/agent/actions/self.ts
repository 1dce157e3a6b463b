// Actions on the agent itself: https://developer.hashicorp.com/consul/api-docs/agent
import { type Need, toRead, toWrite } from "../../acl/rights.ts";
import type { AgentMember } from "../../client/types.ts";
import { protectionFault } from "../../config/reload.ts";
import { anyToken } from "../../endpoint/endpoint.ts";
import { seesNode } from "../../endpoint/acl-filter.ts";
import { OperationalError } from "../../types/error.ts";
import { quote } from "../../util/quote.ts";
import type { Agent } from "../agent.ts";
import { shownMember } from "../pool/member-tags.ts";
import type { Logs } from "../telemetry/logger.ts";
import type { Metrics } from "../telemetry/metrics.ts";
import { describeAgent, statistics } from "../telemetry/agent-self-reply.ts";
import { tokenKind } from "../agent-tokens.ts";
import { type AgentAction, type Listing, LOCAL_READ, LOCAL_WRITE, visibleRows } from "./action.ts";

const readsAgent = (_args: unknown, { config }: Agent): Need[] => [toRead("agent", config.nodeName)];
const writesAgent = (_args: unknown, { config }: Agent): Need[] => [toWrite("agent", config.nodeName)];

/** The agent's configuration, member record and statistics. */
export const agentSelf: AgentAction<null, unknown> = {
  ...LOCAL_READ,
  name: "agent.self",
  needs: readsAgent,
  run(agent) {
    const { config, lan } = agent;
    const primary = config.server ? agent.server.federation.primary.Datacenter : config.primaryDatacenter;
    return describeAgent(agent, primary, lan.coordinate, shownMember(lan.pool.self), statistics(agent));
  },
};

/** Facts about the machine. */
export const agentHost: AgentAction<null, unknown> = {
  ...LOCAL_READ,
  name: "agent.host",
  needs: () => [toRead("operator")],
  run({ platform }) {
    if (platform.host === undefined)
      throw new OperationalError("unsupported", "Host information is not available on this runtime");
    return platform.host.facts();
  },
};

/** The agent's metrics. */
export const agentMetrics: AgentAction<null, Metrics> = {
  ...LOCAL_READ,
  name: "agent.metrics",
  needs: readsAgent,
  run: ({ metrics }) => metrics,
};

/** The agent's log. */
export const agentLog: AgentAction<null, Pick<Logs, "follow">> = {
  ...LOCAL_READ,
  name: "agent.log",
  needs: readsAgent,
  run: ({ logs }) => logs,
};

/** The members of the LAN pool or the WAN pool. */
export const agentMembers: AgentAction<{ wan: boolean }, Listing<AgentMember>> = {
  ...LOCAL_READ,
  name: "agent.members",
  needs: anyToken,
  visible: visibleRows(({ Name }, rights) => seesNode(rights, Name)),
  run: (agent, { wan }) => ({ rows: agent.members(wan) }),
};

/** Reloads the configuration files. */
export const agentReload: AgentAction<null, void> = {
  ...LOCAL_WRITE,
  name: "agent.reload",
  needs: writesAgent,
  run(agent) {
    agent.onReload();
    const fault = protectionFault(agent.pendingProtections);
    if (fault !== null) throw new OperationalError("refused", fault);
  },
};

/** Sets one of the agent's own tokens. */
export const agentSetToken: AgentAction<{ name: string; token: string }, void> = {
  ...LOCAL_WRITE,
  name: "agent.set-token",
  needs: writesAgent,
  run({ tokens }, { name, token }) {
    const kind = tokenKind(name);
    if (kind === undefined) throw new OperationalError("not-found", `Token ${quote(name)} is unknown`);
    return tokens.set(kind, token);
  },
};

/** Joins a pool through the agent at an address. */
export const agentJoin: AgentAction<{ address: string; wan: boolean }, void> = {
  ...LOCAL_WRITE,
  name: "agent.join",
  needs: writesAgent,
  run: (agent, { address, wan }) => agent.join(address, wan),
};

/** Leaves the datacenter and stops the agent. */
export const agentLeave: AgentAction<null, void> = {
  ...LOCAL_WRITE,
  name: "agent.leave",
  needs: writesAgent,
  run: (agent) => agent.leaveAndStop(),
};

/** Marks a failed member as left. */
export const agentForceLeave: AgentAction<{ node: string; prune: boolean; wan: boolean }, void> = {
  ...LOCAL_WRITE,
  name: "agent.force-leave",
  needs: () => [toWrite("operator")],
  run: (agent, { node, prune, wan }) => agent.forceLeave(node, prune, wan),
};
