// How a client agent delivers a request. Everything goes to its server, which passes on what is for the leader or for
// another datacenter. Only reads of this datacenter try a read replica first.
import { OperationalError } from "../../types/error.ts";
import { cacheShare } from "../../util/memory-budget.ts";
import type { Answer } from "../answer.ts";
import { isHungUp } from "../forward/hang-up.ts";
import { KnownLists } from "../forward/known-lists.ts";
import type { RequestLimits } from "../rate-limits.ts";
import type { AnyRequest } from "../request.ts";
import type { Peer } from "../wire/peer-calls.ts";
import { type Deliverer, type DeliveryHost, type Handling, replyOf, toUpstream } from "./delivery.ts";
import type { RequestBatcher } from "./request-batcher.ts";

/** A request to another datacenter can be held this many times on its way. */
const REMOTE_HOLDS = 3;

/** What a client agent adds. */
export interface ClientDeliveryHost extends DeliveryHost {
  readonly limits: RequestLimits;
  /** Called when a call to a server ends in an error. */
  callFailed?(server: Peer): void;
}

/** The deliveries of one client agent. */
export class ClientDeliverer implements Deliverer {
  readonly #host: ClientDeliveryHost;
  readonly #batcher: RequestBatcher;
  readonly #lists: KnownLists;

  constructor(host: ClientDeliveryHost, batcher: RequestBatcher) {
    this.#host = host;
    this.#batcher = batcher;
    this.#lists = new KnownLists(cacheShare(host.timers, "remoteAnswers"));
  }

  deliver<Q extends AnyRequest, T>(request: Q, handling: Handling<Q, T>, isRemote: boolean): Promise<T> {
    const host = this.#host;
    const { client, timers, limits, upstream } = host;
    const { readReplicas } = upstream;
    const { endpoint, read } = request;
    const send = (peer: Peer): Promise<T> => this.#toServer(peer, request, handling, isRemote);
    const toServer = (): Promise<T> => toUpstream(host, request, handling, send);
    const isRead = endpoint.kind === "query" || (endpoint.kind === "command" && read.consistency === "stale");
    if (readReplicas?.isAny !== true || !isRead || isRemote) return toServer();
    const timeoutMs = limits.settings.rpcClientTimeoutMs;
    return readReplicas.read((peer, onlyIf) => {
      const target = { client, peer, leaderOnly: false, holdMs: 0, timeoutMs, timers, lists: this.#lists, onlyIf };
      const reply = handling.call(target, request);
      reply.catch((error: unknown) => this.#callFailed(peer, error));
      return reply;
    }, toServer);
  }

  #toServer<Q extends AnyRequest, T>(peer: Peer, request: Q, handling: Handling<Q, T>, isRemote: boolean): Promise<T> {
    const host = this.#host;
    const { client, timers, limits, upstream } = host;
    const holdMs = host.holdMs * (isRemote ? REMOTE_HOLDS : 1);
    const timeoutMs = limits.settings.rpcClientTimeoutMs;
    const lists = isRemote ? undefined : this.#lists;
    const target = { client, peer, leaderOnly: false, holdMs, timeoutMs, timers, lists };
    const sent = handling.forwarded?.(request) ?? request;
    const alone = (): Promise<T> => {
      const reply = handling.call(target, sent);
      this.#observe(peer, reply, isRemote);
      return replyOf(host, target, sent, handling.isWrite, reply);
    };
    if (isRemote) return alone();
    const reply = this.#batcher.send(target, sent, alone);
    upstream.readReplicas?.bypassed(reply);
    return reply;
  }

  /** If a reply shows that the server has no leader, the agent should look for a better one. */
  #observe(peer: Peer, reply: Promise<unknown>, isRemote: boolean): void {
    const leaderless = (): void => void (isRemote || this.#host.upstream.leaderless?.(peer));
    reply.then(
      (answer) => (answer as Partial<Answer<unknown>> | null)?.knownLeader === false && leaderless(),
      (error: unknown) => {
        this.#callFailed(peer, error);
        if (error instanceof OperationalError && error.code === "no-leader") leaderless();
      },
    );
  }

  #callFailed(peer: Peer, error: unknown): void {
    if (!isHungUp(error)) this.#host.callFailed?.(peer);
  }
}
