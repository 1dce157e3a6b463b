// Calls between agents. `PeerDispatcher` dispatches incoming calls by path, and `PeerClient` makes outgoing calls.
import type { Timers } from "../../host/timers.ts";
import type { Peers } from "../../platform.ts";
import { OperationalError } from "../../types/error.ts";
import { concat, lengthOf } from "../../util/bytes.ts";
import { join, listOf, type Pieces } from "../../util/pieces.ts";
import { borrow, giveBack } from "../../util/spare-buffers.ts";
import { TwoGenerationCache } from "../../util/two-generation-cache.ts";
import { decodeReply, decodeRequest, encodeAnswer, encodeError, encodeRequestHead, type Envelope } from "./envelope.ts";
import type { RequestIds } from "../forward/deduplicate-commands.ts";
import { wrongServer } from "../errors.ts";
import { Link } from "../link/link.ts";
import { type CallTerms, TrackedCall } from "../link/liveness.ts";
import { CLUSTER_MARK, isRaftPath, NO_LOG } from "./raft-cluster.ts";

/** Handles calls to one path. An error that it throws is returned to the caller. */
export type PeerHandler = (from: Peer, body: Uint8Array) => Uint8Array | Promise<Uint8Array>;

/** How this agent identifies itself to others. */
export interface PeerIdentity {
  readonly id: string;
  readonly datacenter: string;
  /** The `host:port` where it accepts calls, or "" if it accepts none. */
  readonly address: string;
}

/** Another agent: its node id, and the `host:port` where it accepts calls. */
export interface Peer {
  readonly id: string;
  readonly address: string;
  /** Set if it differs from the caller's datacenter. */
  readonly datacenter?: string;
  /** Set if the pool lists it as a read replica. */
  readonly isReadReplica?: boolean;
}

/** Dispatches incoming calls to their handlers. */
export class PeerDispatcher {
  /** Runs before each call of Raft, with the cluster that it names. @throws OperationalError to refuse it. */
  admitRaft: (from: Peer, cluster: string) => void = () => {};
  readonly #identity: PeerIdentity;
  readonly #handlers = new Map<string, PeerHandler>();
  readonly #bug: (error: unknown) => void;
  readonly #refused: (from: string, why: string) => void;

  /**
   * @param bug called with any thrown value that is not an OperationalError.
   * @param refused called when a call is malformed or addressed to another datacenter.
   */
  constructor(
    identity: PeerIdentity,
    bug: (error: unknown) => void,
    refused: (from: string, why: string) => void = () => {},
  ) {
    this.#identity = identity;
    this.#bug = bug;
    this.#refused = refused;
  }

  /** Registers the handler for `path`. */
  serve(path: string, handler: PeerHandler): void {
    this.#handlers.set(path, handler);
  }

  /** Handles a call from the IP address `from`. Never rejects: errors are encoded in the reply. */
  async handle(path: string, bytes: Uint8Array, from: string): Promise<Uint8Array> {
    try {
      return encodeAnswer(await this.#dispatch(path, bytes, from));
    } catch (error) {
      return this.errorReply(error);
    }
  }

  /** Encodes what a handler threw. A bug is logged, and its details stay here. */
  errorReply(error: unknown): Uint8Array {
    if (error instanceof OperationalError) return encodeError(error);
    this.#bug(error);
    return encodeError(
      new OperationalError("refused", "Internal error: the log of the agent that was asked has the details"),
    );
  }

  #dispatch(path: string, bytes: Uint8Array, from: string): Uint8Array | Promise<Uint8Array> {
    const { id, datacenter } = this.#identity;
    let request: Envelope;
    try {
      request = decodeRequest(bytes);
      if (request.datacenter !== datacenter)
        throw new OperationalError(
          "no-path-to-datacenter",
          `agent ${id} is in datacenter '${datacenter}', not '${request.datacenter}'`,
          { subcode: "foreign-peer" },
        );
    } catch (error) {
      this.#refused(from, (error as Error).message);
      throw error;
    }
    if (request.to !== "" && request.to !== id) throw wrongServer(`agent ${request.to} is not here: this is ${id}`);
    const handler = this.#handlers.get(path);
    const isRaft = isRaftPath(path);
    const isNamed = isRaft && request.path.startsWith(path + CLUSTER_MARK);
    if ((request.path !== path && !isNamed) || handler === undefined)
      throw new OperationalError("unsupported", `this agent's version does not support calls to ${path}`);
    const caller = { id: request.from, address: request.address };
    if (isNamed) this.admitRaft(caller, request.path.slice(path.length + CLUSTER_MARK.length));
    else if (isRaft) throw wrongServer("the call names no cluster: upgrade the older server");
    return handler(caller, request.body);
  }
}

