// Answers the requests that other agents forward to this server. Each call becomes a request with the caller's token,
// and is then routed like one of this agent's own.
import { encode } from "../../codec/value.ts";
import { noToken } from "../../endpoint/endpoint.ts";
import { valueForm } from "../../endpoint/endpoint-list.ts";
import { OperationalError } from "../../types/error.ts";
import type { Answer } from "../answer.ts";
import { PAGE, PageReader } from "./forward-in-pages.ts";
import { CLIENT_BATCH, FORWARD_PATH, LEADER_BATCH, unknownEndpoint, type WireRequest } from "./forward-request.ts";
import { malformedCall, notLeader } from "../errors.ts";
import { HANG_UP, type OnGone, OpenQueries } from "./hang-up.ts";
import type { CallTerms } from "../link/liveness.ts";
import { SMALL_BYTES_MAX } from "../link/paced-queue.ts";
import type { PeerDispatcher } from "../wire/peer-calls.ts";
import { BILLED, HAS_LEADER, NO_LEADER, PING_PATH, pingReply } from "../servers/ping.ts";
import { isRequestId } from "./deduplicate-commands.ts";
import { type CallServer, digest, readCall, replyTo, requestOf } from "./received-call.ts";
import {
  type ActionRequest,
  type AnyEndpoint,
  type AnyRequest,
  askedBy,
  type CommandRequest,
  newRequest,
  type QueryRequest,
} from "../request.ts";
import { answerBatch } from "./serve-batch.ts";
import { answerIdleQueries, IDLE_QUERIES, type IdleQueryHost } from "../reads/serve-idle-queries.ts";
import { requireCluster } from "../servers/which-cluster.ts";

/** A call with a larger body may have been sent in pieces, once its envelope and seal are added. */
const LARGE_BYTES = SMALL_BYTES_MAX / 2;
const PAGE_CALL: CallTerms = { kind: "bulk", workMs: 10_000, isOpenEnded: true };

/** Runs requests. */
export interface RequestRunner {
  query<A, R>(request: QueryRequest<A, R>): Answer<R> | Promise<Answer<R>>;
  command<A, R>(request: CommandRequest<A, R>): R | Promise<R>;
}

/** Serves forwarded requests and pings. */
export function serveCalls(dispatcher: PeerDispatcher, host: CallServer): void {
  const open = new OpenQueries();
  dispatcher.serve(PING_PATH, () => {
    const { topology } = host.route;
    if (topology.sleeps?.(topology.datacenter) === true) return pingReply(BILLED);
    return pingReply(host.server.leader === null ? NO_LEADER : HAS_LEADER, host.isStarved?.());
  });
  dispatcher.serve(FORWARD_PATH, (from, body) => {
    const call = readCall(body);
    requireCluster(call.cluster, host.cluster());
    if (call.name === PAGE) return answerPage(host, call, from.id);
    const isLarge = body.length > LARGE_BYTES;
    if (call.name === LEADER_BATCH || call.name === CLIENT_BATCH) return answerBatch(dispatcher, host, call, isLarge);
    if (call.name === IDLE_QUERIES) return answerIdleQueries(idleQueryHost(host, open), from.id, call);
    if (call.name === HANG_UP) {
      open.hangUp(from.id, call.args);
      return encode({ value: null });
    }
    const answer = (onGone?: OnGone): Promise<Uint8Array> => answerCall(host, call, from.id, onGone, isLarge);
    const id = call.options === undefined ? call.readId : call.id;
    return isRequestId(id) ? open.run(from.id, id, answer) : answer();
  });
}

const idleQueryHost = (host: CallServer, open: OpenQueries): IdleQueryHost => ({
  timers: host.route.timers,
  open,
  async admit(bytes, onGone) {
    const { name, args, token = "", options } = readCall(bytes);
    if (options === undefined) throw malformedCall();
    if (!host.endpoints.has(name)) await host.loadRest();
    await host.ready?.(undefined);
    const request = requestOf(host, { name, args, token, options }, onGone);
    if (request.endpoint.kind !== "query") throw malformedCall();
    host.drain.admit();
    host.route.limits.admit(request);
    return request as QueryRequest<unknown, unknown>;
  },
  query: (request) => host.route.query(request),
});

