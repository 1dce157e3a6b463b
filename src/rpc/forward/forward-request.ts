// Sends a request to another agent and reads the reply. `serve-forwarded.ts` is the other end. Both are encoded by
// `codec/value.ts`. An agent ignores fields that it does not know, so new fields must be optional.
//
// A long list comes in pages (`forward-in-pages.ts`). Several small requests may share one call, which is a batch.
import { decode, encode } from "../../codec/value.ts";
import { hasPlainWireForm, valueForm } from "../../endpoint/endpoint-list.ts";
import type { Timers } from "../../host/timers.ts";
import type { WriteId } from "../../state/command.ts";
import { OperationalError } from "../../types/error.ts";
import { assert } from "../../util/assert.ts";
import { listIn, withList } from "../../util/list-in-answer.ts";
import { FORMAT_VERSIONS } from "../../version.ts";
import type { Callee } from "../action.ts";
import { type Answer, asReplaced, type Consistency, type QueryOptions, unshared } from "../answer.ts";
import { type More, PAGE, PageReader, type Paging, readPages } from "./forward-in-pages.ts";
import { decodeReply, readable } from "../wire/envelope.ts";
import { HANG_UP, hangUp, type OnGone, onGoneIfLong } from "./hang-up.ts";
import type { KnownLists, ListBase } from "./known-lists.ts";
import type { CallTerms } from "../link/liveness.ts";
import type { RequestId } from "./deduplicate-commands.ts";
import type { ActionRequest, AnyRequest, CommandRequest, QueryRequest } from "../request.ts";
import type { ListVersions } from "./row-versions.ts";

/** The path of all forwarded requests. */
export const FORWARD_PATH = "/rpc/1/forward";

/** How long a server may be silent on a query, in addition to its wait and to the time that it may hold it. */
const QUERY_TIMEOUT_MS = 10_000;
/** A query about the past may have to read all that the server has kept. */
const SEARCH_TIMEOUT_MS = 60_000;
/** Added to the name of a query with `at`. */
export const PAST_SUFFIX = "@past";
/** How long a server may be silent on a command. A leader that lives but cannot commit returns an error itself. */
const COMMAND_TIMEOUT_MS = 15_000;
/** A blocking query waits up to a sixteenth longer than requested. */
const JITTER_SHARE = 1 / 16;

/** A list of up to about this many pages is read whole, even for a caller that could take it page by page. */
const WHOLE_PAGES_MAX = 8;

/**
 * What a client agent asks of a read replica, which refuses at once otherwise. "following": it has a leader and keeps
 * up. "current": it also has every write acknowledged before the call.
 */
export type Freshness = "following" | "current";

/** Where a call goes. */
export interface CallTarget extends Callee {
  /** The peer must refuse the call unless it leads. This keeps servers from forwarding in a circle. */
  readonly leaderOnly: boolean;
  /** How long the peer may hold the request while there is no leader. */
  readonly holdMs: number;
  /** `limits.rpc_client_timeout`. If positive, it replaces the usual timeout and `holdMs`. */
  readonly timeoutMs?: number;
  readonly onlyIf?: Freshness;
  /** Without timers, a read of many rows goes on at the peer if its caller leaves. */
  readonly timers?: Timers;
  /** The lists that this agent got last. With them, the peer may send only the changed rows of a list. */
  readonly lists?: KnownLists | undefined;
}

/** A request on the wire. */
export interface WireRequest {
  name: string;
  args: unknown;
  /** Absent for the anonymous token. */
  token?: string;
  datacenter?: string;
  /** The caller's cluster ID, within a datacenter. See which-cluster.ts. */
  cluster?: string;
  hops?: number;
  leaderOnly?: boolean;
  onlyIf?: Freshness;
  /** The highest format version that the caller supports. */
  level?: number;
  /** Set on a command or an action that only reads. Any server may answer it. */
  local?: boolean;
  /** Identifies this call, so that a duplicate gets the same reply, or so that its caller can hang up. */
  id?: RequestId;
  /** Lets the caller of an action that only reads hang up. With `id`, a server would keep the result. */
  readId?: RequestId;
  write?: WriteId;
  /** The source of a write. `agent` also names the reader of a page that one server gets from another. */
  address?: unknown;
  agent?: unknown;
  /** The read options of a query. */
  options?: Pick<QueryOptions, "consistency" | "index" | "waitMs" | "fingerprint" | "at" | "asConsul">;
  /** The caller of a query can read a long list in pages. */
  pages?: Paging;
  /** The rows that the caller of a query has already. */
  known?: ListVersions;
  /** As `QueryOptions.onlyNews`. */
  onlyNews?: true;
  /** The time until the deadline of a DNS lookup. */
  leftMs?: number;
}

