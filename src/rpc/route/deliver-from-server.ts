// How a server delivers a request: to its leader, or to a server of another datacenter.
import { aclNotFound } from "../../acl/permission-denied.ts";
import { OperationalError } from "../../types/error.ts";
import type { AnyRequest } from "../request.ts";
import type { Peer } from "../wire/peer-calls.ts";
import type { DatacenterRouter } from "./datacenter-router.ts";
import { type Deliverer, type DeliveryHost, type Handling, replyOf, toUpstream } from "./delivery.ts";
import type { RequestBatcher } from "./request-batcher.ts";
import type { LocalServer } from "./route-dependencies.ts";

/** A request crosses at most two links: to the requested datacenter, and from there to the primary. */
const HOPS_MAX = 2;
/** Without their token, these would answer for the anonymous one. */
const ABOUT_ITS_TOKEN = /^acl\.(?:resolve|token-self|logout)$/;

/** What a server adds. */
export interface ServerDeliveryHost extends DeliveryHost {
  /** Null on a client agent, which reaches other datacenters through its server. */
  readonly router: DatacenterRouter | null;
  /** The agent that actions run on. */
  readonly agent: unknown;
}

/** The deliveries of one server. */
export class ServerDeliverer implements Deliverer {
  readonly #host: ServerDeliveryHost;
  readonly #server: LocalServer;
  readonly #batcher: RequestBatcher;

  constructor(host: ServerDeliveryHost, server: LocalServer, batcher: RequestBatcher) {
    this.#host = host;
    this.#server = server;
    this.#batcher = batcher;
  }

  deliver<Q extends AnyRequest, T>(request: Q, handling: Handling<Q, T>, isRemote: boolean): Promise<T> {
    const host = this.#host;
    const server = this.#server;
    const { router, gate, agent } = host;
    if (server.fence) return Promise.reject(server.fence);
    if (isRemote && router !== null) return this.#toDatacenter(router, request, handling);
    // A follower answers queries itself. It only needs to know a leader.
    if (request.endpoint.kind === "query") return toUpstream(host, request, handling, () => handling.here(server));
    const send = (leader: Peer): Promise<T> => this.#toLeader(leader, request, handling);
    const checked = (leader: Peer): T | Promise<T> => gate.toLeader(request, agent, async () => send(leader));
    return toUpstream(host, request, handling, gate.isOn ? checked : send);
  }

  #toLeader<Q extends AnyRequest, T>(peer: Peer, request: Q, { isWrite, forwarded, call }: Handling<Q, T>): Promise<T> {
    const host = this.#host;
    const target = { client: host.client, peer, leaderOnly: true, holdMs: 0, timers: host.timers };
    const sent = forwarded?.(request) ?? request;
    return this.#batcher.send(target, sent, () => replyOf(host, target, sent, isWrite, call(target, sent)));
  }

  async #toDatacenter<Q extends AnyRequest, T>(
    router: DatacenterRouter,
    request: Q,
    { isWrite, forwarded, call }: Handling<Q, T>,
  ): Promise<T> {
    const { client, gate, holdMs, timers } = this.#host;
    const { datacenter, hops, read, caller } = request;
    if (hops >= HOPS_MAX)
      throw new OperationalError(
        "refused",
        `the request for datacenter '${datacenter}' was forwarded too often: a loop`,
      );
    // As in Consul, a local token stays here, and the request usually goes on as an anonymous one.
    const token = gate.isLocal(request.token) ? gate.standInFor(request.token, datacenter) : request.token;
    if (token !== request.token && ABOUT_ITS_TOKEN.test(request.endpoint.name)) throw aclNotFound();
    const send = (peer: Peer): Promise<T> =>
      call(
        { client, peer, leaderOnly: false, holdMs, timers },
        { ...(forwarded?.(request) ?? request), token, hops: hops + 1 },
      );
    const hasClient = request.source !== undefined;
    return await router.deliver(datacenter, { isWrite, hasClient, isBlocking: read.index > 0, holdMs, caller, send });
  }
}
