// The interfaces between the simulator, workloads and checkers. world.ts implements `Sim`. The workloads in workload/
// act as clients, and the checkers in check/ inspect internal state. Times are in virtual milliseconds.
import type { Server } from "../../src/server/server.ts";
import type { Raft } from "../../src/raft/raft.ts";
import type { Entry } from "../../src/raft/types.ts";
import type { Message } from "../../src/raft/types.ts";
import type { Random } from "../../src/util/random.ts";

/** A reply with its complete body. Header names are in lower case. */
export interface SimReply {
  readonly status: number;
  readonly headers: ReadonlyMap<string, string>;
  readonly body: string;
}

/** One agent of the simulated cluster, across restarts. */
export interface SimNode {
  readonly name: string;
  /** Its process runs; it may still be frozen or cut off. */
  readonly up: boolean;
  /**
   * Sends a client's HTTP request over the simulated network. It may never settle. It rejects with an
   * `OperationalError` code if the connection was refused (not applied) or broke (outcome unknown). The message says
   * which.
   */
  request(method: string, target: string, body?: string): Promise<SimReply>;
  /** The running server, for checkers, or null while it is down. */
  readonly server: Server | null;
  /** The Raft machine of a witness, which has no server. */
  readonly witness?: Omit<Raft, "step"> | null;
  /** True if it forwards requests to another datacenter, where any server may answer. */
  readonly isFar?: boolean;
  /** The longest that it may wait for a stalled server. */
  readonly gracePeriodMs?: number;
  readonly clock?: { readonly lateSumMs: number };
}

/** A machine as seen by the checkers that inspect its disk and its outgoing messages. */
export interface SeamNode extends SimNode {
  readonly id: string;
  readonly frozen: boolean;
  readonly clock: { now(): number };
  readonly disk: {
    /** What would survive a power cut now. */
    readonly durable: {
      readonly hardState: { readonly term: number; readonly vote: string | null } | null;
      readonly baseIndex: number;
      readonly lastIndex: number;
      termAt(index: number): number | null;
      between?(from: number, to: number): Entry[];
    };
    /** A fault has destroyed durable data. */
    readonly isLost: boolean;
    readonly isWiped: boolean;
  };
}

/** A Raft message at the moment it is sent. */
export interface Said {
  readonly from: SeamNode;
  readonly to: SeamNode;
  /** For messages with entries, only the term is included. */
  readonly message: Message | { readonly type: "entries"; readonly term: number };
}

/** The simulated world. */
export interface Sim {
  /** Virtual monotonic milliseconds since the start. */
  readonly now: number;
  /** The current agents, in the order in which they were added. */
  readonly nodes: readonly SimNode[];
  /** The agents that clients may use, if different from `nodes`. */
  readonly entryPoints?: readonly SimNode[];
  /** The agents that have run since the last step. If absent, any agent may have changed. */
  readonly touched?: ReadonlySet<SimNode>;
  /** The stream of random numbers of one purpose: the same object at each call. */
  random(purpose: string): Random;
  /** Calls `fn` at a time, or now when that has passed. */
  at(ms: number, fn: () => void): void;
  /** Calls `fn` after a while, unless the returned function is called before. */
  after(ms: number, fn: () => void): () => void;
  sleep(ms: number): Promise<void>;
  /** Adds a line to the trace: it counts for the hash, so it must be the same on every runtime. */
  trace(text: string): void;
  /** Observes all Raft messages between servers. Absent if there is no network. */
  onSaid?(listener: (said: Said) => void): void;
  /** Ends the run: a checker has found a violation. */
  fail(checker: string, message: string): never;
  /** Like `fail`, for callers that must not throw. The run ends after the current event. */
  found?(checker: string, message: string): unknown;
}

/** What clients do. */
export interface Workload {
  readonly name: string;
  start(sim: Sim): void;
  /** Stops starting new operations. */
  stop(): void;
  /** True if no client is still waiting for an operation. */
  settled(): boolean;
  /** Checks what was seen, after healing. Throws, or calls `sim.fail`. */
  finish(sim: Sim): void;
}

/** What must always hold. */
export interface Checker {
  readonly name: string;
  /** The interval between calls of `step`, in virtual time. If absent or 0, it runs after every event. */
  readonly everyMs?: number;
  step?(sim: Sim): void;
  /** Called once, when all faults are healed and the cluster has had time to recover. */
  healed?(sim: Sim): void;
}
