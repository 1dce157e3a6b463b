// Saves calls by sending the small requests of one turn of the event loop together: a client agent's reads and writes
// to its server, and a follower's writes to its leader. That server is the upstream. Each request keeps its own token,
// result and retries, and a write its ID. `serve-batch.ts` is the other end. It sends back whatever would hold up the
// others, and that request then goes alone.
import { mayBatch } from "../../endpoint/endpoint.ts";
import type { Timer } from "../../host/timers.ts";
import { OperationalError } from "../../types/error.ts";
import { TwoGenerationCache } from "../../util/two-generation-cache.ts";
import type { Consistency } from "../answer.ts";
import { notLeader } from "../errors.ts";
import { type UpstreamHost, whileUpstream } from "./forward-in-datacenter.ts";
import {
  batchAnswer,
  type BatchOutcome,
  batchResult,
  callBatch,
  type CallTarget,
  CLIENT_BATCH,
  CLIENT_BATCH_MAX,
  isUnknownEndpoint,
  queryItem,
  TOO_LARGE,
  writeItem,
} from "../forward/forward-request.ts";
import type { ListBase } from "../forward/known-lists.ts";
import { SMALL_BYTES_MAX } from "../link/paced-queue.ts";
import type { Peer, PeerClient } from "../wire/peer-calls.ts";
import type { AnyRequest } from "../request.ts";

/** A follower's batch fits in one frame of a stream. */
const FOLLOWER_BYTES_MAX = 512 * 1024;
/** With its envelope and seal, a client agent's batch is still a small call, which waits behind no large one. */
const CLIENT_BYTES_MAX = SMALL_BYTES_MAX - 1024;
/** After a server has sent most of a batch back, such requests go alone for this long. */
const REST_MS = 1000;
/** How many queries with large answers are remembered. */
const LARGE_QUERIES_MAX = 1024;

/** The agent that sends. */
export interface BatcherHost extends UpstreamHost {
  readonly client: PeerClient;
  /** Called on a client agent for each request that a batch has failed. */
  callFailed?(server: Peer): void;
}

interface Waiting {
  readonly request: AnyRequest;
  /** The rows that a query has already. */
  readonly base: ListBase | undefined;
  alone(): Promise<unknown>;
  resolve(value: unknown): void;
  reject(error: unknown): void;
}

interface Batch {
  readonly target: CallTarget;
  readonly waiting: Waiting[];
  readonly items: Uint8Array[];
  readonly timer: Timer;
  bytes: number;
}

/** Requests that wait for the same thing at the server, so that none is slower for being with the others. */
class BatchLane {
  /** Null for writes. */
  readonly consistency: Consistency | null;
  open: Batch | null = null;
  /** The calls that have a single request. */
  singles = 0;
  /** The last call had several. */
  isBusy = false;
  restsUntilMs = 0;
  readonly singleEnded = (): void => void (this.singles -= 1);

  constructor(consistency: Consistency | null) {
    this.consistency = consistency;
  }
}

