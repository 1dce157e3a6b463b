// Asks every server what it has measured of its links, its disk and its own process.
import { toRead } from "../../acl/rights.ts";
import type { AgentAction } from "../../agent/actions/action.ts";
import type { Agent } from "../../agent/agent.ts";
import { STALLS_PERIOD_MS } from "../../agent/telemetry/agent-metrics.ts";
import type { AgentPace, Pace } from "../../doctor/facts.ts";
import { traitsOf } from "../../host/traits.ts";
import { callAction } from "../../rpc/forward/forward-request.ts";
import { newRequest } from "../../rpc/request.ts";
import { fullCodeOf, OperationalError } from "../../types/error.ts";
import type { Journal } from "../history/journal/journal.ts";

const ERROR_CHARS_MAX = 300;

function ownPace({ links, instruments, role, platform }: Agent): Pace {
  const pace: Pace = { Links: links.figures };
  const full = role.server?.keyRefusals.recent;
  if (full) pace.FullKeys = full;
  // A Worker's timers wait while it sleeps, and it has no disk.
  if (traitsOf(platform).sleeps) return pace;
  const stalls = instruments.stalls.at(platform.now());
  pace.Stalls = {
    PeriodMs: STALLS_PERIOD_MS,
    TotalMs: Math.round(Math.min(STALLS_PERIOD_MS, stalls.totalMs)),
    LongestMs: Math.round(stalls.longestMs),
  };
  if (role.server === null) return pace;
  const { count, totalMs, longestMs, stuckMs } = role.server.disk.at(platform.now());
  pace.Disk = {
    Writes: count,
    TotalMs: Math.round(totalMs),
    LongestMs: Math.round(longestMs),
    StuckMs: Math.round(stuckMs),
  };
  const failure = (role.server.store.recorder as Journal | null)?.fetchFailure;
  if (failure) pace.MissingHistory = { Index: failure.index, Error: failure.why.slice(0, ERROR_CHARS_MAX) };
  return pace;
}

/** One server's measurements. */
export const serverPace: AgentAction<null, Pace> = {
  kind: "action",
  at: "server",
  isWrite: false,
  isClosedAtGateway: true,
  timeoutMs: 3000,
  name: "doctor.pace",
  gateway: { route: null, values: null },
  needs: () => [toRead("operator")],
  run: ownPace,
};

/** Those of this agent, and of the servers that it believes to be alive. A Worker is not asked. */
export async function askPaces(agent: Agent, token: string): Promise<AgentPace[]> {
  const { config, lan, network } = agent;
  const request = newRequest(serverPace, null, { token, datacenter: "" });
  const ask = async (peer: Agent["lan"]["servers"][number]): Promise<AgentPace> => {
    const Node = lan.serverMembers.find(({ tags }) => tags.id === peer.id)?.name ?? peer.address;
    try {
      const Pace = await callAction({ client: network.client, peer, leaderOnly: false, holdMs: 0 }, request);
      return { Node, Pace, Error: "" };
    } catch (error) {
      if (!(error instanceof OperationalError)) throw error;
      return { Node, Pace: null, Error: error.message, Code: fullCodeOf(error) };
    }
  };
  const asked = lan.gossip === null ? [] : lan.servers.filter(({ id }) => id !== config.nodeId);
  const others = await Promise.all(asked.map(ask));
  return [{ Node: config.nodeName, Pace: ownPace(agent), Error: "" }, ...others];
}
