// Describes streams for the status routes.
import type { Agent } from "../../../agent/agent.ts";
import { READ_NOW } from "../../../rpc/request.ts";
import { fold } from "../../../state/row-key.ts";
import { OperationalError } from "../../../types/error.ts";
import type { XdsClient, XdsServiceClient, XdsState } from "../../../types/xds.ts";
import type { LiveReading } from "./feed/live-reading.ts";
import type { LiveSource } from "./feed/live-source.ts";
import { followedDefaults, serviceOfProxy } from "./feed/mesh-reads.ts";
import { type Item, KINDS } from "./offer.ts";
import type { RuleProblem } from "./resources/source.ts";
import type { RunningStreams, ServiceReport, UnparsedDetail } from "./running-streams.ts";
import type { XdsSession, SessionHost } from "./session.ts";

const PROBLEMS_MAX = 100;
/** Limits for a report to the leader. */
const REPORTED_MAX = 50;
const REPORTED_PROBLEMS_MAX = 5;
const LISTINGS_MAX = 16;
const CHECKED_CHAINS_MAX = 32;
const CHECK_MS = 1000;

const CLOSED: RuleProblem = {
  effect: "denied",
  message: "The sidecar's configuration cannot be built, so it has no inbound listener until that is mended",
};
const NO_WILDCARD: RuleProblem = {
  effect: "warning",
  message: "Only a sidecar gets all clusters or listeners. Other clients must ask for them by name",
};

const UNCHECKED: RuleProblem = {
  effect: "warning",
  message: "The client gets nothing until a server has checked its token",
};
const droppedNames = (count: number): RuleProblem => ({
  effect: "denied",
  message: `The client asks for ${count} more names that its token may not read. They get no answer`,
});

const worst = (states: readonly XdsState[]): XdsState =>
  states.includes("rejected") ? "rejected" : states.includes("pending") ? "pending" : "accepted";

/** The service of a sidecar whose proxy is registered, or else "". */
function serviceOf({ local }: Agent, { client }: XdsSession): string {
  const record = client?.Kind === "sidecar" ? local.state.services.get(client.Name) : undefined;
  return record === undefined ? "" : serviceOfProxy(record.service);
}

function stateOf({ machine }: XdsSession, item: Item): XdsState {
  const own = machine.subscriptions[item.kind];
  return own.has(item) ? "accepted" : own.hasRejected(item) ? "rejected" : "pending";
}

/** A subset or a failover changes only endpoints, so those count too. */
function chainState(session: XdsSession, source: LiveSource): XdsState {
  const { subscriptions } = session.machine;
  const asked = source.items.filter(({ kind, name }) => {
    const own = subscriptions[kind];
    return own.isWildcard || own.names.has(name) || (kind === "route" && subscriptions.listener.isOpen);
  });
  const endpoints = asked
    .flatMap(({ uses }) => uses.filter(({ kind }) => kind === "endpoints"))
    .map(({ name }) => session.offer?.items.endpoints.get(name));
  const isBehind = !source.isCurrent || session.isQueued || source.chainReadings.some(({ warning }) => warning !== "");
  const states = [...asked, ...endpoints].map((item) => (item === undefined ? "pending" : stateOf(session, item)));
  return worst([isBehind ? "pending" : "accepted", ...states]);
}

/**
 * Reads these chains once more, because a blocking read may not have returned yet. Returns the latest index of each
 * that could be read.
 */
async function latestIndexes({ timers }: Agent, readings: LiveReading<unknown>[]): Promise<Map<string, number>> {
  const distinct = [...new Map(readings.map(({ question }) => [question.chain!.key, question]))];
  const indexes = new Map<string, number>();
  const reads = distinct.slice(0, CHECKED_CHAINS_MAX).map(async ([key, question]) => {
    indexes.set(key, (await question.fetch(READ_NOW, undefined)).index);
  });
  await timers.within(CHECK_MS, Promise.allSettled(reads), () => new Error("late")).catch(() => {});
  return indexes;
}

