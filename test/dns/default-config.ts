// The DNS settings that tests start from.
import type { DnsConfig } from "../../src/dns/config.ts";

/** Consul's defaults. */
export const DEFAULT_DNS_CONFIG: DnsConfig = {
  nodeTtlSeconds: 0,
  serviceTtlSeconds: new Map(),
  onlyPassing: false,
  enableTruncate: false,
  udpAnswerLimit: 3,
  aRecordLimit: 0,
  disableCompression: false,
  nodeMetaTxt: true,
  soa: { refreshSeconds: 3600, retrySeconds: 600, expireSeconds: 86_400, minimumTtlSeconds: 0 },
  recursors: [],
  recursorStrategy: "sequential",
  recursorTimeoutMs: 2000,
  translateWanAddresses: false,
};
