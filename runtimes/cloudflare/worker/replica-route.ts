// Routes stale reads and DNS queries to the nearest replica. It is loaded only if REPLICA_REGIONS is set.
import { withAclMark } from "../acl-mismatch.ts";
import { DNS_PATH, replicaName } from "../object-protocol.ts";
import type { ClientPlace } from "../regions.ts";
import { type Environment, replicaRegionOf } from "../worker-variables.ts";
import { type CallError, failure } from "./failed-object-calls.ts";
import { isStaleBatch, staleQuestionOf } from "./stale-reads.ts";

/** Sends a stale read to a replica. Returns null if no replica applies or it has failed. */
export async function askReplica(
  inner: Request,
  datacenter: string,
  environment: Environment,
  from: ClientPlace | undefined,
  hasAcls: boolean,
): Promise<Response | null> {
  const { REPLICA: replicas } = environment;
  if (inner.headers.has("upgrade")) return null;
  const url = new URL(inner.url);
  const isStale =
    inner.method === "GET" && (staleQuestionOf(url, datacenter) !== null || isStaleBatch(url, datacenter));
  if (!isStale && url.pathname !== DNS_PATH) return null;
  let region: string | null;
  try {
    region = replicaRegionOf(environment, from);
  } catch (error) {
    return new Response(`${(error as Error).message}\n`, { status: 500 });
  }
  if (replicas === undefined || region === null) return null;
  try {
    const replica = replicas.get(replicas.idFromName(replicaName(datacenter, region)), { locationHint: region });
    return await withAclMark(replica, hasAcls).fetch(inner.clone());
  } catch (error) {
    // An overloaded replica is not bypassed. Its readers would then overload the datacenter, which also holds the locks
    // and takes the heartbeats.
    return (error as CallError | null)?.overloaded === true ? failure(error, true, true) : null;
  }
}
