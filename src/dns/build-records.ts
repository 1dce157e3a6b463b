// Builds the records of nodes and service instances as Consul does: addresses, SRV targets and TXT records for node
// metadata (RFC 1464). An address that is a host name needs a CNAME and further lookups, which resolve.ts handles.

import type { Node } from "../types/records.ts";
import { utf8 } from "../util/bytes.ts";
import { parseAddress } from "./ip-addresses.ts";
import type { DnsRow } from "./answer.ts";
import type { DnsConfig } from "./config.ts";
import { isWireName, withoutFinalDot } from "./name.ts";
import {
  TYPE,
  type AaaaRecord,
  type ARecord,
  type ResourceRecord,
  type SrvRecord,
  type TxtRecord,
} from "./record-types.ts";
import type { DnsInstance } from "./source.ts";
import { type Family, nodeAddress, serviceAddress, servicePort } from "./choose-address.ts";

const TEXT_BYTES_MAX = 255;
const TXT_BYTES_MAX = 65_000;

/** The question for which records are built. */
export interface RecordQuestion {
  /** The owner name of the answer records. */
  name: string;
  type: number;
  family: Family;
  /** The domain suffix for names in the answer. */
  domain: string;
  /** The local datacenter. */
  datacenter: string;
  config: DnsConfig;
}

/** Builds an A or AAAA record. Returns null if the question type excludes it. */
export function addressRecord(
  name: string,
  type: number,
  address: Uint8Array,
  ttl: number,
): ARecord | AaaaRecord | null {
  if (address.length === 4) return type === TYPE.AAAA || !takesAddress(type) ? null : { type: "A", name, ttl, address };
  return type === TYPE.A || !takesAddress(type) ? null : { type: "AAAA", name, ttl, address };
}

/** True for question types that get address records. As in Consul, these include TXT and NS for a service. */
function takesAddress(type: number): boolean {
  return (
    type === TYPE.A ||
    type === TYPE.AAAA ||
    type === TYPE.ANY ||
    type === TYPE.SRV ||
    type === TYPE.TXT ||
    type === TYPE.NS
  );
}

/** Returns a node's DNS name. A node imported from a peer is named under that peer. */
export function nodeName(node: Node & { PeerName?: string }, domain: string): string {
  const where = node.PeerName ? `${node.PeerName}.peer` : node.Datacenter;
  return dotted(`${node.Node}.node.${where}`, domain);
}

export function dotted(name: string, domain: string): string {
  return domain === "" ? name : `${name}.${domain}`;
}

/** Builds one TXT record per metadata pair: `key=value`, or only the value if the key starts with `rfc1035-`. */
export function metaRecords(name: string, node: Node, ttl: number): TxtRecord[] {
  const records: TxtRecord[] = [];
  for (const [key, value] of Object.entries(node.Meta ?? {})) {
    const text = utf8(key.toLowerCase().startsWith("rfc1035-") ? value : attribute(key, value));
    if (text.length <= TXT_BYTES_MAX) records.push({ type: "TXT", name, ttl, texts: characterStrings(text) });
  }
  return records;
}

/** RFC 1464 §2: a backtick escapes "=" and leading or trailing spaces in the key, and backticks anywhere. */
function attribute(key: string, value: string): string {
  const quoted = key
    .replaceAll("`", "``")
    .replaceAll("=", "`=")
    .replace(/^ +|(?<! ) +$/g, (spaces) => "` ".repeat(spaces.length));
  return `${quoted}=${value.replaceAll("`", "``")}`;
}

/** Splits a text into character strings of at most 255 bytes (RFC 1035 §3.3.14). */
function characterStrings(text: Uint8Array): Uint8Array[] {
  if (text.length <= TEXT_BYTES_MAX) return [text];
  const parts: Uint8Array[] = [];
  for (let at = 0; at < text.length; at += TEXT_BYTES_MAX) parts.push(text.subarray(at, at + TEXT_BYTES_MAX));
  return parts;
}

/** Returns the instance's weight for its current health. */
function weightOf({ Service, Checks }: DnsInstance): number {
  const warning = Checks.some(
    (check) => check.Status === "warning" && (check.ServiceName === Service.Service || check.ServiceName === ""),
  );
  const weights = Service.Weights as typeof Service.Weights | undefined;
  return weights === undefined ? 1 : warning ? weights.Warning : weights.Passing;
}

