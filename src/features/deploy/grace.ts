// How long callers may go on using an instance after it has left the catalog's healthy ones.
import { FRESH_MS } from "../../client/retries-and-timeouts.ts";
import { serviceTtlSeconds } from "../../dns/ttl.ts";
import { durationMs } from "../../util/duration.ts";
import { limited, type Means } from "./catalog.ts";

/** For followers that lag, the refresh of a cache, and requests on their way. */
export const MARGIN_MS = 1000;
const ASK_MS = 2000;

/** A wait, with the words that explain it. */
export interface Grace {
  readonly ms: number;
  readonly reason: string;
}

/** Derives the wait from the agent's DNS TTL and the default of edge clients, unless it is given. Never rejects. */
export async function graceOf(means: Means, service: string, givenMs: number | undefined): Promise<Grace> {
  if (givenMs !== undefined) return { ms: givenMs, reason: "as -grace says" };
  const ttlMs = await dnsTtlMs(means, service).catch(() => null);
  if (ttlMs !== null && ttlMs > FRESH_MS) return { ms: ttlMs + MARGIN_MS, reason: "for the DNS TTL" };
  const doubt =
    ttlMs === null ? ". The DNS TTL could not be read, which needs agent:read. If it is longer, set -grace" : "";
  return { ms: FRESH_MS + MARGIN_MS, reason: `for the caches of edge clients${doubt}` };
}

async function dnsTtlMs({ client, io }: Means, service: string): Promise<number> {
  const { value } = await limited(io, ASK_MS, null, (signal) => client.agent.self({ signal }));
  const ttls = Object.entries((value.DebugConfig.DNSServiceTTL ?? {}) as Record<string, string>);
  const seconds = new Map(ttls.map(([name, ttl]) => [name, durationMs(ttl) / 1000]));
  // DNS ignores case.
  return (
    1000 *
    Math.max(...[service, service.toLowerCase()].map((name) => serviceTtlSeconds({ serviceTtlSeconds: seconds }, name)))
  );
}