/** A reply on the wire. Only queries have more than a value. */
export interface WireReply {
  value: unknown;
  index?: number;
  /** Set if `index` is Consul's. */
  waits?: [quiet: number, held: number, arriving: number];
  knownLeader?: boolean;
  lastContactMs?: number;
  replaced?: boolean;
  filtered?: boolean;
  fingerprint?: string;
  /** Set if the value is only the first page of a list. */
  more?: More;
  /** Set if the value leaves out the `known` rows. */
  versions?: ListVersions;
  /** Set if there is no news, and so no value. */
  unchanged?: true;
}

/** Has another server answer a query. @throws as `PeerClient.call`. */
export async function callQuery<A, R>(target: CallTarget, request: QueryRequest<A, R>): Promise<Answer<R>> {
  const { consistency, index, waitMs, fingerprint, at, asConsul } = request.read;
  const call = onWire(target, request);
  call.options =
    fingerprint === undefined ? { consistency, index, waitMs } : { consistency, index, waitMs, fingerprint };
  if (asConsul !== undefined) call.options = { ...call.options, asConsul };
  if (request.read.onlyNews === true) call.onlyNews = true;
  const blockedMs = index === 0 ? 0 : waitMs * (1 + JITTER_SHARE);
  if (at !== undefined) {
    call.name += PAST_SUFFIX;
    call.options = { ...call.options, at };
  }
  const { name, search, list } = request.endpoint;
  const isSearch = at !== undefined || (search !== undefined && search.after === undefined);
  const usualMs = isSearch ? SEARCH_TIMEOUT_MS : QUERY_TIMEOUT_MS;
  call.pages = request.read.takesRest && hasPlainWireForm(name) ? "paced" : true;
  // A gateway's address may lead to another server each time, or to a Worker that forgets its versions.
  const base = target.peer.address.includes("://") ? undefined : target.lists?.baseFor(request);
  if (base !== undefined) call.known = base.versions;
  const ask = (args: unknown, signal?: AbortSignal): Promise<Uint8Array> =>
    send(target, { name: PAGE, args, token: call.token }, { ...termsOf(target, usualMs), kind: "bulk", signal });
  const onGone = onGoneIfLong(request as AnyRequest, target.timers);
  let reply = replyOf(await sendRead(target, call, termsOf(target, usualMs, blockedMs), onGone));
  const again = (): Promise<Uint8Array> => send(target, inOneReply(call), termsOf(target, usualMs));
  let rest: PageReader | undefined;
  const { value, more } = reply;
  if (more !== undefined) {
    const first = listIn(value, list);
    const isLong = call.pages === "paced" && more?.[1] > WHOLE_PAGES_MAX * (first?.length ?? 0);
    // A gateway's address may lead to several servers, and a list that is partly sent cannot start over.
    if (isLong && (!target.peer.address.includes("://") || (await sharesPages(ask))))
      rest = new PageReader(first, more, ask);
    else
      reply = await readPages(first, more, ask).then(
        (rows) => ({ ...reply, value: withList(value, list, rows) }),
        (error: unknown) => {
          // A page is refused if its answer has expired, or if a gateway's address leads to several servers.
          if (!(error instanceof OperationalError && error.isAnswer)) throw error;
          return repeated(reply, again);
        },
      );
  }
  return answerOf<R>(name, reply, rest, base) ?? answerOf<R>(name, await repeated(reply, again))!;
}

/** Null if the reply builds on rows that this agent no longer has. */
function answerOf<R>(name: string, reply: WireReply, rest?: PageReader, base?: ListBase): Answer<R> | null {
  return readable(() => {
    const isUnchanged = reply.unchanged === true;
    const read = {
      value: (isUnchanged ? null : valueForm(name).unpack(reply.value)) as R,
      index: reply.index as number,
      topics: [],
      ...(rest && { rest }),
      ...(reply.waits && {
        waits: { quiet: reply.waits[0], held: reply.waits[1], arriving: reply.waits[2], topics: [] },
      }),
    };
    const sent = unshared(read, reply.filtered === true);
    let shared = base === undefined || isUnchanged ? sent : base.complete(sent, reply.versions);
    if (shared === null) return null;
    if (typeof reply.fingerprint === "string") shared = { ...shared, fingerprint: reply.fingerprint };
    return {
      shared: reply.replaced === true ? asReplaced(shared) : shared,
      index: read.index,
      knownLeader: reply.knownLeader === true,
      lastContactMs: reply.lastContactMs ?? 0,
      ...(isUnchanged && { isUnchanged }),
    };
  });
}