/** The status of a stream whose first request has come. */
function statusOf(agent: Agent, session: XdsSession): XdsClient {
  const { Name, Kind, UserAgent, feed, token, tracing } = session.client!;
  const { subscriptions } = session.machine;
  const sources = [...feed.sources];
  const Resources = KINDS.filter((kind) => subscriptions[kind].isOpen).map((kind) => {
    const own = subscriptions[kind];
    const offered = session.offer?.items[kind] ?? new Map<string, Item>();
    // A listener that drains still asks for what is no longer offered.
    const wanted = own.isWildcard
      ? [...offered.values()]
      : [...own.names].map((name) => offered.get(name) ?? own.sent.get(name));
    const isAccepted =
      own.unanswered === null &&
      session.offer?.withheld?.has(kind) !== true &&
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
    ...(token.rights === null ? [UNCHECKED] : []),
    ...(session.droppedNames > 0 ? [droppedNames(session.droppedNames)] : []),
    ...(feed.isClosed ? [CLOSED] : []),
    ...tracing.problems,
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
    State: worst([
      token.rights === null || feed.proxy?.isCurrent === false ? "pending" : "accepted",
      ...Resources.map(({ State }) => State),
    ]),
    Resources,
    Chains: [...chains.keys()].sort().map((Service) => ({ Service, State: chains.get(Service)! })),
    InstancesOf: [...new Set(sources.flatMap(({ shown }) => shown))].sort(),
    Problems: [...new Map(problems.map(({ effect, message }) => [message, effect]))]
      .map(([Message, Effect]) => ({ Effect, Message }))
      .sort((a, b) => Number(b.Effect === "denied") - Number(a.Effect === "denied"))
      .slice(0, PROBLEMS_MAX),
  };
}

/** The status with the resources that were last sent. */
function detailOf(agent: Agent, session: XdsSession): UnparsedDetail {
  const items = KINDS.flatMap((kind) => [...session.machine.subscriptions[kind].sent.values()]);
  const Sent = items.map((item) => ({
    Kind: item.kind,
    Name: item.name,
    State: stateOf(session, item),
    Body: item.kind === "secret" ? JSON.stringify({ name: item.name }) : item.json,
  }));
  return { ...statusOf(agent, session), Sent };
}

function serviceClient(status: XdsClient, isIt: (service: string) => boolean, isLatest: boolean): XdsServiceClient {
  const { Resources, Chains, InstancesOf: _instances, Problems, ...client } = status;
  const states = Chains.filter(({ Service }) => isIt(Service)).map(({ State }) => State);
  return {
    ...client,
    FollowsChain: states.length > 0,
    State: states.length > 0 ? worst([...states, isLatest ? "accepted" : "pending"]) : client.State,
    Errors: Resources.filter(({ Error }) => Error !== "").map(({ Kind, Error }) => `${Kind}: ${Error}`),
    Problems: Problems.slice(0, REPORTED_PROBLEMS_MAX),
  };
}

const urgency = ({ State, Problems }: XdsServiceClient): number =>
  State === "rejected" ? 3 : Problems.length > 0 ? 2 : Number(State === "pending");

/** The status of all streams of an agent. Lists are made in slices. */
export function streamStatus({ feed, sessions }: SessionHost): RunningStreams {
  const { agent, queue } = feed;
  const known = (): XdsSession[] => [...sessions].filter(({ client }) => client !== null);
  let listings = 0;
  const limited = async <T>(work: () => Promise<T>): Promise<T> => {
    if (listings >= LISTINGS_MAX) throw new OperationalError("rate-limited", "Too many such requests are running");
    listings++;
    try {
      return await work();
    } finally {
      listings--;
    }
  };
  const inSlices = async <T>(all: readonly XdsSession[], rowsOf: (session: XdsSession) => T[]): Promise<T[]> => {
    const rows: T[] = [];
    for (const each of all) queue.add({ run: () => void (sessions.has(each) && rows.push(...rowsOf(each))) });
    await new Promise<void>((run) => queue.add({ run }));
    return rows;
  };
  const report = async (service: string): Promise<ServiceReport> => {
    const isIt = (name: string): boolean => fold(name) === fold(service);
    const sourcesOf = ({ client }: XdsSession): LiveSource[] =>
      [...client!.feed.sources].filter(({ chains }) => chains.some(isIt));
    const readingsOf = (session: XdsSession): LiveReading<unknown>[] =>
      sourcesOf(session).flatMap(({ chainReadings }) =>
        chainReadings.filter(({ question }) => isIt(question.chain!.service)),
      );
    const concerned = await inSlices(known(), (each) =>
      isIt(serviceOf(agent, each)) || sourcesOf(each).length > 0 ? [each] : [],
    );
    const latest = await latestIndexes(agent, await inSlices(concerned, readingsOf));
    const isLatest = ({ index, question }: LiveReading<unknown>): boolean =>
      index >= (latest.get(question.chain!.key) ?? Infinity);
    const rowOf = (each: XdsSession): XdsServiceClient =>
      serviceClient(statusOf(agent, each), isIt, readingsOf(each).every(isLatest));
    const rows = await inSlices(concerned, (each) => [rowOf(each)]);
    const Clients = rows.sort((a, b) => urgency(b) - urgency(a)).slice(0, REPORTED_MAX);
    return { Clients, Omitted: rows.length - Clients.length };
  };
  return {
    list: () => limited(() => inSlices(known(), (each) => [statusOf(agent, each)])),
    report: (service) => limited(() => report(service)),
    defaultsOf: (names) => followedDefaults(feed, names),
    find(wanted) {
      const all = known();
      const session = all.find(({ id }) => id === wanted) ?? all.findLast(({ client }) => client!.Name === wanted);
      return session === undefined ? null : detailOf(agent, session);
    },
  };
}