/** The requests of one agent for its upstream. */
export class RequestBatcher {
  readonly #host: BatcherHost;
  readonly #writes = new BatchLane(null);
  readonly #reads: Readonly<Record<Consistency, BatchLane>> = {
    default: new BatchLane("default"),
    stale: new BatchLane("stale"),
    consistent: new BatchLane("consistent"),
  };
  readonly #large = new TwoGenerationCache<string, true>(LARGE_QUERIES_MAX);

  constructor(host: BatcherHost) {
    this.#host = host;
  }

  /**
   * Makes one attempt at a request for this datacenter.
   * @param alone sends it in a call of its own.
   * @throws as `alone`.
   */
  send<T>(target: CallTarget, request: AnyRequest, alone: () => Promise<T>): Promise<T> {
    const lane = this.#laneOf(target, request);
    if (lane === null) return this.#inOrder(request, alone);
    // Waiting for the end of the turn would only slow a lone caller down.
    if (lane.open === null && lane.singles === 0 && !lane.isBusy) return single(lane, alone);
    const base = lane.consistency === null ? undefined : target.lists?.baseFor(request as never);
    const item = lane.consistency === null ? writeItem(request) : queryItem(request, base);
    if (!isSmall(target, item.length)) return this.#inOrder(request, alone);
    const batch = this.#withRoom(lane, target, item.length);
    batch.items.push(item);
    batch.bytes += item.length;
    return new Promise((resolve, reject) => batch.waiting.push({ request, base, alone, resolve, reject }));
  }

  /**
   * Passes a client agent's encoded writes on to this server's leader.
   * @throws OperationalError `not-leader` if none has run, or else as `whileUpstream`.
   */
  async relay(items: readonly Uint8Array[]): Promise<BatchOutcome[]> {
    const { client, upstream } = this.#host;
    const { peer } = upstream;
    if (peer === null) throw notLeader();
    this.#close(this.#writes);
    try {
      const reply = callBatch({ client, peer, leaderOnly: true, holdMs: 0 }, null, items);
      return await whileUpstream(this.#host, peer, true, reply);
    } catch (error) {
      // The client agent would take this server for the one that cannot be reached.
      throw error instanceof OperationalError && error.code === "unreachable" ? notLeader() : error;
    }
  }

  /** Null if the request must go alone. */
  #laneOf(target: CallTarget, request: AnyRequest): BatchLane | null {
    const { client, peer, leaderOnly } = target;
    const { endpoint, args, read, write, caller } = request;
    // A gateway takes no batch from a client agent.
    if (!leaderOnly && peer.address.includes("://")) return null;
    let lane: BatchLane;
    if (endpoint.kind === "query") {
      if (read.index > 0 || read.at !== undefined || !mayBatch(endpoint, args)) return null;
      if (this.#large.size > 0 && this.#large.get(nameOf(request)) === true) return null;
      lane = this.#reads[read.consistency];
    } else {
      if (endpoint.kind === "action" || write === null || !mayBatch(endpoint, args)) return null;
      // A renewal must not wait for the log.
      if (endpoint.isRepeatable === true || !isSmall(target, caller?.bodyBytes ?? 0)) return null;
      // A batch names no key, so it could not overtake a large write on a thin link.
      if (!leaderOnly && client.linkTo(peer).largeBytes > 0) return null;
      lane = this.#writes;
    }
    if (lane.restsUntilMs > 0 && this.#host.timers.now >= lane.restsUntilMs) lane.restsUntilMs = 0;
    return lane.restsUntilMs > 0 ? null : lane;
  }

  /** A write that goes alone must not overtake one of the same key that waits here. */
  #inOrder<T>({ write }: AnyRequest, alone: () => Promise<T>): Promise<T> {
    if (write !== null) this.#close(this.#writes);
    return alone();
  }

  #withRoom(lane: BatchLane, target: CallTarget, bytes: number): Batch {
    const { open } = lane;
    if (open?.target.peer.id === target.peer.id && open.bytes + bytes <= bytesMaxOf(target))
      if (target.leaderOnly || open.items.length < CLIENT_BATCH_MAX) return open;
    this.#close(lane);
    const timer = this.#host.timers.after(0, () => this.#close(lane));
    return (lane.open = { target, waiting: [], items: [], timer, bytes: 0 });
  }

  /** Sends the open batch, if there is one. */
  #close(lane: BatchLane): void {
    const batch = lane.open;
    if (batch === null) return;
    lane.open = null;
    this.#host.timers.cancel(batch.timer);
    const { target, waiting } = batch;
    lane.isBusy = waiting.length > 1;
    if (lane.isBusy && this.#isUpstream(target)) void this.#call(lane, batch);
    else for (const each of waiting) this.#sendAlone(lane, target, each);
  }

  async #call(lane: BatchLane, { target, waiting, items }: Batch): Promise<void> {
    const { consistency } = lane;
    let outcomes: readonly BatchOutcome[] = [];
    try {
      const reply = callBatch(target, consistency, items);
      outcomes = await whileUpstream(this.#host, target.peer, consistency === null, reply, false);
    } catch (error) {
      if (!isSentBack(target, error)) {
        for (const each of waiting) this.#fail(target, each, error);
        return;
      }
    }
    let sentBack = 0;
    for (let at = 0; at < waiting.length; at += 1) {
      if (this.#settle(target, waiting[at]!, outcomes[at] ?? null)) continue;
      sentBack += 1;
      this.#sendAlone(lane, target, waiting[at]!);
    }
    if (sentBack > waiting.length / 2) lane.restsUntilMs = this.#host.timers.now + REST_MS;
  }

  /** Returns false if the request must be sent alone. */
  #settle(target: CallTarget, waiting: Waiting, outcome: BatchOutcome): boolean {
    const { request, base, resolve } = waiting;
    const { kind, name } = request.endpoint;
    if (outcome === TOO_LARGE && kind === "query") this.#large.set(nameOf(request), true);
    if (outcome === TOO_LARGE || outcome === null) return false;
    try {
      const result = batchResult(outcome);
      const value = kind === "query" ? batchAnswer(name, result, base) : result;
      if (kind === "query" && value === null) return false;
      resolve(value);
    } catch (error) {
      if (isSentBack(target, error)) return false;
      this.#fail(target, waiting, error);
    }
    return true;
  }

  #sendAlone(lane: BatchLane, target: CallTarget, { alone, resolve, reject }: Waiting): void {
    // The upstream may have changed while the request waited here. It has not run, so the route can retry it.
    if (this.#isUpstream(target)) single(lane, alone).then(resolve, reject);
    else reject(target.leaderOnly ? notLeader() : serverLeft(target.peer));
  }

  #fail({ peer, leaderOnly }: CallTarget, { reject }: Waiting, error: unknown): void {
    if (!leaderOnly) this.#host.callFailed?.(peer);
    reject(error);
  }

  #isUpstream({ peer }: CallTarget): boolean {
    return this.#host.upstream.peer?.id === peer.id;
  }
}

function single<T>(lane: BatchLane, alone: () => Promise<T>): Promise<T> {
  const reply = alone();
  lane.singles += 1;
  reply.then(lane.singleEnded, lane.singleEnded);
  return reply;
}

const bytesMaxOf = ({ leaderOnly }: CallTarget): number => (leaderOnly ? FOLLOWER_BYTES_MAX : CLIENT_BYTES_MAX);

const isSmall = (target: CallTarget, bytes: number): boolean => bytes <= bytesMaxOf(target) / 2;

/** A query without a key stands for all of its endpoint. */
const nameOf = ({ endpoint, args }: AnyRequest): string =>
  (endpoint.kind === "query" ? endpoint.key(args) : null) ?? endpoint.name;

/**
 * A server holds a request while it has no leader, but never a client agent's batch. And servers of 0.8.0 know no such
 * batch. Nothing was done in either case.
 */
const isSentBack = ({ leaderOnly }: CallTarget, error: unknown): boolean =>
  !leaderOnly &&
  error instanceof OperationalError &&
  (error.code === "not-leader" || error.code === "no-leader" || isUnknownEndpoint(error, CLIENT_BATCH));

const serverLeft = ({ address }: Peer): OperationalError =>
  new OperationalError("unreachable", `this agent no longer uses the server at ${address}`);
