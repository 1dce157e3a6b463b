// Keeps a request within its cluster. A server that returns empty may bootstrap another one, at its old address and
// even under its old node ID. So a forwarded call names its cluster, and a caller that is refused asks who is there
// now.
import { decode, encode } from "../../codec/value.ts";
import { readable } from "../wire/envelope.ts";
import { notCaughtUp, wrongServer } from "../errors.ts";
import type { Peer, PeerClient } from "../wire/peer-calls.ts";

/** A server replies to this path with its `ClusterIdentity`. */
export const CLUSTER_PATH = "/rpc/1/cluster";

const TIMEOUT_MS = 2000;

/** A server, and the cluster that it belongs to. */
export interface ClusterIdentity extends Peer {
  readonly name: string;
  /** "" if it has none yet. */
  readonly cluster: string;
  /** The servers of its Raft configuration. A node name is "" if it is not known. */
  readonly servers: readonly (Peer & { readonly voter?: boolean; readonly name?: string })[];
  readonly isLeading?: boolean;
  readonly hasLeader?: boolean;
  /** The ID is in Raft's configuration. */
  readonly isInLog: boolean;
}

/** What a server from `init -rebuild` says of itself. Believe it only from one that has shown its certificate. */
export interface Successor {
  readonly cluster: string;
  readonly gossipAddress: string;
  /** The node IDs of the servers in its backup. They name the cluster that it succeeds. */
  readonly replaces: readonly string[];
  /** It has asked every agent that it can reach, and none has had an answer from those servers. */
  readonly isConfirmed: boolean;
}

/**
 * Begins the cluster ID of a fenced server: one that refuses requests, because another cluster lists it as its own. No
 * agent's ID equals that one, so those that had adopted it give it up.
 */
export const FENCED_PREFIX = "fenced ";

/** True if the first server's Raft configuration has the second one's node ID or address. */
const countsOn = ({ servers }: ClusterIdentity, { id, address }: Peer): boolean =>
  servers.some((each) => each.id === id || each.address === address);

/**
 * Of two servers of different clusters, true if the first is the stray, which is to give up its data. The other's Raft
 * configuration must list it. If each lists the other, the stray is the one without a leader, provided that the other
 * has one.
 */
export const isStrayFrom = (server: ClusterIdentity, other: ClusterIdentity): boolean =>
  countsOn(other, server) && (!countsOn(server, other) || (other.hasLeader === true && server.hasLeader !== true));

/** Validates a received `ClusterIdentity`. */
export function isClusterIdentity(value: unknown): value is ClusterIdentity {
  const { id, address, name, cluster, servers } = (value ?? {}) as Partial<ClusterIdentity>;
  const isNamed = [id, address, name, cluster].every((text) => typeof text === "string");
  return (
    isNamed &&
    Array.isArray(servers) &&
    servers.every((each) => typeof each?.id === "string" && typeof each.address === "string")
  );
}

/** Asks whichever server is at an address. @param own tells it who asks, if that is a server. */
export async function askCluster(
  client: Pick<PeerClient, "call">,
  address: string,
  own: ClusterIdentity | null = null,
): Promise<ClusterIdentity | "silent"> {
  try {
    const reply = await client.call({ id: "", address }, CLUSTER_PATH, encode(own), TIMEOUT_MS);
    const said = readable(() => decode(reply));
    return isClusterIdentity(said) ? said : "silent";
  } catch {
    return "silent";
  }
}

/**
 * A server without an ID refuses too, because it would hold the request, and might found a cluster meanwhile.
 * @param named undefined in calls from other datacenters, and from agents without an ID
 * @throws OperationalError `unreachable` unless this server is in the named cluster.
 */
export function requireCluster(named: unknown, own: string): void {
  if (named === undefined || named === own) return;
  throw own === "" ? notCaughtUp() : wrongServer('the server belongs to another cluster: run "proconsul doctor"');
}
