// Every call of Raft names its cluster, because the logs of two clusters can match in node IDs, index and term.
// The ID follows the path in the envelope. Version 0.7.0 takes that for a path which it lacks, and gets the call again
// without the ID, until the group has reached format version 6.

/** Stands between the path and the ID. */
export const CLUSTER_MARK = "?cluster=";

/** What a server without a log names. It can neither lead nor vote, so every server takes its calls. */
export const NO_LOG = "none";

/** True for the calls by which the servers of one group work on their log and their store. */
export const isRaftPath = (path: string): boolean => path.startsWith("/raft/") || path === "/rpc/1/read-index";

/** A member's cluster, as Raft's calls see it. */
export interface RaftCluster {
  /** "" for a log from before format version 6 whose ID is lost. */
  readonly id: string;
  /** The ID is in Raft's configuration, so no member runs 0.7.0. */
  readonly isInLog: boolean;
}

/** The one comparison. @param named null in a call from 0.7.0 */
export const isOwnCluster = (named: string | null, { id, isInLog }: RaftCluster): boolean =>
  named === null ? !isInLog : named === id;
