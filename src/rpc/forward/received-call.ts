// Turns a call from another agent into a request, and the answer to a query into its reply. A request is checked in the
// same way whether it comes alone (`serve-forwarded.ts`) or in a batch (`serve-batch.ts`).
import { sha256 } from "@noble/hashes/sha2.js";
import { decode, encode } from "../../codec/value.ts";
import { valueForm } from "../../endpoint/endpoint-list.ts";
import { OperationalError } from "../../types/error.ts";
import { fromNewerVersion, FORMAT_VERSIONS } from "../../version.ts";
import type { Gate } from "../acl-gate.ts";
import { type Answer, isNews } from "../answer.ts";
import { isWriteId, type RequestOutcomes } from "./deduplicate-commands.ts";
import type { CallDrain } from "./drain-forwarded.ts";
import { malformedCall } from "../errors.ts";
import type { OpenAnswers } from "./forward-in-pages.ts";
import { type Freshness, PAST_SUFFIX, unknownEndpoint, type WireReply, type WireRequest } from "./forward-request.ts";
import type { OnGone } from "./hang-up.ts";
import type { Peer, PeerClient } from "../wire/peer-calls.ts";
import { type AnyEndpoint, type AnyRequest, READ_NOW, READ_STALE, type RequestSource } from "../request.ts";
import type { LocalServer } from "../route/route-dependencies.ts";
import type { Route } from "../route/route.ts";

/** The server that answers calls. */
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
  /** The leader may run without the ACLs that this server has. See `Gate.toLeader`. */
  doubtsLeader?(): boolean;
  /** Restricts the requests further. Set at a gateway. */
  admits?(request: AnyRequest): boolean;
}

/** @throws OperationalError if the call is incomplete, or its endpoint is not available to the caller. */
export function requestOf({ endpoints, admits, route }: CallServer, call: WireRequest, onGone?: OnGone): AnyRequest {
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
export function readCall(body: Uint8Array): WireRequest {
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

/** A short stand-in for the credentials of a call, which can be kept without keeping a secret. */
export const digest = (credentials: unknown): string => sha256(encode(credentials)).subarray(0, 12).toBase64();

/** The reply to a query, without a value or rows that the caller has already. It has none of the answer's `rest`. */
export function replyTo(
  { answers }: CallServer,
  { onlyNews, known }: WireRequest,
  { endpoint, read }: AnyRequest,
  answer: Answer<unknown>,
): WireReply {
  const { shared, index, knownLeader, lastContactMs } = answer;
  const { rest, waits } = shared.read;
  const isUnchanged = answer.isUnchanged === true || (onlyNews === true && !isNews(answer, read));
  const value = isUnchanged ? null : valueForm(endpoint.name).pack(shared.read.value);
  const reply: WireReply = { value, index, knownLeader, lastContactMs };
  if (shared.replaced === true) reply.replaced = true;
  if (shared.isFiltered === true) reply.filtered = true;
  if (shared.fingerprint !== undefined) reply.fingerprint = shared.fingerprint;
  if (waits !== undefined) reply.waits = [waits.quiet, waits.held, waits.arriving];
  if (isUnchanged) reply.unchanged = true;
  else if (known && endpoint.recordOf && rest === undefined)
    Object.assign(reply, answers.changes(value, endpoint.recordOf, known));
  return reply;
}
