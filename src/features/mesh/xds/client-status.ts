// Describes streams for the status routes.
import type { Agent } from "../../../agent/agent.ts";
import { fold } from "../../../state/row-key.ts";
import { OperationalError } from "../../../types/error.ts";
import type { XdsClient, XdsClientDetail, XdsServiceClient, XdsState } from "../../../types/xds.ts";
import type { LiveSource } from "./feed/live-source.ts";
import { serviceOfProxy } from "./feed/mesh-reads.ts";
import { type Item, KINDS } from "./offer.ts";
import type { Problem } from "./resources/source.ts";
import type { RunningStreams, ServiceReport } from "./running-streams.ts";
import type { Session, SessionHost } from "./session.ts";

const PROBLEMS_MAX = 100;
/** Limits for a report to the leader. */
const REPORTED_MAX = 50;
const REPORTED_PROBLEMS_MAX = 5;
const LISTINGS_MAX = 16;

const CLOSED: Problem = {
  effect: "denied",
  message: "The sidecar's configuration cannot be built, so it has no inbound listener until that is mended",
};
const NO_WILDCARD: Problem = {
  effect: "warning",
  message: "Only a sidecar gets all clusters or listeners. Other clients must ask for them by name",
};

const worst = (states: readonly XdsState[]): XdsState =>
  states.includes("rejected") ? "rejected" : states.includes("pending") ? "pending" : "accepted";

/** The service of a sidecar whose proxy is registered, or else "". */
function serviceOf({ local }: Agent, { client }: Session): string {
  const record = client?.Kind === "sidecar" ? local.state.services.get(client.Name) : undefined;
  return record === undefined ? "" : serviceOfProxy(record.service);
}

function stateOf({ machine }: Session, item: Item): XdsState {
  const own = machine.subscriptions[item.kind];
  return own.has(item) ? "accepted" : own.hasRejected(item) ? "rejected" : "pending";
}

/** Endpoints and secrets change by themselves, so they say nothing about a chain. */
function chainState(session: Session, source: LiveSource): XdsState {
  const { listener, route, cluster } = session.machine.subscriptions;
  const isAsked = ({ kind, name }: Item): boolean =>
    kind === "cluster" ? cluster.isWildcard || cluster.names.has(name) : kind === "listener" || kind === "route";
  // A client that has asked for only a route or a cluster needs nothing more.
  const items = source.items.filter(listener.isOpen ? isAsked : ({ name }) => route.names.has(name));
  return worst([source.isCurrent ? "accepted" : "pending", ...items.map((item) => stateOf(session, item))]);
}

/** The status of a stream whose first request has come. */
function statusOf(agent: Agent, session: Session): XdsClient {
  const { Name, Kind, UserAgent, feed } = session.client!;
  const { subscriptions } = session.machine;
  const sources = [...feed.sources];
  const Resources = KINDS.filter((kind) => subscriptions[kind].isOpen).map((kind) => {
    const own = subscriptions[kind];
    const offered = session.offer?.items[kind] ?? new Map<string, Item>();
    const wanted = own.isWildcard ? [...offered.values()] : [...own.names].map((name) => offered.get(name));
    const isAccepted =
      own.unanswered === null &&
      (own.nonce !== "" || !own.isWildcard) &&
      wanted.every((item) => item !== undefined && own.has(item));
    const State: XdsState = own.rejection !== null ? "rejected" : isAccepted ? "accepted" : "pending";
    return { Kind: kind, Count: own.sent.size, Version: own.version, State, Error: own.rejection ?? "" };
  });
  const chains = new Map<string, XdsState>();
  for (const source of sources.filter((each) => each.chains.length > 0)) {
    const state = chainState(session, source);
    for (const service of source.chains) chains.set(service, worst([state, chains.get(service) ?? state]));
  }
  const problems = [
    ...(feed.isClosed ? [CLOSED] : []),
    ...(Kind === "envoy" && (subscriptions.cluster.isWildcard || subscriptions.listener.isWildcard)
      ? [NO_WILDCARD]
      : []),
    ...sources.flatMap((source) => source.problems),
  ];
  return {
    ID: session.id,
    Name,
    Kind,
    Service: serviceOf(agent, session),
    Address: session.call.address,
    UserAgent,
    Since: new Date(session.sinceMs).toISOString(),
    State: worst([feed.proxy?.isCurrent === false ? "pending" : "accepted", ...Resources.map(({ State }) => State)]),
    Resources,
    Chains: [...chains.keys()].sort().map((Service) => ({ Service, State: chains.get(Service)! })),
    Problems: [...new Map(problems.map(({ effect, message }) => [message, effect]))]
      .map(([Message, Effect]) => ({ Effect, Message }))
      .sort((a, b) => Number(b.Effect === "denied") - Number(a.Effect === "denied"))
      .slice(0, PROBLEMS_MAX),
  };
}

