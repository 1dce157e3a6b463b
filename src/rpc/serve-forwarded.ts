// Answers the requests that other agents forward to this server. Each call becomes a request with the caller's token,
// and is then routed like one of this agent's own.
import { sha256 } from "@noble/hashes/sha2.js";
import { decode, encode } from "../codec/value.ts";
import { mayBatch, noToken } from "../endpoint/endpoint.ts";
import { valueForm } from "../endpoint/endpoint-list.ts";
import { OperationalError } from "../types/error.ts";
import { fromNewerVersion, FORMAT_VERSIONS } from "../version.ts";
import { type Answer, isNews } from "./answer.ts";
import type { LocalServer } from "./route-dependencies.ts";
import type { CallDrain } from "./drain-forwarded.ts";
import { type OpenAnswers, PAGE, PageReader } from "./forward-in-pages.ts";
import {
  BATCH,
  type BatchOutcome,
  FORWARD_PATH,
  type Freshness,
  PAST_SUFFIX,
  unknownEndpoint,
  type WireReply,
  type WireRequest,
} from "./forward-request.ts";
import { malformedCall, notLeader } from "./errors.ts";
import type { Gate } from "./acl-gate.ts";
import { HANG_UP, type OnGone, OpenQueries } from "./hang-up.ts";
import type { CallTerms } from "./link/liveness.ts";
import { SMALL_BYTES_MAX } from "./link/paced-queue.ts";
import type { Peer, PeerClient, PeerDispatcher } from "./peer-calls.ts";
import { BILLED, HAS_LEADER, NO_LEADER, PING_PATH, pingReply } from "./ping.ts";
import { isRequestId, isWriteId, type RequestOutcomes } from "./deduplicate-commands.ts";
import {
  type ActionRequest,
  type AnyEndpoint,
  type AnyRequest,
  askedBy,
  type CommandRequest,
  newRequest,
  type QueryRequest,
  READ_NOW,
  READ_STALE,
  type RequestSource,
} from "./request.ts";
import type { Route } from "./route.ts";
import { answerIdleQueries, IDLE_QUERIES, type IdleQueryHost } from "./serve-idle-queries.ts";
import { requireCluster } from "./which-cluster.ts";

/** A call with a larger body may have been sent in pieces, once its envelope and seal are added. */
const LARGE_BYTES = SMALL_BYTES_MAX / 2;
const PAGE_CALL: CallTerms = { kind: "bulk", workMs: 10_000, isOpenEnded: true };

/** Runs requests. */
export interface RequestRunner {
  query<A, R>(request: QueryRequest<A, R>): Answer<R> | Promise<Answer<R>>;
  command<A, R>(request: CommandRequest<A, R>): R | Promise<R>;
}

