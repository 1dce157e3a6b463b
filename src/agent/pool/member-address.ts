// Addresses of gossip members: `host:port`, with IPv6 addresses in brackets. User input may omit the port.
import type { AgentConfig } from "../../config/config-types.ts";
import { formatIp, joinHostPort, parseIp } from "../../util/ip-address.ts";

/** Splits an address into its host, without brackets, and its port (0 if missing). */
export function splitHostPort(address: string): { host: string; port: number } {
  const bracket = /^\[([^\]]*)\](?::(\d{1,5}))?$/.exec(address);
  if (bracket !== null) return { host: bracket[1] as string, port: Number(bracket[2] ?? 0) };
  const colon = address.lastIndexOf(":");
  // A bare IPv6 address has more than one colon.
  if (colon < 0 || colon !== address.indexOf(":")) return { host: address, port: 0 };
  const port = address.slice(colon + 1);
  return { host: address.slice(0, colon), port: /^\d{1,5}$/.test(port) ? Number(port) : 0 };
}

/** Normalises an address: adds `defaultPort` if needed, and writes IPv6 in canonical form with brackets. */
export function withPort(address: string, defaultPort: number): string {
  const { host, port } = splitHostPort(address.trim());
  const ip = parseIp(host);
  return joinHostPort(ip === null ? host : formatIp(ip), port || defaultPort);
}

/** Cache for `plainIp`, since the same few addresses call repeatedly. */
const plain = new Map<string, string>();
const PLAIN_MAX = 1024;

/** Normalises a connection's IP address: strips the zone and unwraps an IPv4-mapped IPv6 address. */
export function plainIp(address: string): string {
  let ip = plain.get(address);
  if (ip === undefined) {
    ip = toPlainIp(address);
    if (plain.size >= PLAIN_MAX) plain.clear();
    plain.set(address, ip);
  }
  return ip;
}

function toPlainIp(address: string): string {
  const zone = address.indexOf("%");
  const bare = zone < 0 ? address : address.slice(0, zone);
  const ip = parseIp(bare);
  return ip === null ? bare : formatIp(ip);
}

/** The `host:port` on which a server accepts calls from other agents. */
export const serverAddress = ({ advertiseAddress, ports }: AgentConfig): string =>
  joinHostPort(advertiseAddress, ports.server);
