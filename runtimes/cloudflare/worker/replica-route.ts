// Routes stale reads and DNS queries to the nearest replica. It is loaded only if REPLICA_REGIONS is set.
import { marking, TOKEN_HEADER } from "../acl-mismatch.ts";
import { DNS_PATH, REPLICA_HEADER, replicaName } from "../object-protocol.ts";
import type { AskerPlace } from "../regions.ts";
import { type Environment, replicaRegionOf } from "../worker-variables.ts";
import { together } from "./shared-reads.ts";
import { isStaleBatch, staleQuestionOf } from "./stale-reads.ts";

/** Sends a stale read to a replica. Returns null if no replica applies or the call fails. */
export async function askReplica(
  inner: Request,
  datacenter: string,
  environment: Environment,
  from: AskerPlace | undefined,
  hasAcls: boolean,
): Promise<Response | null> {
  const { REPLICA: replicas } = environment;
  if (inner.headers.has("upgrade")) return null;
  const url = new URL(inner.url);
  const isDns = url.pathname === DNS_PATH;
  const question = inner.method === "GET" ? staleQuestionOf(url, datacenter) : null;
  const isBatch = inner.method === "GET" && isStaleBatch(url, datacenter);
  if (question === null && !isDns && !isBatch) return null;
  let region: string | null;
  try {
    region = replicaRegionOf(environment, from);
  } catch (error) {
    return new Response(`${(error as Error).message}\n`, { status: 500 });
  }
  if (replicas === undefined || region === null) return null;
  const name = replicaName(datacenter, region);
  const ask = (): Promise<Response> =>
    marking(replicas.get(replicas.idFromName(name), { locationHint: region }), hasAcls).fetch(inner.clone());
  try {
    if (question === null) return await ask();
    const { target, index, maxStaleMs } = question;
    // Blocking queries are not coalesced, because each has its own deadline.
    if (index > 0) return await ask();
    const key = JSON.stringify([name, maxStaleMs, target, inner.headers.get(TOKEN_HEADER)]);
    return await together(key, ask, ({ headers }) => headers.has(REPLICA_HEADER));
  } catch {
    return null;
  }
}
