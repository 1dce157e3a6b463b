// Answers the batches of `request-batcher.ts`, in which several small requests share one call. Each request is checked,
// counted and authorized as if it had come alone. One that fails does not affect the others. One that would hold them
// up is sent back unanswered, and its sender repeats it as a call of its own.
import { decode, encode } from "../../codec/value.ts";
import { mayBatch } from "../../endpoint/endpoint.ts";
import { listIn } from "../../util/list-in-answer.ts";
import { type Consistency, currentAnswer, type WaitKind } from "../answer.ts";
import { isRequestId, isWriteId } from "./deduplicate-commands.ts";
import { malformedCall, noLeader, notLeader } from "../errors.ts";
import {
  type BatchOutcome,
  CLIENT_BATCH,
  CLIENT_BATCH_MAX,
  TOO_LARGE,
  unknownEndpoint,
  type WireRequest,
} from "./forward-request.ts";
import { SMALL_BYTES_MAX } from "../link/paced-queue.ts";
import type { PeerDispatcher } from "../wire/peer-calls.ts";
import { type CallServer, digest, replyTo, requestOf } from "./received-call.ts";
import { alreadyGone, type AnyRequest, type CommandRequest, type QueryRequest } from "../request.ts";
import type { ListVersions } from "./row-versions.ts";

/** The most writes that are accepted in a follower's batch. Even a full batch of the shortest writes has fewer. */
const FOLLOWER_BATCH_MAX = 32_768;
/** Once the answers have this size, the other queries are sent back. On a thin link, each would wait for all. */
const REPLY_BYTES_MAX = 64 * 1024;
/** A longer list is not worth encoding only to learn its size. */
const ROWS_MAX = 128;

type Errors = Pick<PeerDispatcher, "errorReply">;

/**
 * @param isLarge as `mayBeLate` of `RequestOutcomes.once`.
 * @throws OperationalError `not-leader` or `no-leader` if nothing was done, and this server cannot take a batch now.
 */
export function answerBatch(
  errors: Errors,
  host: CallServer,
  { name, id, args: items, options }: WireRequest,
  isLarge: boolean,
): Promise<Uint8Array> {
  const { server, gate, outcomes, drain } = host;
  const isFromClient = name === CLIENT_BATCH;
  // A Worker pays for the check that it is current, so only a token with rights may cause one.
  if (isFromClient && host.admits !== undefined) throw unknownEndpoint(name);
  if (!Array.isArray(items) || items.length > (isFromClient ? CLIENT_BATCH_MAX : FOLLOWER_BATCH_MAX))
    throw malformedCall();
  if (isFromClient && options !== undefined) return answerQueries(errors, host, items, options.consistency);
  if (!isRequestId(id)) throw malformedCall();
  if (!isFromClient && !server.leading) throw notLeader();
  const writes = items.map(fieldsOf);
  const run = (): Promise<BatchOutcome[]> => {
    const mayRelay = server.leader !== null && host.doubtsLeader?.() !== true;
    if (isFromClient && (server.fence || !(server.leading || mayRelay))) throw notLeader();
    return server.leading ? runWrites(errors, host, writes) : relayWrites(errors, host, writes, items);
  };
  const caller = gate.isOn ? digest([name, ...new Set(writes.map(([, , token = null]) => token))]) : "";
  return outcomes.once(id, async () => encode(await drain.run(run)), caller, isLarge);
}

/** Makes sure once that the store is current, and then answers every query from it at once. */
async function answerQueries(
  errors: Errors,
  host: CallServer,
  items: readonly unknown[],
  consistency: Consistency,
): Promise<Uint8Array> {
  const { server, drain } = host;
  drain.admit();
  if (server.fence || !(await server.reads.isCurrent(consistency))) throw noLeader();
  let bytes = 0;
  const answer = (item: unknown): BatchOutcome => {
    try {
      const reply = bytes < REPLY_BYTES_MAX ? answerQuery(host, fieldsOf(item), consistency) : null;
      if (reply === null || reply === TOO_LARGE) return reply;
      bytes += reply.length;
      return { value: reply };
    } catch (error) {
      return errors.errorReply(error);
    }
  };
  return encode(items.map(answer));
}

