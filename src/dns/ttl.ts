// Chooses the TTL of a DNS answer for a service or a prepared query. Other records need no choice: node, address and NS
// answers use `dns_config.node_ttl`, the SOA uses `soa.min_ttl`, and PTR records use 0.
import type { DnsConfig } from "./config.ts";
import type { PreparedQueryResult } from "./source.ts";

/** Returns a service's TTL in seconds. Tries the exact name, the longest prefix, then "*". Defaults to 0. */
export function serviceTtlSeconds(config: Pick<DnsConfig, "serviceTtlSeconds">, service: string): number {
  const exact = config.serviceTtlSeconds.get(service);
  if (exact !== undefined && !service.endsWith("*")) return exact;
  let longest = -1;
  let found = 0;
  for (const [pattern, ttl] of config.serviceTtlSeconds) {
    const length = pattern.length - 1;
    if (length > longest && pattern.endsWith("*") && service.startsWith(pattern.slice(0, -1))) {
      longest = length;
      found = ttl;
    }
  }
  return found;
}

/**
 * Returns the longest TTL that a DNS answer for the service may have. Questions are matched in lower case, so the TTL
 * of that spelling counts too.
 */
export const longestTtlSeconds = (config: Pick<DnsConfig, "serviceTtlSeconds">, service: string): number =>
  Math.max(serviceTtlSeconds(config, service), serviceTtlSeconds(config, service.toLowerCase()));

/** Returns a prepared query's TTL in seconds: its own if it has one, or else its service's. */
export function preparedQueryTtlSeconds(config: DnsConfig, result: PreparedQueryResult): number {
  return result.ttlSeconds ?? serviceTtlSeconds(config, result.service);
}
