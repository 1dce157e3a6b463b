// How long callers may go on using an instance after it has left the catalog's healthy ones.
import type { CommandClient } from "../../client/command-client.ts";
import { FRESH_MS } from "../../client/retries-and-timeouts.ts";
import { longestTtlSeconds } from "../../dns/ttl.ts";
import { DNS_TTL_HEADER } from "../../types/instance-headers.ts";
import { durationMs } from "../../util/duration.ts";
import { askAll, healthHeaders } from "./agents.ts";
import { limited, type Means } from "./catalog.ts";

/** Added to the wait, for followers that lag, the refresh of a cache, and requests on their way. */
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
  const doubt = ttlMs === null ? ". The agent did not tell the DNS TTL. If that is longer, set -grace" : "";
  return { ms: FRESH_MS + MARGIN_MS, reason: `for the caches of edge clients${doubt}` };
}

async function dnsTtlMs(means: Means, service: string): Promise<number> {
  const seconds = await limited(means.io, ASK_MS, null, (outer) =>
    askAll(means, outer, (agent, signal) => ttlSecondsAt(agent, service, signal)),
  );
  return 1000 * Math.max(...seconds);
}

async function ttlSecondsAt(client: CommandClient, service: string, signal: AbortSignal): Promise<number> {
  const told = (await healthHeaders(client, "name", service, signal)).get(DNS_TTL_HEADER);
  if (told !== null && /^\d+$/.test(told)) return Number(told);
  // Consul tells it only in its configuration.
  const { value } = await client.agent.self({ signal });
  const ttls = Object.entries((value.DebugConfig.DNSServiceTTL ?? {}) as Record<string, string>);
  const serviceTtlSeconds = new Map(ttls.map(([name, ttl]) => [name, durationMs(ttl) / 1000]));
  return longestTtlSeconds({ serviceTtlSeconds }, service);
}