/** The maximum number of cached request heads per path. */
const HEADS_MAX = 1024;
/** The capacity of the cache of links. */
const LINKS_MAX = 2048;

/** Makes calls to other agents. */
export class PeerClient {
  readonly #identity: PeerIdentity;
  readonly #peers: Peers;
  /** Assigns ids to forwarded commands. */
  readonly requestIds: RequestIds;
  /** Encoded request heads, by path and then by recipient. */
  readonly #heads = new Map<string, Map<string, Uint8Array>>();
  readonly #links = new TwoGenerationCache<string, Link>(LINKS_MAX);
  readonly #timers: Timers;
  /** Called when the link to this address has new figures for operators. */
  remeasured: (address: string) => void = () => {};
  /** This agent's cluster ID; "" if it has none. The role sets this and the next. */
  cluster: () => string = () => "";
  /** Called when a server of this datacenter says that a call was not meant for it. */
  misdirected: (peer: Peer) => void = () => {};
  /** The cluster that this server's calls of Raft name. */
  raftCluster: () => string = () => NO_LOG;

  constructor(identity: PeerIdentity, peers: Peers, requestIds: RequestIds, timers: Timers) {
    this.#timers = timers;
    this.#identity = identity;
    this.#peers = peers;
    this.requestIds = requestIds;
  }

  /**
   * Calls an agent. `peer.id` may be "" to accept any agent at the address.
   * @param terms a number stands for a small request with that `workMs`.
   * @throws OperationalError the peer's error; `unreachable` if the call certainly did not arrive; `timeout` or
   * `outcome-unknown` if it may have.
   */
  async call(peer: Peer, path: string, body: Pieces, terms: CallTerms | number): Promise<Uint8Array> {
    const said = isRaftPath(path) ? path + CLUSTER_MARK + this.raftCluster() : path;
    const named: CallTerms = typeof terms === "number" ? { kind: "request", workMs: terms } : terms;
    const pieces = [this.#head(peer, said), ...listOf(body)];
    const request = named.isCopied === true ? concat(pieces, borrow(lengthOf(pieces))) : join(pieces);
    const call = new TrackedCall(this.linkTo(peer), this.#timers, named, request.length);
    try {
      const { address, datacenter } = peer;
      const reply = await this.#peers.call(address, path, request, call.timeoutMs, undefined, datacenter, call);
      call.answered(reply.length);
      const answer = decodeReply(reply);
      // Only an answer proves that the whole request has left.
      giveBack(request);
      return answer;
    } catch (error) {
      const isWrong = error instanceof OperationalError && error.subcode === "wrong-server";
      if (isWrong && peer.datacenter === undefined) this.misdirected(peer);
      throw error;
    } finally {
      call.end();
    }
  }

  /** Monotonic milliseconds. */
  get now(): number {
    return this.#timers.now;
  }

  /** What is known of the link to an agent. */
  linkTo(peer: Omit<Peer, "id">): Link {
    let link = this.#links.get(peer.address);
    if (link !== undefined) return link;
    const { address } = peer;
    link = new Link(
      () => this.#timers.now,
      peer,
      () => this.remeasured(address),
    );
    this.#links.set(address, link);
    return link;
  }

  /** Returns the request head, which is the same for every call to one agent and path. */
  #head({ id: to, datacenter: other }: Peer, path: string): Uint8Array {
    let heads = this.#heads.get(path);
    if (heads === undefined) this.#heads.set(path, (heads = new Map()));
    const key = other === undefined ? to : `${to} ${other}`;
    let head = heads.get(key);
    if (head === undefined) {
      const { id, datacenter, address } = this.#identity;
      head = encodeRequestHead({ datacenter: other ?? datacenter, from: id, address, to, path });
      if (heads.size >= HEADS_MAX) heads.clear();
      heads.set(key, head);
    }
    return head;
  }
}