/** Reads a page here, or at the server that has its answer. */
function answerPage(
  { answers, others, admits }: CallServer,
  { args, token = "", agent }: WireRequest,
  from: string,
): Uint8Array | Promise<Uint8Array> {
  if (others !== undefined && Array.isArray(args)) {
    // The caller asks whether its pages can be read at any server behind the gateway's address.
    if (args.length === 0) return encode({ value: true });
    const holder = others.servers().find(({ id }) => typeof args[0] === "string" && args[0].startsWith(`${id}/`));
    if (holder !== undefined)
      return others.client.call(holder, FORWARD_PATH, encode({ name: PAGE, args, token, agent: from }), PAGE_CALL);
  }
  return answers.page(args, {
    agentId: admits === undefined && typeof agent === "string" ? agent : from,
    token,
  });
}

/** Serves actions that have no result. They need no server. */
export function serveAction(
  dispatcher: PeerDispatcher,
  actions: ReadonlyMap<string, AnyEndpoint>,
  { route, outcomes }: Pick<CallServer, "route" | "outcomes">,
): void {
  dispatcher.serve(FORWARD_PATH, async (_from, body) => {
    const { name, id, args, token = "" } = readCall(body);
    const action = actions.get(name);
    if (action?.kind !== "action") throw unknownEndpoint(name);
    const run = (): unknown => route.act(newRequest(action, args, askedBy(token)));
    if (!action.isWrite) await run();
    else if (isRequestId(id)) await outcomes.once(id, run);
    else throw malformedCall();
    return encode({ value: null });
  });
}

/** Identifies what authorizes a call. An endpoint that needs no token has its credential in the arguments. */
function callerOf({ gate }: CallServer, { endpoint, args, token }: AnyRequest): string {
  if (endpoint.needs === noToken) return digest([endpoint.name, token, args ?? null]);
  return gate.isOn ? digest([endpoint.name, token]) : "";
}

async function answerCall(
  host: CallServer,
  call: WireRequest,
  agentId: string,
  onGone: OnGone | undefined,
  isLarge: boolean,
): Promise<Uint8Array> {
  const { route, server, outcomes, drain } = host;
  const { name, id } = call;
  const loading = host.endpoints.has(name) ? undefined : host.loadRest();
  if (loading !== undefined) await loading;
  if (call.leaderOnly === true && !server.leading) throw notLeader();
  const waiting = host.ready?.(call.onlyIf);
  if (waiting !== undefined) await waiting;
  const answerer: RequestRunner = call.leaderOnly === true ? server.requests : route;
  const request = requestOf(host, call, onGone);
  const { endpoint } = request;
  const admitted = (): AnyRequest => {
    route.limits.admit(request);
    return request;
  };
  if (endpoint.kind === "action") {
    if (endpoint.isForServers && host.isServer?.(agentId) !== true)
      throw new OperationalError("permission-denied", `Only a server of this datacenter may call ${name}`);
    const act = (): unknown => route.act(admitted() as ActionRequest<unknown, unknown>);
    if (!isRequestId(id)) drain.admit();
    const value = await (isRequestId(id) ? outcomes.once(id, () => drain.run(act), callerOf(host, request)) : act());
    return encode({ value: endpoint.wire === undefined ? (value ?? null) : endpoint.wire.pack(value, host.agent) });
  }
  const { pack } = valueForm(endpoint.name);
  const reader = { agentId, token: call.token ?? "" };
  if (endpoint.kind === "command") {
    const run = (): unknown => drain.run(() => answerer.command(admitted() as CommandRequest<unknown, unknown>));
    if (call.local === true) return encode({ value: pack(await run()) });
    if (!isRequestId(id)) throw new OperationalError("invalid-request", `${name} was called without an id`);
    const value = pack(await outcomes.once(id, run, callerOf(host, request), isLarge && request.write !== null));
    // A write cannot be repeated if a page is lost, so its result travels in one reply.
    return endpoint.list === undefined
      ? encode({ value })
      : host.answers.reply({ value }, endpoint.list, reader, false);
  }
  drain.admit();
  route.limits.admit(request);
  const answer = await answerer.query(request as QueryRequest<unknown, unknown>);
  const reply = replyTo(host, call, request, answer);
  const { rest } = answer.shared.read;
  if (reply.unchanged === true) rest?.close();
  else if (rest instanceof PageReader) return host.answers.relay(reply, endpoint.list, reader, rest);
  else if (reply.versions === undefined) return host.answers.reply(reply, endpoint.list, reader, call.pages ?? false);
  return encode(reply);
}
