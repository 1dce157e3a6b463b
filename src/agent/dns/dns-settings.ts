// The settings of `dns_config`, as the DNS interface and its reads take them.
import type { AgentConfig } from "../../config/config-types.ts";
import { type DnsConfig, recursorAddress } from "../../dns/config.ts";
import { ANY_AGE, type QueryOptions } from "../../rpc/authority.ts";

const MS_PER_SECOND = 1000;

/** The settings of `dns_config` as the DNS interface takes them. */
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
 * DNS reads are stale reads where the operator allows them, which is the default (Consul: dns_config.allow_stale), and take kept
 * answers where he says so: older ones than `cache_max_age` when the servers give none, as RFC 8767 has it.
 */
export function dnsQueryOptions({ dns }: AgentConfig): QueryOptions {
  const { allowStale, maxStaleMs, useCache, cacheMaxAgeMs } = dns;
  const cache = cacheMaxAgeMs === 0 ? ANY_AGE : { maxAgeMs: cacheMaxAgeMs, staleIfErrorMs: Infinity };
  const now = { index: 0, waitMs: 0, ...(useCache ? { cache } : {}) };
  return allowStale ? { consistency: "stale", maxStaleMs, ...now } : { consistency: "default", ...now };
}