function answerQuery(
  host: CallServer,
  [name, args, token, asConsul, known]: unknown[],
  consistency: Consistency,
): Uint8Array | typeof TOO_LARGE | null {
  const { server, route } = host;
  if (typeof name !== "string" || typeof token !== "string") throw malformedCall();
  // The store is known to be current, so the query reads it as it is.
  const options = { consistency: "stale", index: 0, waitMs: 0, asConsul: asConsul as WaitKind } as const;
  const call: WireRequest = { name, args, token, options, known: known as ListVersions };
  const request = batchable(host, call, "query") as QueryRequest<unknown, unknown> | null;
  if (request === null) return null;
  route.limits.admit(request);
  const answer = server.requests.query(request);
  let outcome: typeof TOO_LARGE | null = TOO_LARGE;
  if (answer instanceof Promise) {
    answer.catch(() => {});
    if (request.endpoint.wide === undefined) outcome = null;
  } else if ((listIn(answer.shared.read.value, request.endpoint.list)?.length ?? 0) <= ROWS_MAX) {
    const reply = encode(replyTo(host, call, request, consistency === "stale" ? answer : currentAnswer(answer.shared)));
    if (reply.length <= SMALL_BYTES_MAX) return reply;
  }
  route.limits.sentBack(request);
  return outcome;
}

/** Runs writes in order, on the leader. */
function runWrites(errors: Errors, host: CallServer, writes: readonly unknown[][]): Promise<BatchOutcome[]> {
  const failed = (error: unknown): BatchOutcome => errors.errorReply(error);
  const run = (fields: unknown[]): BatchOutcome | Promise<BatchOutcome> => {
    try {
      const request = admitWrite(host, fields);
      if (request === null) return null;
      const result = host.server.requests.command(request);
      return result instanceof Promise ? result.then(done, failed) : done(result);
    } catch (error) {
      return failed(error);
    }
  };
  return Promise.all(writes.map(run));
}

const done = (value: unknown): BatchOutcome => ({ value });

/** Passes the writes that this server admits on to its leader, in the bytes that they came in. */
async function relayWrites(
  errors: Errors,
  host: CallServer,
  writes: readonly unknown[][],
  items: readonly Uint8Array[],
): Promise<BatchOutcome[]> {
  const passed: { at: number; request: AnyRequest }[] = [];
  const outcomes = writes.map((fields, at): BatchOutcome => {
    try {
      const request = admitWrite(host, fields);
      if (request !== null) passed.push({ at, request });
      return null;
    } catch (error) {
      return errors.errorReply(error);
    }
  });
  const results = passed.length === 0 ? [] : await host.route.batcher.relay(passed.map(({ at }) => items[at]!));
  passed.forEach(({ at, request }, place) => {
    outcomes[at] = results[place]!;
    if (outcomes[at] === null) host.route.limits.sentBack(request);
  });
  return outcomes;
}

/** Null if the write must come alone. @throws OperationalError if it is malformed or over a limit. */
function admitWrite(
  host: CallServer,
  [name, args, token, write, address, agent]: unknown[],
): CommandRequest<unknown, unknown> | null {
  if (typeof name !== "string" || typeof token !== "string" || !isWriteId(write)) throw malformedCall();
  const request = batchable(host, { name, args, token, write, address, agent }, "command");
  if (request === null) return null;
  // Fetching a token from another datacenter would delay the whole batch. Only the leader needs it.
  const loading = host.server.leading ? host.gate.load(request) : null;
  loading?.catch(() => {});
  if (loading !== null) return null;
  host.route.limits.admit(request);
  return request as CommandRequest<unknown, unknown>;
}

/** The request of a call, or null if it must come alone. @throws as `requestOf`. */
function batchable(host: CallServer, call: WireRequest, kind: "query" | "command"): AnyRequest | null {
  // The endpoint may be in code that is not loaded yet. The sender repeats the request as a call of its own, which
  // waits for that.
  if (!host.endpoints.has(call.name) && host.loadRest()?.catch(() => {}) !== undefined) return null;
  // A query that cannot be answered at once is sent back, so nobody waits for its long work.
  const request = requestOf(host, call, alreadyGone);
  const { endpoint, args } = request;
  return endpoint.kind === kind && mayBatch(endpoint, args) ? request : null;
}

/** The fields of a request in a batch. There are none if it is malformed. */
function fieldsOf(item: unknown): unknown[] {
  try {
    const fields = item instanceof Uint8Array ? decode(item) : null;
    return Array.isArray(fields) ? fields : [];
  } catch {
    return [];
  }
}
