// Selects the address and port of a node or instance for an answer. Uses tagged addresses by family, and WAN addresses
// for other datacenters when `translate_wan_addrs` is on.

import { defaultPort } from "../types/default-port.ts";
import type { Node, NodeService } from "../types/records.ts";
import { TYPE } from "./record-types.ts";

/** The address family that a question accepts. Types other than A and AAAA accept both. */
export type Family = "ipv4" | "ipv6" | "any";

export function familyOf(type: number): Family {
  if (type === TYPE.A) return "ipv4";
  return type === TYPE.AAAA ? "ipv6" : "any";
}

/** Returns the node's address for a question. It may be a host name, or "" if the node has none. */
export function nodeAddress(node: Node, family: Family, wan: boolean): string {
  const tagged = node.TaggedAddresses;
  return choose(family, wan, node.Address, (tag) => tagged?.[tag]);
}

/** Returns the instance's address, or "" if the node's address should be used. */
export function serviceAddress(service: NodeService, family: Family, wan: boolean): string {
  const tagged = service.TaggedAddresses;
  return choose(family, wan, service.Address, (tag) => tagged?.[tag]?.Address);
}

/** Prefers the IPv6 tag, then the IPv4 tag, as far as `family` allows. Falls back to the generic address. */
function choose(family: Family, wan: boolean, plain: string, tagged: (tag: string) => string | undefined): string {
  const of = (tag: string): string | undefined => (wan ? tagged(`wan${tag}`) : undefined);
  if (family !== "ipv4") {
    const ipv6 = of("_ipv6") ?? tagged("lan_ipv6");
    if (ipv6) return ipv6;
  }
  if (family !== "ipv6") {
    const ipv4 = of("_ipv4") ?? tagged("lan_ipv4");
    if (ipv4) return ipv4;
  }
  return of("") ?? plain;
}

/** Returns the named port, or the default port for "". Returns null if there is no such port. */
export function servicePort(service: NodeService, name: string, wan: boolean): number | null {
  const port = name === "" ? defaultPort(service) : service.Ports?.find((named) => named.Name === name)?.Port;
  if (port === undefined) return null;
  return (wan && service.TaggedAddresses?.wan?.Port) || port;
}