/** The dependencies of `serveCalls`. */
export interface CallServer {
  readonly route: Route;
  readonly server: LocalServer;
  readonly gate: Gate;
  /** This server's cluster ID; "" if it has none. */
  cluster(): string;
  /** The agent that actions run on. */
  readonly agent: unknown;
  /** The endpoints that other agents may call, by name. */
  readonly endpoints: ReadonlyMap<string, AnyEndpoint>;
  /** Adds the endpoints that are loaded on demand. Returns undefined if there are no more. */
  loadRest(): Promise<void> | undefined;
  readonly outcomes: RequestOutcomes;
  readonly drain: CallDrain;
  readonly answers: OpenAnswers;
  /** Set at a gateway, whose address may lead to any server. Not on a Worker, which forgets answers in its sleep. */
  readonly others?: { readonly client: PeerClient; servers(): readonly Peer[] } | undefined;
  /** Set on a read replica. @throws OperationalError `unreachable` if the caller should ask another server. */
  readonly ready?: ((onlyIf: Freshness | undefined) => Promise<void> | undefined) | undefined;
  /** True while this process is short of CPU. */
  isStarved?(): boolean;
  /** True if the agent with this ID is a server of this group. Absent at a gateway, where a caller can give any ID. */
  isServer?(id: string): boolean;
  /** Restricts the requests further. */
  admits?(request: AnyRequest): boolean;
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
    if (call.name === BATCH) return answerBatch(dispatcher, host, call, isLarge);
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

/** Runs the writes of `write-batcher.ts` in order, on the leader. One that fails does not affect the others. */
function answerBatch(
  dispatcher: PeerDispatcher,
  host: CallServer,
  { id, args: items }: WireRequest,
  isLarge: boolean,
): Promise<Uint8Array> {
  const { server, gate, outcomes, drain } = host;
  if (!isRequestId(id) || !Array.isArray(items)) throw malformedCall();
  if (!server.leading) throw notLeader();
  const run = async (fields: unknown[]): Promise<BatchOutcome> => {
    try {
      const [name, args, token, write, address, agent] = fields;
      if (typeof name !== "string" || typeof token !== "string" || !isWriteId(write)) throw malformedCall();
      // The sender repeats it as a call of its own, which waits for the code.
      if (!host.endpoints.has(name) && host.loadRest()?.catch(() => {}) !== undefined) return null;
      const request = requestOf(host, { name, args, token, write, address, agent });
      if (request.endpoint.kind !== "command" || !mayBatch(request.endpoint, request.args)) return null;
      // Fetching a token from another datacenter would delay the whole batch.
      const loading = gate.load(request);
      loading?.catch(() => {});
      if (loading !== null) return null;
      host.route.limits.admit(request);
      return { value: await server.requests.command(request as CommandRequest<unknown, unknown>) };
    } catch (error) {
      return dispatcher.errorReply(error);
    }
  };
  const writes = items.map(fieldsOf);
  const caller = gate.isOn ? digest([BATCH, ...new Set(writes.map(([, , token = null]) => token))]) : "";
  return outcomes.once(id, async () => encode(await drain.run(() => Promise.all(writes.map(run)))), caller, isLarge);
}

/** Identifies what authorizes a call. An endpoint that needs no token has its credential in the arguments. */
function callerOf({ gate }: CallServer, { endpoint, args, token }: AnyRequest): string {
  if (endpoint.needs === noToken) return digest([endpoint.name, token, args ?? null]);
  return gate.isOn ? digest([endpoint.name, token]) : "";
}

const digest = (value: unknown): string => sha256(encode(value)).subarray(0, 12).toBase64();

/** The fields of a write in a batch. There are none if it is malformed. */
function fieldsOf(item: unknown): unknown[] {
  try {
    const fields = item instanceof Uint8Array ? decode(item) : null;
    return Array.isArray(fields) ? fields : [];
  } catch {
    return [];
  }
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
  const { shared, index, knownLeader, lastContactMs } = answer;
  const isUnchanged = answer.isUnchanged === true || (call.onlyNews === true && !isNews(answer, request.read));
  const reply: WireReply = { value: isUnchanged ? null : pack(shared.read.value), index, knownLeader, lastContactMs };
  if (shared.replaced === true) reply.replaced = true;
  if (shared.isFiltered === true) reply.filtered = true;
  if (shared.fingerprint !== undefined) reply.fingerprint = shared.fingerprint;
  const { rest, waits } = shared.read;
  if (waits !== undefined) reply.waits = [waits.quiet, waits.held, waits.arriving];
  if (isUnchanged) {
    rest?.close();
    return encode({ ...reply, unchanged: true });
  }
  if (rest instanceof PageReader) return host.answers.relay(reply, endpoint.list, reader, rest);
  const changes = call.known && endpoint.recordOf && host.answers.changes(reply.value, endpoint.recordOf, call.known);
  if (changes) return encode({ ...reply, ...changes });
  return host.answers.reply(reply, endpoint.list, reader, call.pages ?? false);
}

/** @throws OperationalError if the call is incomplete, or its endpoint is not available to the caller. */
function requestOf({ endpoints, admits, route }: CallServer, call: WireRequest, onGone?: OnGone): AnyRequest {
  const { name, args, token = "", datacenter = "", hops = 0, write = null, options, level: formatVersion = 1 } = call;
  const at = typeof options?.at === "string" && name.endsWith(PAST_SUFFIX) ? options.at : undefined;
  const endpoint = endpoints.get(at === undefined ? name : name.slice(0, -PAST_SUFFIX.length));
  if (endpoint === undefined)
    throw formatVersion > FORMAT_VERSIONS.max ? fromNewerVersion(`the request ${name}`) : unknownEndpoint(name);
  if (write !== null && !isWriteId(write))
    throw new OperationalError("invalid-request", `${name} was called with a malformed write ID`);
  let read = call.local === true ? READ_STALE : READ_NOW;
  if (endpoint.kind === "query") {
    if (options === undefined) throw new OperationalError("invalid-request", `${name} was called without options`);
    read = { consistency: options.consistency, index: options.index, waitMs: options.waitMs };
    if (typeof options.fingerprint === "string") read = { ...read, fingerprint: options.fingerprint };
    const { asConsul } = options;
    if (asConsul === "quiet" || asConsul === "held" || asConsul === "arriving") read = { ...read, asConsul };
    if (onGone !== undefined) read = { ...read, onGone };
    if (at !== undefined) read = { ...read, at };
    if (call.onlyNews === true) read = { ...read, onlyNews: true };
    if (call.pages === "paced") read = { ...read, takesRest: "relayed" };
    if (call.onlyIf !== undefined) read = { ...read, holdMs: 0, needsLeader: true };
  }
  const source: RequestSource = { remoteAddress: shortText(call.address), agentName: shortText(call.agent) };
  if (onGone !== undefined && endpoint.kind === "action" && !endpoint.isWrite) source.onGone = onGone;
  const { leftMs } = call;
  const caller = typeof leftMs === "number" ? { deadlineMs: route.timers.now + leftMs, isAdmitted: true } : undefined;
  const request = { endpoint, args, isReceived: true, token, datacenter, source, caller, hops, read, write };
  if (admits?.(request) === false) throw new OperationalError("refused", `${name} cannot be called through a gateway`);
  return request;
}

const SOURCE_CHARS_MAX = 128;
const shortText = (value: unknown): string =>
  typeof value === "string" && value.length <= SOURCE_CHARS_MAX ? value : "";

/** Checks everything but the arguments, which the endpoint checks. @throws OperationalError `invalid-request`. */
function readCall(body: Uint8Array): WireRequest {
  const value = decode(body);
  const call = (typeof value === "object" && value !== null ? value : {}) as Partial<WireRequest>;
  const { name, options, token = "", datacenter = "", hops = 0 } = call;
  const hasOrigin =
    typeof token === "string" && typeof datacenter === "string" && Number.isSafeInteger(hops) && hops >= 0;
  if (typeof name === "string" && hasOrigin && (options === undefined || isOptions(options)))
    return call as WireRequest;
  throw malformedCall();
}

function isOptions(options: unknown): boolean {
  if (typeof options !== "object" || options === null) return false;
  const { consistency, index, waitMs } = options as Record<string, unknown>;
  if (consistency !== "default" && consistency !== "stale" && consistency !== "consistent") return false;
  return Number.isSafeInteger(index) && (index as number) >= 0 && Number.isFinite(waitMs) && (waitMs as number) >= 0;
}
