// DNS configuration: Consul's `dns_config` and related settings
// (https://developer.hashicorp.com/consul/docs/reference/agent/configuration-file/dns).

/** Values in seconds are integers, because Consul truncates fractions. */
export interface DnsConfig {
  /** TTL of answers about nodes and addresses. */
  nodeTtlSeconds: number;
  /** Service TTLs, keyed by name, prefix (`db-*`) or catch-all (`*`). See ttl.ts. */
  serviceTtlSeconds: ReadonlyMap<string, number>;
  /** Excludes instances in the warning state as well as critical ones. */
  onlyPassing: boolean;
  /** Sets the TC bit on truncated replies, so that clients retry over TCP. Otherwise truncation is silent. */
  enableTruncate: boolean;
  /** Maximum number of answers for a UDP client without EDNS. Capped at 8. */
  udpAnswerLimit: number;
  /** Maximum number of addresses per reply; 0 means no limit. Does not apply to SRV. */
  aRecordLimit: number;
  disableCompression: boolean;
  /** Adds node metadata to the additional section as TXT records. */
  nodeMetaTxt: boolean;
  soa: { refreshSeconds: number; retrySeconds: number; expireSeconds: number; minimumTtlSeconds: number };
  /** Servers (`address:port`) for names outside our domains. If empty, such questions are refused. */
  recursors: readonly string[];
  recursorStrategy: "sequential" | "random";
  recursorTimeoutMs: number;
  /** Answers about other datacenters use the WAN addresses and ports. */
  translateWanAddresses: boolean;
}