/** How an instance is reached. */
export type InstanceAddress =
  /** An IP address. `node` is true if it is the address that the node's DNS name resolves to. */
  | { type: "address"; address: Uint8Array; node: boolean }
  /** A host name. */
  | { type: "name"; name: string };

/** Returns how to reach an instance, or null if it has no usable address. `wan` applies to the service address. */
export function placeOf(instance: DnsInstance, asked: RecordQuestion, wan: boolean): InstanceAddress | null {
  const { Node, Service } = instance;
  const own = serviceAddress(Service, asked.family, wan);
  const nodeWan = asked.config.translateWanAddresses && Node.Datacenter !== asked.datacenter;
  const nodes = nodeAddress(Node, asked.family, nodeWan);
  const nodeIp = nodes === "" ? null : parseAddress(nodes);
  if (own === "") {
    if (nodes === "") return null;
    if (nodeIp === null) return namedPlace(nodes);
    // The node's name resolves to its main address. Any other address needs a `<hex>.addr` name.
    return { type: "address", address: nodeIp, node: nodes === Node.Address };
  }
  const ip = parseAddress(own);
  if (ip !== null) return { type: "address", address: ip, node: false };
  // Avoid a CNAME loop when the service's address is the queried name itself.
  if (nodeIp !== null && withoutFinalDot(own).toLowerCase() === asked.name.toLowerCase()) {
    return { type: "address", address: nodeIp, node: true };
  }
  return namedPlace(own);
}

function namedPlace(address: string): InstanceAddress | null {
  const name = withoutFinalDot(address);
  return name !== "" && isWireName(name) ? { type: "name", name } : null;
}

/** Builds the row for an instance with an IP address. Returns null if the question type excludes that address. */
export function addressRow(
  instance: DnsInstance,
  place: InstanceAddress & { type: "address" },
  asked: RecordQuestion,
  ttl: number,
  srv: { port: number; host: string } | null,
): DnsRow | null {
  if (srv === null) {
    const record = addressRecord(asked.name, asked.type, place.address, ttl);
    return record && { key: place.address.toHex(), answers: [record], additionals: [] };
  }
  const target = addressTarget(instance, place, asked.domain);
  const record = addressRecord(target, asked.type, place.address, ttl);
  return record && srvRow(instance, asked, ttl, srv, target, [record]);
}

/** Returns the SRV target: the node's name if it is valid and the address is the node's, else `<hex>.addr`. */
function addressTarget(
  { Node, Service }: DnsInstance,
  place: InstanceAddress & { type: "address" },
  domain: string,
): string {
  if (place.node) {
    const name = nodeName(Node, domain);
    if (isWireName(name)) return name;
  }
  const label = `${place.address.toHex()}.addr`;
  const name = dotted(Service.PeerName || Node.PeerName ? label : `${label}.${Node.Datacenter}`, domain);
  return isWireName(name) ? name : dotted(label, domain);
}

/** Builds an SRV row. Its additional records are the target's addresses and the node's metadata. */
export function srvRow(
  instance: DnsInstance,
  asked: RecordQuestion,
  ttl: number,
  { port, host }: { port: number; host: string },
  target: string,
  glue: readonly ResourceRecord[],
): DnsRow {
  const answer: SrvRecord = {
    type: "SRV",
    name: asked.name,
    ttl,
    priority: 1,
    weight: weightOf(instance),
    port,
    target,
  };
  const owner = asked.config.nodeMetaTxt ? nodeName(instance.Node, asked.domain) : "";
  const meta = owner !== "" && instance.Node.Meta && isWireName(owner) ? metaRecords(owner, instance.Node, ttl) : [];
  return {
    key: `${instance.Node.Node}\0${host}\0${port}`,
    answers: [answer],
    additionals: meta.length === 0 ? glue : [...glue, ...meta],
  };
}

/** Returns the host and port that identify an instance in SRV answers, or null if it lacks the named port. */
export function srvHostAndPort(
  instance: DnsInstance,
  portName: string,
  wan: boolean,
): { port: number; host: string } | null {
  const port = servicePort(instance.Service, portName, wan);
  return port === null ? null : { port, host: serviceAddress(instance.Service, "any", wan) };
}