/** The status with the resources that were last sent. */
function detailOf(agent: Agent, session: Session): XdsClientDetail {
  const items = KINDS.flatMap((kind) => [...session.machine.subscriptions[kind].sent.values()]);
  const Sent = items.map((item) => ({
    Kind: item.kind,
    Name: item.name,
    State: stateOf(session, item),
    Body: item.kind === "secret" ? { name: item.name } : (JSON.parse(item.json) as Record<string, unknown>),
  }));
  return { ...statusOf(agent, session), Sent };
}

function reportOf(clients: readonly XdsClient[], isIt: (service: string) => boolean): ServiceReport {
  const rows = clients.map(({ Resources, Chains, Problems, ...client }): XdsServiceClient => {
    const states = Chains.filter(({ Service }) => isIt(Service)).map(({ State }) => State);
    return {
      ...client,
      FollowsChain: states.length > 0,
      State: states.length > 0 ? worst(states) : client.State,
      Errors: Resources.filter(({ Error }) => Error !== "").map(({ Kind, Error }) => `${Kind}: ${Error}`),
      Problems: Problems.slice(0, REPORTED_PROBLEMS_MAX),
    };
  });
  const rank = ({ State, Problems }: XdsServiceClient): number =>
    State === "rejected" ? 3 : Problems.length > 0 ? 2 : Number(State === "pending");
  const Clients = rows.sort((a, b) => rank(b) - rank(a)).slice(0, REPORTED_MAX);
  return { Clients, Omitted: rows.length - Clients.length };
}

/** The status of all streams of an agent. Lists are made in slices. */
export function streamStatus({ feed: { agent, queue }, sessions }: SessionHost): RunningStreams {
  const known = (): Session[] => [...sessions].filter(({ client }) => client !== null);
  let listings = 0;
  const list = async (isWanted: (session: Session) => boolean): Promise<XdsClient[]> => {
    if (listings >= LISTINGS_MAX) throw new OperationalError("rate-limited", "Too many such requests are running");
    listings++;
    const rows: XdsClient[] = [];
    for (const each of known())
      queue.add({ run: () => void (sessions.has(each) && isWanted(each) && rows.push(statusOf(agent, each))) });
    await new Promise<void>((run) => queue.add({ run }));
    listings--;
    return rows;
  };
  return {
    list: () => list(() => true),
    async report(service) {
      const isIt = (name: string): boolean => fold(name) === fold(service);
      const follows = ({ client }: Session): boolean =>
        [...client!.feed.sources].some(({ chains }) => chains.some(isIt));
      return reportOf(await list((session) => isIt(serviceOf(agent, session)) || follows(session)), isIt);
    },
    find(wanted) {
      const all = known();
      const session = all.find(({ id }) => id === wanted) ?? all.findLast(({ client }) => client!.Name === wanted);
      return session === undefined ? null : detailOf(agent, session);
    },
  };
}
