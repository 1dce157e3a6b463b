// What the route hands over once it knows that a request cannot be answered on the spot. How the request travels
// depends on the agent's role: see `deliver-from-server.ts` and `deliver-from-client.ts`.
import type { Gate } from "../acl-gate.ts";
import type { CallTarget } from "../forward/forward-request.ts";
import type { AnyRequest } from "../request.ts";
import type { PeerClient } from "../wire/peer-calls.ts";
import { type UpstreamHost, UpstreamLink, whileUpstream } from "./forward-in-datacenter.ts";
import { type Delivery, retry } from "./retry-loop.ts";
import type { LocalServer } from "./route-dependencies.ts";

/** What both roles need of their agent. */
export interface DeliveryHost extends UpstreamHost {
  readonly client: PeerClient;
  readonly gate: Gate;
  /** Monotonic milliseconds. */
  now(): number;
  /** How long a request may wait for a leader (`rpc_hold_timeout`). */
  readonly holdMs: number;
}

/** What differs between a query, a command and an action. */
export interface Handling<Q, T> {
  readonly isWrite: boolean;
  /** Runs the request on this agent's own server, which may have become the leader meanwhile. */
  here(server: LocalServer): T | Promise<T>;
  /** Adds what only a forwarded request needs. */
  forwarded?(request: Q): Q;
  call(target: CallTarget, request: Q): Promise<T>;
}

/** Takes a request to the server that can run it, with retries. */
export interface Deliverer {
  /** @param isRemote it is for another datacenter. */
  deliver<Q extends AnyRequest, T>(request: Q, handling: Handling<Q, T>, isRemote: boolean): Promise<T>;
}

/** Repeats `send` until the upstream, which is the leader or a client agent's server, has answered. */
export function toUpstream<Q extends AnyRequest, T>(
  host: DeliveryHost,
  { read, caller }: Q,
  { isWrite, here }: Handling<Q, T>,
  send: Delivery<T>["send"],
): Promise<T> {
  const delivery = { isWrite, isBlocking: read.index > 0, holdMs: read.holdMs ?? host.holdMs, caller, send };
  return retry(new UpstreamLink(host, delivery, here), delivery, host.now);
}

/** Waits for the reply to a call that carries only this request, unless the upstream is lost first. */
export function replyOf<T>(
  host: DeliveryHost,
  { peer, leaderOnly }: CallTarget,
  { endpoint, read }: AnyRequest,
  isWrite: boolean,
  reply: Promise<T>,
): Promise<T> {
  // An action such as a restore can keep a healthy server busy for so long that it seems lost.
  if (endpoint.kind === "action") return endpoint.endsWithServer ? whileUpstream(host, peer, isWrite, reply) : reply;
  return whileUpstream(host, peer, isWrite || leaderOnly, reply, read.index > 0);
}
