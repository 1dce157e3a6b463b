// Converts `dns_config` into settings for the DNS interface and options for its queries.
import type { AgentConfig } from "../../config/config-types.ts";
import type { DnsConfig } from "../../dns/config.ts";
import { recursorAddress } from "../../dns/recursor.ts";
import { ANY_AGE, type QueryOptions } from "../../rpc/answer.ts";

const MS_PER_SECOND = 1000;

/** Returns the settings for the DNS interface. */
export function dnsConfig({ dns, recursors, translateWanAddrs }: AgentConfig): DnsConfig {
  const seconds = (ms: number): number => Math.floor(ms / MS_PER_SECOND);
  return {
    nodeTtlSeconds: seconds(dns.nodeTtlMs),
    serviceTtlSeconds: new Map(Object.entries(dns.serviceTtlMs).map(([name, ms]) => [name, seconds(ms)])),
    onlyPassing: dns.onlyPassing,
    enableTruncate: dns.enableTruncate,
    udpAnswerLimit: dns.udpAnswerLimit,
    aRecordLimit: dns.aRecordLimit,
    disableCompression: dns.disableCompression,
    nodeMetaTxt: dns.nodeMetaTxt,
    soa: {
      refreshSeconds: dns.soa.refresh,
      retrySeconds: dns.soa.retry,
      expireSeconds: dns.soa.expire,
      minimumTtlSeconds: dns.soa.minTtl,
    },
    recursors: recursors.map(recursorAddress),
    recursorStrategy: dns.recursorStrategy,
    recursorTimeoutMs: dns.recursorTimeoutMs,
    translateWanAddresses: translateWanAddrs,
  };
}

/**
 * DNS uses stale reads if `dns_config.allow_stale` is set (the default), and cached answers if `use_cache` is set. If
 * the servers do not reply, it also serves answers older than `cache_max_age` (RFC 8767).
 */
export function dnsQueryOptions({ dns }: AgentConfig): QueryOptions {
  const { allowStale, maxStaleMs, useCache, cacheMaxAgeMs } = dns;
  const cache = cacheMaxAgeMs === 0 ? ANY_AGE : { maxAgeMs: cacheMaxAgeMs, staleIfErrorMs: Infinity };
  const now = { index: 0, waitMs: 0, ...(useCache ? { cache } : {}) };
  return allowStale ? { consistency: "stale", maxStaleMs, ...now } : { consistency: "default", ...now };
}
