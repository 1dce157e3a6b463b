// The status of xDS clients, at one agent and across a datacenter. See ../xds/DESIGN.md.
//
// For a service's status, the leader asks the members of its pool in a "survey". Each call carries a random ticket. The
// member sends its clients back in a request of its own, which the leader matches by that ticket.
import { type Rights, toRead, toWrite } from "../../../acl/rights.ts";
import { type AgentAction, type Listing, LOCAL_READ } from "../../../agent/actions/action.ts";
import type { Agent } from "../../../agent/agent.ts";
import { seesNode, seesService } from "../../../endpoint/acl-filter.ts";
import { noToken } from "../../../endpoint/endpoint.ts";
import { callAction } from "../../../rpc/forward/forward-request.ts";
import { malformedCall } from "../../../rpc/errors.ts";
import { askedBy, newRequest } from "../../../rpc/request.ts";
import { fold } from "../../../state/row-key.ts";
import { OperationalError } from "../../../types/error.ts";
import type { XdsAgentStatus, XdsClient, XdsServiceStatus } from "../../../types/xds.ts";
import { quote } from "../../../util/quote.ts";
import { runningStreams, type ServiceReport, type UnparsedDetail } from "../xds/running-streams.ts";

const AGENTS_MAX = 500;
const CALLS_AT_ONCE = 32;
const CALL_MS = 2000;
/** No further agent is asked after this time. */
const SURVEY_MS = 3000;
const SURVEYS_MAX = 8;

const maySee = (rights: Rights, { Service }: { Service: string }): boolean =>
  Service === "" || seesService(rights, Service);

/** A service that the client serves or follows, and that the token may not read. */
const hiddenIn = (rights: Rights, { Service, Chains, InstancesOf = [] }: XdsClient): string | undefined =>
  [Service, ...Chains.map((chain) => chain.Service), ...InstancesOf].find((name) => !maySee(rights, { Service: name }));

/** Lists this agent's clients. Rejections and problems are also in its log, so they need the same right. */
export const xdsClients: AgentAction<null, Listing<XdsClient>> = {
  ...LOCAL_READ,
  name: "xds.clients",
  needs: (_none, { config }) => [toRead("agent", config.nodeName)],
  visible({ rows }, rights) {
    const seen = rows.filter((client) => hiddenIn(rights, client) === undefined);
    return { rows: seen, isFiltered: seen.length < rows.length };
  },
  run: async (agent) => ({ rows: (await runningStreams.get(agent)?.list()) ?? [] }),
};

/** One client's resources. They were read with its token, so only the agent's administrator may see them. */
export const xdsClient: AgentAction<string, UnparsedDetail> = {
  ...LOCAL_READ,
  name: "xds.client",
  needs: (_id, { config }) => [toWrite("agent", config.nodeName)],
  visible(client, rights) {
    const hidden = hiddenIn(rights, client);
    if (hidden !== undefined) throw rights.refusal(toRead("service", hidden));
    return client;
  },
  run(agent, id) {
    const client = runningStreams.get(agent)?.find(id);
    if (!client) throw new OperationalError("not-found", `No xDS client of this agent has the ID or name ${quote(id)}`);
    return client;
  },
};

/** What the leader is waiting for: a function for each ticket that it has given out, and the number of surveys. */
const waiting = new WeakMap<object, { tickets: Map<string, (report: ServiceReport) => void>; surveys: number }>();

/** Delivers an agent's clients to the leader, which drops them unless it has asked for them. */
export const xdsReport: AgentAction<{ ticket: string; report: ServiceReport }, void> = {
  kind: "action",
  name: "xds.report",
  gateway: { route: null, values: null },
  at: "leader",
  isWrite: false,
  isClosedAtGateway: true,
  needs: noToken,
  run: (agent, args) => waiting.get(agent)?.tickets.get(args?.ticket)?.(args.report),
};

/**
 * Asks a member to report to the leader. A member cannot tell who calls it, and must not learn the request's token. So
 * the call has no token and its reply has no data.
 */
