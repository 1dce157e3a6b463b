// Refuses, with a reason, addresses that a Worker can never reach. According to Cloudflare's documentation, `fetch`
// accepts no IP addresses, and TCP cannot connect to private addresses or port 25. Loopback addresses are allowed
// because `wrangler dev` runs locally and can reach them.
// https://developers.cloudflare.com/workers/platform/known-issues/#fetch-to-ip-addresses
// https://developers.cloudflare.com/workers/runtime-apis/tcp-sockets/#considerations
import { type IpAddress, type IpNetwork, networkContains, parseCidr, parseIp } from "../../src/util/ip-address.ts";

const networks = (written: string): readonly IpNetwork[] =>
  written.split(" ").map((each) => parseCidr(each) as IpNetwork);
const LOOPBACK = networks("127.0.0.0/8 ::1/128");
const PRIVATE = networks(
  "0.0.0.0/8 10.0.0.0/8 100.64.0.0/10 169.254.0.0/16 172.16.0.0/12 192.168.0.0/16 ::/128 fc00::/7 fe80::/10",
);
const SMTP = 25;

const isIn = (ranges: readonly IpNetwork[], address: IpAddress): boolean =>
  ranges.some((range) => networkContains(range, address));

/** Why `fetch` can never reach a URL from Cloudflare; null if it might. Malformed URLs are refused elsewhere. */
export function fetchRefusal(url: string): string | null {
  // Parsing normalizes the host: 0x7f.1 and 2130706433 both become 127.0.0.1.
  const host = URL.parse(url)?.hostname.replace(/^\[|\]$/g, "") ?? "";
  const address = parseIp(host);
  if (address === null || isIn(LOOPBACK, address)) return null;
  return `Cloudflare Workers cannot fetch from an IP address (${host}): use a DNS name that points to it`;
}

/** Why Cloudflare can never connect to this host and port by TCP; null if it might. */
export function connectRefusal(host: string, port: number): string | null {
  const address = parseIp(host);
  if (address !== null && isIn(LOOPBACK, address)) return null;
  if (port === SMTP) return "Cloudflare Workers cannot connect to port 25";
  if (address === null || !isIn(PRIVATE, address)) return null;
  return `Cloudflare Workers cannot connect to a private address (${host}): run this check on an agent of that network`;
}
