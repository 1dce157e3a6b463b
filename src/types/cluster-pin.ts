// The names with which a client keeps to one cluster (docs/failover.md). A client with several addresses sends the ID
// of its cluster with a request, so that an agent of another cluster refuses it instead of answering from other data.

/**
 * The query parameter that names the cluster that a request is for. If it is empty, it only asks for the agent's ID.
 */
export const CLUSTER_PARAM = "proconsul-cluster";

/** The header in which the reply to such a request gives the agent's cluster ID. */
export const CLUSTER_HEADER = "X-Proconsul-Cluster";

/** That reply also has this header if all of the cluster's servers are `-dev` agents without a disk. */
export const IN_MEMORY_HEADER = "X-Proconsul-In-Memory";

/** Client agents and the client stay with a cluster until they have gone this long without its answer. */
export const CLUSTER_WAIT_MS = 120_000;

/** The status with which an agent of another cluster refuses it: Misdirected Request (RFC 9110, 15.5.20). */
export const MISDIRECTED = 421;
