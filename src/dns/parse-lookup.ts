// Parses a name into one of Consul's lookup forms (https://developer.hashicorp.com/consul/docs/discover/dns). The
// keyword is the rightmost label out of `service connect virtual ingress node query addr`. The labels before it name
// the target, and those after it give the locality. The Enterprise forms (`.ns`, `.ap`, `.sg`) are invalid here.

import { addressFromHex, addressFromReverseName } from "./ip-addresses.ts";
import { splitName } from "./name.ts";
import { TYPE } from "./record-types.ts";

/** The agent's domains, in lower case and without a trailing dot. `altDomain` is "" if not set. */
export interface Zones {
  domain: string;
  altDomain: string;
}

/** Names are in lower case, so catalog searches must be case-insensitive. `datacenter` is "" if `peer` is set. */
export type DnsLookup =
  /** An empty `tag` means no filter. An empty `port` means the service's default port. */
  | { type: "service"; service: string; tag: string; port: string; datacenter: string; peer: string }
  /** Instances that can be reached through the mesh (`connect`), or gateways in front of the service (`ingress`). */
  | { type: "connect" | "ingress"; service: string; datacenter: string }
  | { type: "virtual"; service: string; peer: string }
  | { type: "node"; node: string; datacenter: string; peer: string }
  | { type: "query"; query: string; datacenter: string }
  | { type: "addr"; address: Uint8Array }
  /** A name under arpa. `address` is null if the name does not encode one. */
  | { type: "reverse"; address: string | null }
  | { type: "nameservers" }
  | { type: "authority" }
  /** Outside our domains, so it goes to the recursors. */
  | { type: "foreign" }
  /** Inside our domains, but not a valid lookup. */
  | { type: "invalid" };

export interface ParsedQuestion {
  lookup: DnsLookup;
  /** The domain for names in the answer: the question's domain with its case preserved, or else the main domain. */
  domain: string;
}

const INVALID: DnsLookup = { type: "invalid" };

/** Normalises the configured domain names. */
export function zones(domain: string, altDomain = ""): Zones {
  const clean = (name: string): string => name.toLowerCase().replace(/^\.+|\.+$/g, "");
  return { domain: clean(domain), altDomain: clean(altDomain) };
}

/**
 * Parses a question.
 * @param hasRecursors if true, DS questions are forwarded, as they belong to the parent zone (RFC 4035 §3.1.4.1).
 */
export function parseQuestion(
  name: string,
  type: number,
  zones: Zones,
  datacenter: string,
  hasRecursors: boolean,
): ParsedQuestion {
  const asked = splitName(name);
  const labels = splitName(name.toLowerCase());
  const ownLabels = zoneLabels(labels, zones);
  const toParent = hasRecursors && type === TYPE.DS;
  // Names under arpa are reverse lookups even if our domain is the root.
  if (ownLabels <= 0 && labels.at(-1) === "arpa" && !toParent) {
    return { lookup: { type: "reverse", address: addressFromReverseName(name) }, domain: zones.domain };
  }
  if (ownLabels === -1) return { lookup: { type: "foreign" }, domain: zones.domain };
  const domain = asked.slice(asked.length - ownLabels).join(".");
  if (toParent) return { lookup: { type: "foreign" }, domain };
  return { lookup: parseOwn(labels.slice(0, labels.length - ownLabels), type, datacenter), domain };
}

/** Returns the label count of the longest agent domain that contains the name, or -1 if none does. */
function zoneLabels(labels: readonly string[], { domain, altDomain }: Zones): number {
  let most = -1;
  for (const zone of altDomain === "" ? [domain] : [domain, altDomain]) {
    const zoneLabels = splitName(zone);
    if (zoneLabels.length > labels.length || zoneLabels.length <= most) continue;
    const start = labels.length - zoneLabels.length;
    if (zoneLabels.every((label, at) => label === labels[start + at])) most = zoneLabels.length;
  }
  return most;
}

