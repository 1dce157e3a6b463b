// Actions: endpoints that work on an agent rather than on the store, such as firing an event or saving a snapshot. They
// are defined in `agent/actions`.
import type { Guarded } from "../endpoint/endpoint.ts";
import type { ActionChecks } from "../endpoint/gateway-checks.ts";
import type { Peer, PeerClient } from "./wire/peer-calls.ts";
import type { RpcRequest } from "./request.ts";

/** An action that runs on an agent of type `S`. */
export interface ActionEndpoint<A, R, S = unknown> extends Guarded<A, R, S> {
  readonly kind: "action";
  /** What a datacenter gateway checks before it accepts a call. */
  readonly gateway: ActionChecks;
  /**
   * Where it runs.
   * - `agent`: on the agent that was asked, whatever the datacenter. Other agents cannot call it.
   * - `datacenter`: on any agent of the requested datacenter.
   * - `server`: on any of its servers.
   * - `leader`: on its leader.
   */
  readonly at: "agent" | "datacenter" | "server" | "leader";
  /** A write is retried only if it certainly did not arrive. A read is authorized again after it has waited. */
  readonly isWrite: boolean;
  /** It answers from a server's store without asking the leader, so that server must have caught up. */
  readonly readsStore?: true;
  /** Loads what `needs` and `run` use. It returns null if that is there. */
  load?(agent: S, args: A): Promise<unknown> | null;
  /** The result for a token without a right to any service or node. On storage, it saves the `load`. */
  readonly withoutCatalog?: R;
  /** Other datacenters cannot call it through a gateway. */
  readonly isClosedAtGateway?: true;
  /** Only a server of this datacenter may send it. Every hop checks its caller, so none relays it for another agent. */
  readonly isForServers?: true;
  /** How long a server may work on a forwarded call, once it has arrived. By default as long as on a command. */
  readonly timeoutMs?: number;
  /** As in `CallTerms`. `timeoutMs` then limits only the server's silence. */
  readonly isUnlimited?: true;
  /** A forwarded call ends as soon as its server seems lost, instead of waiting for the timeout. */
  readonly endsWithServer?: true;
  /** Converts a result that is not plain data for a call between agents. */
  readonly wire?: {
    pack(value: R, agent: S): unknown;
    unpack(packed: unknown, from: Callee): R;
  };
  /** @param request its token must be passed on to every request that the action makes. */
  run(agent: S, args: A, request: RpcRequest<unknown, A>): R | Promise<R>;
}

/** The agent that a call goes to, and the client that reaches it. */
export interface Callee {
  readonly client: PeerClient;
  readonly peer: Peer;
}
