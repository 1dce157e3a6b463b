// The zone's SOA and NS records. The name servers are the datacenter's servers.

import { parseAddress } from "./ip-addresses.ts";
import type { DnsConfig } from "./config.ts";
import { isWireName, LABEL_BYTES_MAX } from "./name.ts";
import type { Zones } from "./parse-lookup.ts";
import { TYPE, type NameRecord, type ResourceRecord, type SoaRecord } from "./record-types.ts";
import { addressRecord, dotted } from "./build-records.ts";
import type { DnsInstance } from "./source.ts";
import { nodeAddress } from "./choose-address.ts";

const NAMESERVERS_MAX = 3;

/** Builds the SOA record for `domain`. Its serial is set to the current time when the reply is sent. */
export function soaRecord(zones: Zones, { soa }: DnsConfig, domain: string): SoaRecord {
  const isAlt = zones.altDomain !== "" && domain.toLowerCase() === zones.altDomain;
  const name = isAlt ? zones.altDomain : zones.domain;
  return {
    type: "SOA",
    name,
    // Must not exceed the minimum, or negative answers would be cached for too long (RFC 2308 §5).
    ttl: soa.minimumTtlSeconds,
    mname: dotted("ns", name),
    rname: dotted("hostmaster", name),
    serial: 0,
    refresh: soa.refreshSeconds,
    retry: soa.retrySeconds,
    expire: soa.expireSeconds,
    minimum: soa.minimumTtlSeconds,
  };
}

/** NS records and the addresses of their targets. */
export interface Nameservers {
  records: readonly NameRecord[];
  glue: readonly ResourceRecord[];
}

/** Builds records for the first three servers whose node names are valid host names. */
export function nameserverRecords(
  servers: readonly DnsInstance[],
  domain: string,
  datacenter: string,
  config: DnsConfig,
): Nameservers {
  const records: NameRecord[] = [];
  const glue: ResourceRecord[] = [];
  const ttl = config.nodeTtlSeconds;
  for (const { Node } of servers) {
    if (records.length === NAMESERVERS_MAX) break;
    const target = dotted(`${Node.Node}.node.${Node.Datacenter}`, domain).toLowerCase();
    if (!isHostLabel(Node.Node) || !isWireName(target)) continue;
    records.push({ type: "NS", name: domain, ttl, target });
    const wan = config.translateWanAddresses && Node.Datacenter !== datacenter;
    const address = parseAddress(nodeAddress(Node, "any", wan));
    const record = address && addressRecord(target, TYPE.ANY, address, ttl);
    if (record !== null) glue.push(record);
  }
  return { records, glue };
}

function isHostLabel(name: string): boolean {
  return name.length <= LABEL_BYTES_MAX && /^[A-Za-z0-9-]+$/.test(name);
}
