// The headers, paths and messages exchanged between the Worker and its objects. Callers need no other object code,
// which keeps the Worker small.

/** Tells an object its datacenter. Set by the Worker and by its other objects. */
export const DATACENTER_HEADER = "x-proconsul-datacenter";
/** Marks a request from another object of this Worker. The Worker strips it from external requests. */
export const CHECKER_HEADER = "x-proconsul-checker";

/** The prefix of paths that only the Worker and its objects use. */
export const OBJECT_PREFIX = "/object/";

/** Whether a path is for calls between agents rather than for the API. */
export const isCallPath = (path: string): boolean => /^\/(?:rpc|raft|gossip)\//.test(path);

/** Names the region of the replica that answered. */
export const REPLICA_HEADER = "X-Proconsul-Replica";
/** The name of a replica's object. */
export const replicaName = (datacenter: string, region: string): string => `${datacenter}:r:${region}`;

/** The path for DNS queries. RFC 8484 does not fix one, but clients expect this. */
export const DNS_PATH = "/dns-query";

/** Cloudflare answers this text frame with `PONG`, without waking the object or billing a request. */
export const PING = "ping";
/** The reply to `PING`. It proves only that the socket is alive, not that the agent is. */
export const PONG = "pong";

/** The path prefix of watches, both as WebSockets and as event streams. */
export const WATCH_PATH = "/v1/watch";
/** Sent by a watch's client to request the next message. */
export const NEXT = "next";
/** With this header, a frame of a compact stream may hold several messages, one on each line. */
export const LINES_HEADER = "x-proconsul-lines";
/** Such a frame ends with this line if the object's silence from now on means that no watch has news. */
export const SETTLED = "settled";
/**
 * With this header, large messages of a watch with `?gzip` come as binary: a byte that is 1 for `SETTLED`, and then a
 * compressed frame for the client.
 */
export const PACKED_HEADER = "x-proconsul-packed";
/** A frame that makes the Worker write to a stream's client. It may learn only then that the client has left. */
export const PROBE = "probe";

/** Where the Worker opens a socket for a blocking query that it holds. */
export const POLL_PATH = "/object/poll";
/** Carries the path and query string of that blocking query. */
export const TARGET_HEADER = "x-proconsul-target";
/** Longer targets do not fit in a socket's attachment, so the object holds those queries itself. */
export const POLL_TARGET_CHARS_MAX = 8_000;

/** The terms on which an answer may be held outside the datacenter object. */
export interface Lease {
  /** The fingerprint of the rights that the answer was filtered for. Absent while ACLs are off. */
  readonly Rights?: string;
  /** When the token expires or must be resolved again, in epoch milliseconds. */
  readonly UntilMs?: number;
  /** The earliest deadline of a key in the answer, in epoch milliseconds. */
  readonly ExpiresAtMs?: number;
}

/** Precedes the body frames of a blocking query's answer. */
export interface PollHead extends Lease {
  /** This is the current answer. Another one follows when it changes. */
  readonly IsHeld: boolean;
  readonly Status: number;
  readonly Headers: readonly string[];
  readonly Frames: number;
}
