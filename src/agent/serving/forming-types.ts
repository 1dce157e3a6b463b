// What goes into the machine that forms a cluster (forming-machine.ts), and what comes out.
import type { Configuration } from "../../raft/types.ts";
import type { BootstrapPeer } from "./bootstrap-rule.ts";
import type { Hello } from "./server-hello.ts";

/**
 * What a server without a log may do to start a cluster. Whatever it is, the leader of an existing cluster may add the
 * server, and the server tells the others its `bootstrap_expect`.
 *
 * - "alone": it starts a cluster of one at once.
 * - "expect": it forms one with other empty servers, when they are as many as their `bootstrap_expect` says.
 * - "search": like "expect", but if it finds nobody to wait for, it starts a cluster of one.
 * - "join": it makes no promise, and so helps to start no cluster to which it has not agreed already.
 */
export type FormingPermission = "alone" | "expect" | "search" | "join";

/** Another server, as the pool lists it. */
export interface PolledServer {
  readonly id: string;
  readonly address: string;
  readonly isReadReplica?: boolean;
}

/** What this server has on its disk about forming (bootstrap-state.ts). It shows a write only once that is durable. */
export interface StoredForming {
  /** The ids of the servers that it saw empty while it was empty too. */
  readonly seenEmpty: ReadonlySet<string>;
  /** Its promise: the servers without which it starts no cluster, itself included. Empty if it has made none. */
  readonly promisedPeers: readonly BootstrapPeer[];
}

/** This server as it is at the moment of a step. Raft, gossip and the disk change it without telling the machine. */
export interface OwnState extends StoredForming {
  /** What it says of itself. */
  readonly hello: Hello;
  /** Its log has an entry that would survive a crash. */
  readonly isLogDurable: boolean;
  readonly knowsLeader: boolean;
  /** The other live servers of the pool. */
  readonly peers: readonly PolledServer[];
  /** During a search: the name of a member whose cluster this server must wait for. Otherwise null. */
  readonly waitsFor: string | null;
}

/** Something that has happened. */
export type FormingEvent =
  /** The log is open. This is the first event. */
  | { readonly type: "start"; readonly permission: FormingPermission }
  /** The permission has changed. */
  | { readonly type: "permit"; readonly permission: "expect" | "join" }
  /** The deadline has come. */
  | { readonly type: "timeout" }
  /** The other servers may have news, so the next round should begin at once. */
  | { readonly type: "poll" }
  /** Another server has called. The host has checked that its hello is well-formed, and from no other cluster. */
  | { readonly type: "hello"; readonly hello: Hello }
  /** The outcome of one call of an `ask`: a hello that is checked in the same way, or null. */
  | { readonly type: "answer"; readonly peerId: string; readonly hello: Hello | null }
  /** A server has turned out to belong to another cluster. */
  | { readonly type: "foreign"; readonly id: string }
  /** The outcome of a `FormingTask`. */
  | { readonly type: "done" | "failed" };

/** The input of a step. */
export type FormingInput = FormingEvent & { readonly local: OwnState };

/** Work whose outcome the machine waits for. The host reports "done" for a write only once it is durable. */
export type FormingTask =
  /** Add to the servers that were seen empty. Then, unless it is null, store the new promise. */
  | {
      readonly type: "save-promise";
      readonly seenEmpty: readonly string[];
      readonly promisedPeers: readonly BootstrapPeer[] | null;
    }
  /** Store the first configuration, and the cluster ID that goes with it. */
  | { readonly type: "save-first"; readonly first: Configuration; readonly clusterId: string }
  /** Make that configuration the first entry of the log. */
  | { readonly type: "bootstrap"; readonly first: Configuration; readonly clusterId: string }
  /** Delete the promise, and the servers that were seen empty. */
  | { readonly type: "forget" };

/** A line for the agent's log. */
export interface FormingLog {
  readonly type: "log";
  readonly level: "info" | "warn" | "error";
  readonly message: string;
  readonly fields?: Record<string, unknown>;
}

/** What the host must do, in the order given. */
export type FormingEffect =
  | FormingTask
  | FormingLog
  /** Call each of these servers with the hello, and report exactly one `answer` for each. */
  | { readonly type: "ask"; readonly peers: readonly PolledServer[]; readonly hello: Hello }
  /** Start a cluster that consists of this server. */
  | { readonly type: "bootstrap-alone" }
  /** A round has ended, or there is nobody to ask at the start. These servers answered, by id. */
  | { readonly type: "polled"; readonly answers: ReadonlyMap<string, Hello> };
