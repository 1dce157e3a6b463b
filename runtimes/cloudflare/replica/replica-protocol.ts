// The messages between a replica and its datacenter object.
import type { Lease } from "../object-protocol.ts";

/** Where a replica opens its socket. */
export const REPLICA_PATH = "/object/replica";

/** A request's token, or "" for the agent's default token, or null for the agent's DNS token. */
export type ReplicaToken = string | null;

/** A query and the version that the replica has cached ("" if none). An empty target cancels the query. */
export type ReplicaAsk = readonly [id: number, target: string, version: string, token?: ReplicaToken];

/** A message from the datacenter object to a replica. */
export interface DatacenterToReplica extends Lease {
  /** The query's ID, or `ALL` if the object has restarted and lost all queries. */
  readonly ID: number;
  /** The answer's HTTP status, `AS_IT_WAS`, `ASK_DIRECTLY` or `REFUSED`. */
  readonly Status: number;
  readonly Version: string;
  readonly Index: number;
  readonly Headers: readonly string[];
  /** The number of body frames that follow. */
  readonly Frames: number;
  /** The body is the last one that was sent on this socket. Set only with ACLs on. */
  readonly IsRepeat?: true;
}
/** A reserved ID that refers to all queries. */
export const ALL = 0;
/** The cached answer is current. Another message follows when it changes. */
export const AS_IT_WAS = 304;
/** The answer cannot be cached. Requests must go to the datacenter object. */
export const ASK_DIRECTLY = 0;
/** The token may not read this. The datacenter object gives the reason. Sent only with ACLs on. */
export const REFUSED = 403;
