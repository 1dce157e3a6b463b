// What `route.ts` needs from the layers above it: the agent's own server, if it has one, and where to forward to.
import type { Rights } from "../../acl/rights.ts";
import type { Forwarded } from "../../endpoint/federation.ts";
import type { Answer, Consistency, SharedRead } from "../answer.ts";
import type { Freshness } from "../forward/forward-request.ts";
import type { Peer } from "../wire/peer-calls.ts";
import type { CommandRequest, QueryRequest } from "../request.ts";

/** Where an agent forwards requests: a server to its leader, a client agent to the server that it uses. */
export interface Upstream {
  /** Null if there is none, or if this agent is the leader. */
  readonly peer: Peer | null;
  /** True if there is no point in waiting for the peer: it has failed, or another server leads. */
  isLost(peer: Peer): boolean;
  /** True if a lost peer still accepts connections, so that it may yet answer. */
  isStalled?(peer: Peer): boolean;
  /** True if this agent has left the peer for a server that has a leader. The peer still answers what it holds. */
  isLeft?(peer: Peer): boolean;
  /** Reports that the peer has said that there is no leader. */
  leaderless?(peer: Peer): void;
  /** Reports that a call to the peer got no reply. */
  failed(peer: Peer): void;
  /** Reports that a call to the peer is taking long, so that its health can be checked. */
  doubt(peer: Peer): void;
  /** Rejects if the connection for requests to the peer is silent. Only a server's upstream has it. */
  ping?(peer: Peer): Promise<unknown>;
  /** Reports that the peer has replied to a call. */
  answered?(peer: Peer): void;
  /** Only a client agent has them. */
  readonly readReplicas?: ReadReplicas;
  /** Calls `listener` whenever the upstream may have changed. Returns a function that cancels this. */
  onChange(listener: () => void): () => void;
  /** Resolves at the next change, or after `timeoutMs`. */
  untilChange(timeoutMs: number): Promise<void>;
}

/** The read replicas that a client agent asks before its upstream. */
export interface ReadReplicas {
  /** True if one of them is worth asking. */
  readonly isAny: boolean;
  /** Asks them in turn, and then calls `otherwise`. @throws OperationalError if the read itself fails. */
  read<T>(ask: (peer: Peer, onlyIf: Freshness) => Promise<T>, otherwise: () => Promise<T>): Promise<T>;
  /** Reports a request that went to the upstream. Later reads must show at least what it wrote or saw. */
  bypassed(reply: Promise<unknown>): void;
}

/** A server's own store and log. */
export interface LocalServer {
  readonly state?: { readonly isStored: boolean; readonly formatVersion: number };
  readonly federation: {
    /** Where commands for the primary go, and what is sent with them. Null if this datacenter is the primary. */
    readonly elsewhere: { readonly datacenter: string; readonly forwarded: Forwarded } | null;
  };
  /** `advice` explains why the group has no leader and what to do, if that is known. */
  readonly group?: { readonly recovery: { readonly advice: string } };
  /** Requests wait for `settingUp` while a new leader creates the initial management token. */
  readonly aclDuties?: { readonly settingUp: Promise<void> | null };
  /** True while reads here are linearizable without asking another server. */
  readonly readable: boolean;
  /** This server leads and has applied everything from earlier terms. */
  readonly leading: boolean;
  /** The id of the leader, if this server knows one. */
  readonly leader: string | null;
  /**
   * Set while another cluster lists this server as one of its own, as after it came back empty and founded a new
   * cluster. It is the error for all requests but explicitly stale reads.
   */
  readonly fence?: Error | null;
  /** This server is the only one in its group. */
  readonly alone: boolean;
  readonly reads: {
    /** Until `isDone`, the store may lack writes from before this server's start, and must answer nobody. */
    readonly catchUp: {
      readonly isDone: boolean;
      /** Resolves once it is done, or after `timeoutMs`. */
      until(timeoutMs: number): Promise<void>;
      /** Reports the index of an answer that a stale read got from the leader. */
      served(index: number): void;
    };
    /** Milliseconds since this server heard from the leader, or 0 if it leads. */
    readonly lastContactMs: number;
    /** Whether the store here can answer a read of this consistency. It may ask the leader. Never rejects. */
    isCurrent(consistency: Consistency, rights?: Rights): boolean | Promise<boolean>;
  };
  readonly requests: {
    /**
     * Answers from this server's store. Unless the read is stale, the answer includes every acknowledged write.
     * @throws OperationalError `not-leader`, `no-leader` or a call's error if that is not certain. A retry is safe.
     */
    query<A, R>(request: QueryRequest<A, R>): Answer<R> | Promise<Answer<R>>;
    /** Counts a query that a cache has answered with an earlier result of this server. */
    reused(shared: SharedRead<unknown>): void;
    /** @throws OperationalError `not-leader` if nothing was done, `outcome-unknown` if it may still be applied. */
    command<A, R>(request: CommandRequest<A, R>): R | Promise<R>;
  };
}

/** The datacenters that this agent knows. */
export interface Topology {
  readonly datacenter: string;
  /** This datacenter, then the others, nearest first. */
  datacenters(): string[];
  /** True if this agent or that datacenter sleeps when idle. They then poll each other instead of blocking. */
  sleeps?(datacenter: string): boolean;
}
