// Every call of Raft names its cluster, because the logs of two clusters can match in node IDs, index and term.
// The ID follows the path in the envelope. It is "" for a log from before format version 6 whose ID is lost.

/** Stands between the path and the ID. */
export const CLUSTER_MARK = "?cluster=";

/** What a server without a log names. It can neither lead nor vote, so every server takes its calls. */
export const NO_LOG = "none";

/** True for the calls by which the servers of one group work on their log and their store. */
export const isRaftPath = (path: string): boolean => path.startsWith("/raft/") || path === "/rpc/1/read-index";