/** Parses a name in one of our domains. `labels` excludes the domain. */
function parseOwn(labels: readonly string[], type: number, datacenter: string): DnsLookup {
  if (type === TYPE.SOA) return { type: "authority" };
  if (type === TYPE.NS) return { type: "nameservers" };
  for (let at = labels.length - 1; at >= 0; at -= 1) {
    const keyword = labels[at]!;
    const parts = labels.slice(0, at);
    const suffix = labels.slice(at + 1);
    switch (keyword) {
      case "service":
        return parseService(parts, suffix, datacenter);
      case "connect":
      case "ingress":
        return parseMesh(keyword, parts, suffix, datacenter);
      case "virtual":
        return parseVirtual(parts, suffix);
      case "node":
        return parseNode(parts, suffix, datacenter);
      case "query":
        return parseQuery(parts, suffix, datacenter);
      case "addr":
        return parseAddr(parts);
      default:
        // `_db._tcp.consul`: an SRV question may leave the keyword out.
        if (type === TYPE.SRV && keyword.startsWith("_")) {
          return parseService(labels.slice(0, at + 1), suffix, datacenter);
        }
    }
  }
  return INVALID;
}

/** The labels after the keyword. `bare` is a single label: a datacenter, or a peer for virtual addresses. */
interface Locality {
  datacenter: string;
  peer: string;
  port: string;
  bare: string;
}

/** Accepts no labels, one bare label, or up to three of `<x>.dc`, `<x>.peer`, `<x>.port`. Otherwise returns null. */
function parseLocality(suffix: readonly string[]): Locality | null {
  const locality: Locality = { datacenter: "", peer: "", port: "", bare: "" };
  if (suffix.length === 0) return locality;
  if (suffix.length === 1) return { ...locality, bare: suffix[0]! };
  if (suffix.length % 2 !== 0 || suffix.length > 6) return null;
  for (let at = 0; at < suffix.length; at += 2) {
    const value = suffix[at]!;
    const kind = suffix[at + 1];
    if (kind === "dc") locality.datacenter = value;
    else if (kind === "peer") locality.peer = value;
    else if (kind === "port") locality.port = value;
    else return null;
  }
  return locality.datacenter !== "" && locality.peer !== "" ? null : locality;
}

function parseService(parts: readonly string[], suffix: readonly string[], local: string): DnsLookup {
  const locality = parseLocality(suffix);
  if (locality === null || parts.length === 0) return INVALID;
  const where = {
    port: locality.port,
    datacenter: locality.peer === "" ? locality.datacenter || locality.bare || local : "",
    peer: locality.peer,
  };
  const [first, second] = parts as [string, ...string[]];
  if (parts.length === 2 && first.startsWith("_") && second!.startsWith("_")) {
    if (first === "_") return INVALID;
    // RFC 2782 form. The protocol label is used as a tag, and "tcp" matches all instances.
    const tag = second!.slice(1);
    return { type: "service", service: first.slice(1), tag: tag === "tcp" ? "" : tag, ...where };
  }
  return { type: "service", service: parts.at(-1)!, tag: parts.slice(0, -1).join("."), ...where };
}

function parseMesh(
  type: "connect" | "ingress",
  parts: readonly string[],
  suffix: readonly string[],
  local: string,
): DnsLookup {
  const locality = parseLocality(suffix);
  const service = parts.at(-1);
  if (locality === null || service === undefined) return INVALID;
  return { type, service, datacenter: locality.datacenter || locality.bare || local };
}

/** Virtual addresses belong to one datacenter, so a bare label is a peer. */
function parseVirtual(parts: readonly string[], suffix: readonly string[]): DnsLookup {
  const locality = parseLocality(suffix);
  const service = parts.at(-1);
  if (locality === null || service === undefined) return INVALID;
  return { type: "virtual", service, peer: locality.peer || locality.bare };
}

/** A node's name may contain dots. */
function parseNode(parts: readonly string[], suffix: readonly string[], local: string): DnsLookup {
  const locality = parseLocality(suffix);
  if (locality === null || parts.length === 0) return INVALID;
  const datacenter = locality.peer === "" ? locality.datacenter || locality.bare || local : "";
  return { type: "node", node: parts.join("."), datacenter, peer: locality.peer };
}

/** A prepared query's name may contain dots. In the RFC 2782 form `_name._proto`, the protocol is ignored. */
function parseQuery(parts: readonly string[], suffix: readonly string[], local: string): DnsLookup {
  if (parts.length === 0 || suffix.length > 1) return INVALID;
  const srvForm = parts.length >= 2 && parts[0]!.startsWith("_") && parts.at(-1)!.startsWith("_");
  const query = srvForm ? parts.slice(0, -1).join(".").slice(1) : parts.join(".");
  return { type: "query", query, datacenter: suffix[0] ?? local };
}

/** The address is in the name, so the locality does not matter. */
function parseAddr(parts: readonly string[]): DnsLookup {
  const address = parts.length === 1 ? addressFromHex(parts[0]!) : null;
  return address === null ? INVALID : { type: "addr", address };
}