export const xdsAsk: AgentAction<{ ticket: string; service: string }, void> = {
  ...LOCAL_READ,
  name: "xds.ask",
  timeoutMs: CALL_MS,
  needs: noToken,
  async run(agent, args) {
    if (typeof args?.service !== "string" || typeof args.ticket !== "string") throw malformedCall();
    const report = await runningStreams.get(agent)?.report(args.service);
    if (report?.Clients.length) await agent.route.act(newRequest(xdsReport, { ...args, report }, askedBy("")));
  },
};

/** The clients that concern a service, at all agents or at one node's. */
export const xdsService: AgentAction<{ service: string; node: string }, XdsServiceStatus> = {
  kind: "action",
  name: "xds.service",
  gateway: { route: "/v1/xds/service/*", subject: "service", values: null },
  at: "leader",
  isWrite: false,
  needs: (args) => [toRead("service", args?.service)],
  visible: (status, rights) => ({
    ...status,
    Agents: status.Agents.filter(({ Node }) => seesNode(rights, Node)).map((agent) => ({
      ...agent,
      Clients: agent.Clients.filter((client) => maySee(rights, client)).map((client) =>
        rights.meets(toRead("agent", agent.Node)) ? client : { ...client, Errors: [], Problems: [] },
      ),
    })),
  }),
  async run(agent, { service, node }) {
    if (typeof service !== "string" || typeof node !== "string") throw malformedCall();
    const open = waiting.getOrInsertComputed(agent, () => ({ tickets: new Map(), surveys: 0 }));
    if (open.surveys >= SURVEYS_MAX) throw new OperationalError("rate-limited", "Too many such requests are running");
    const near = new Set(
      agent.server.state.serviceNodes(service, { connect: true }).value.map(({ Node }) => Node.Node),
    );
    const members = agent.lan.pool.members
      .filter(({ name, status }) => status !== "left" && (node === "" || fold(name) === fold(node)))
      .sort((a, b) => Number(near.has(b.name)) - Number(near.has(a.name)));
    if (members.length === 0) throw new OperationalError("not-found", `No agent is named ${quote(node)}`);
    const endMs = agent.timers.now + SURVEY_MS;
    const Agents: XdsAgentStatus[] = [];
    let Asked = 0;
    const work = async (): Promise<void> => {
      while (Asked < Math.min(members.length, AGENTS_MAX) && agent.timers.now < endMs) {
        const row = await ask(agent, members[Asked++]!, service);
        if (row.Status !== "answered" || row.Clients.length > 0) Agents.push(row);
      }
    };
    open.surveys++;
    await Promise.all(Array.from({ length: CALLS_AT_ONCE }, work));
    open.surveys--;
    Agents.sort((a, b) => (a.Node < b.Node ? -1 : 1));
    return { Service: service, Agents, Asked, NotAsked: members.length - Asked };
  },
};

async function ask(
  agent: Agent,
  { name, status, address, tags }: Agent["lan"]["pool"]["members"][number],
  service: string,
): Promise<XdsAgentStatus> {
  const row: XdsAgentStatus = { Node: name, Status: "answered", Error: "", Clients: [], Omitted: 0 };
  const { tickets } = waiting.get(agent)!;
  const ticket = agent.platform.random(16).toHex();
  tickets.set(ticket, ({ Clients, Omitted }) => {
    if (!Clients.every(({ Service }) => typeof Service === "string")) throw malformedCall();
    Object.assign(row, { Clients, Omitted });
  });
  const request = newRequest(xdsAsk, { ticket, service }, askedBy(""));
  try {
    if (name === agent.config.nodeName) await agent.route.act(request);
    else if (status !== "alive") throw new Error(`its status is ${status}`);
    else if (address === "") throw new Error("it is attached by a WebSocket and accepts no calls");
    else {
      const peer = { id: tags.id ?? "", address };
      await callAction({ client: agent.network.memberClient, peer, leaderOnly: false, holdMs: 0 }, request);
    }
    return row;
  } catch (error) {
    return { ...row, Status: "no-answer", Error: (error as OperationalError).message };
  } finally {
    tickets.delete(ticket);
  }
}