/** Sends a request, and hangs up if its caller leaves. */
function sendRead(
  target: CallTarget,
  call: WireRequest,
  terms: CallTerms,
  onGone: OnGone | undefined,
): Promise<Uint8Array> {
  const { client, peer } = target;
  // A gateway's address may lead to another server the next time, or to a Worker that pays for each call.
  if (onGone === undefined || peer.address.includes("://")) return send(target, call, terms);
  const id = client.requestIds.next();
  const reply = send(target, call.options === undefined ? { ...call, readId: id } : { ...call, id }, terms);
  const forget = onGone(() =>
    hangUp(client, peer, id, (args) =>
      send(target, { name: HANG_UP, args }, { kind: "request", workMs: QUERY_TIMEOUT_MS }),
    ),
  );
  reply.then(forget, forget);
  return reply;
}

const sharesPages = (ask: (args: []) => Promise<Uint8Array>): Promise<boolean> =>
  ask([])
    .then((bytes) => (decode(bytes) as WireReply).value === true)
    .catch(() => false);

const replyOf = (bytes: Uint8Array): WireReply =>
  readable(() => {
    const reply = decode(bytes) as WireReply;
    assert(Number.isSafeInteger(reply.index), "the answer to a query has an index");
    return reply;
  });

/** The query has already done its waiting. */
const inOneReply = ({ known: _known, onlyNews: _onlyNews, ...call }: WireRequest): WireRequest => ({
  ...call,
  pages: false,
  options: { ...call.options!, index: 0 },
});

/** Repeats a query whose first reply could not be completed. */
async function repeated(first: WireReply, again: () => Promise<Uint8Array>): Promise<WireReply> {
  const whole = replyOf(await again());
  return first.replaced === true ? { ...whole, replaced: true } : whole;
}

/** Has another server run a command. A command without a write ID only reads. @throws as `PeerClient.call`. */
export async function callCommand<A, R>(target: CallTarget, request: CommandRequest<A, R>): Promise<R> {
  const call = onWire(target, request);
  if (request.write === null) call.local = true;
  else {
    call.id = target.client.requestIds.next();
    call.write = request.write;
    if (request.source !== undefined) {
      call.address = request.source.remoteAddress;
      call.agent = request.source.agentName ?? "";
    }
  }
  const bytes = await send(target, call, { ...termsOf(target, COMMAND_TIMEOUT_MS), subject: subjectOf(request) });
  return readable(() => valueForm(call.name).unpack((decode(bytes) as WireReply).value) as R);
}

/**
 * The kind of record that a write is about, and its key if it has just one. A client that gives up a large write may
 * write the key again. If that write overtook the first, the older value would win.
 */
function subjectOf({ endpoint, args, write }: AnyRequest): string | undefined {
  if (write === null || endpoint.kind !== "command" || endpoint.isRepeatable === true) return undefined;
  const { subject = "" } = endpoint.gateway;
  const key = typeof subject === "function" ? subject(args) : (args as Record<string, unknown> | null)?.[subject];
  const [kind] = endpoint.name.split(".");
  // A transaction may write anything.
  return kind === "txn" ? "" : `${kind} ${typeof key === "string" ? key : ""}`;
}

/** The name of a call whose arguments are a list of encoded writes. Only the leader takes it, so it never circles. */
export const LEADER_BATCH = "batch";
/** Like that, for any server. If the call has `options`, the list holds queries of that consistency. */
export const CLIENT_BATCH = "requests";
/** The most requests in a client agent's batch. More would save little, and the first would wait for the last. */
export const CLIENT_BATCH_MAX = 32;

/**
 * The result of one request in a batch, or its encoded error. The result of a query is its encoded `WireReply`. With
 * null the request must be sent alone, and a write has not run. So it is with `TOO_LARGE`, which is likely to recur.
 */
export type BatchOutcome = { readonly value: unknown } | Uint8Array | typeof TOO_LARGE | null;
/** The answer to a query is too large for a batch. */
export const TOO_LARGE = false;

/** Encodes a query for a batch. */
export const queryItem = ({ endpoint, args, token, read }: AnyRequest, base: ListBase | undefined): Uint8Array =>
  encode([endpoint.name, args, token, read.asConsul, base?.versions]);

/** Encodes a write for a batch. */
export const writeItem = ({ endpoint, args, token, write, source }: AnyRequest): Uint8Array =>
  encode([endpoint.name, args, token, write, source?.remoteAddress ?? null, source?.agentName ?? null]);

/**
 * Has another server run several requests.
 * @param consistency that of the queries, or null for writes.
 * @throws as `PeerClient.call`.
 */
export async function callBatch(
  target: CallTarget,
  consistency: Consistency | null,
  items: readonly Uint8Array[],
): Promise<BatchOutcome[]> {
  const call: WireRequest = { name: target.leaderOnly ? LEADER_BATCH : CLIENT_BATCH, args: items };
  if (consistency === null) call.id = target.client.requestIds.next();
  else call.options = { consistency, index: 0, waitMs: 0 };
  const terms =
    consistency === null ? { ...termsOf(target, COMMAND_TIMEOUT_MS), subject: "" } : termsOf(target, QUERY_TIMEOUT_MS);
  const bytes = await send(target, call, terms);
  return readable(() => {
    const outcomes = decode(bytes, { views: consistency !== null });
    assert(Array.isArray(outcomes) && outcomes.length === items.length, "each request of a batch has an outcome");
    return outcomes as BatchOutcome[];
  });
}

/** The result of one request in a batch. @throws OperationalError if that request failed. */
export const batchResult = (outcome: { readonly value: unknown } | Uint8Array): unknown =>
  outcome instanceof Uint8Array ? decodeReply(outcome) : outcome.value;

/** The answer in the `batchResult` of a query. Null if it builds on rows that this agent no longer has. */
export const batchAnswer = (name: string, result: unknown, base: ListBase | undefined): Answer<unknown> | null =>
  answerOf(name, replyOf(result as Uint8Array), undefined, base);

/** Has another server run an action. @throws as `PeerClient.call`. */
export async function callAction<A, R>(target: CallTarget, request: ActionRequest<A, R>): Promise<R> {
  const { isWrite, wire, isUnlimited = false, timeoutMs = COMMAND_TIMEOUT_MS } = request.endpoint;
  const call = onWire(target, request);
  if (isWrite) call.id = target.client.requestIds.next();
  else call.local = true;
  const onGone = onGoneIfLong(request as AnyRequest, target.timers);
  const terms: CallTerms = { kind: "request", workMs: timeoutMs + target.holdMs, isUnlimited };
  const bytes = await sendRead(target, call, terms, onGone);
  const value = readable(() => (decode(bytes) as WireReply).value);
  return wire === undefined ? (value as R) : readable(() => wire.unpack(value, target));
}

/** The reply to a call whose endpoint this agent lacks. Callers match on the text. */
export const unknownEndpoint = (name: string): OperationalError =>
  new OperationalError("unsupported", `servers of this version know no ${name}`, { subcode: "endpoint-unknown" });

/** True if the agent that was called lacks this endpoint. */
export const isUnknownEndpoint = (error: unknown, name: string): boolean =>
  error instanceof OperationalError && error.message === unknownEndpoint(name).message;

function onWire(
  { leaderOnly, onlyIf, timers }: CallTarget,
  { endpoint, args, token, datacenter, hops, caller }: AnyRequest,
): WireRequest {
  const call: WireRequest = { name: endpoint.name, args };
  if (token !== "") call.token = token;
  if (caller?.deadlineMs !== undefined && timers !== undefined) call.leftMs = Math.ceil(caller.deadlineMs - timers.now);
  if (onlyIf !== undefined) call.onlyIf = onlyIf;
  if (leaderOnly) call.leaderOnly = true;
  else if (datacenter !== "") {
    call.datacenter = datacenter;
    call.hops = hops;
  }
  call.level = FORMAT_VERSIONS.max;
  return call;
}

/** The server may pass a request on over a slow link, so only the operator's setting limits a server that lives. */
function termsOf({ timeoutMs = 0, holdMs }: CallTarget, usualMs: number, blockedMs = 0): CallTerms {
  const workMs = blockedMs + (timeoutMs > 0 ? timeoutMs : usualMs + holdMs);
  return timeoutMs > 0 ? { kind: "request", workMs, limitMs: workMs } : { kind: "request", workMs, isOpenEnded: true };
}

function send({ client, peer }: CallTarget, call: WireRequest, terms: CallTerms): Promise<Uint8Array> {
  const cluster = peer.datacenter === undefined ? client.cluster() : "";
  if (cluster !== "") call.cluster = cluster;
  return client.call(peer, FORWARD_PATH, encode(call), terms);
}

/** The path on which agents pull the next part of a snapshot. */
export const SNAPSHOT_PART_PATH = "/rpc/1/backup-part";
