// The name under which a rate limiter counts a visitor's address.
import { formatIp, maskIp, parseIp } from "../../src/util/ip-address.ts";

/** Providers commonly give one customer a network of this size (RFC 6177), in which any address can be used. */
const CUSTOMER_BITS = 56;

/**
 * Turns a visitor's IP address into a name for `rateLimit`: an IPv4 address, or the /56 network of an IPv6 address.
 * It drops a port, brackets and a zone, and reads `::ffff:192.0.2.7` as IPv4. Without an address, it returns undefined.
 * @throws TypeError for other text, such as a list of addresses
 */
export function addressKey(address: string | undefined): string | undefined {
  if (!address) return undefined;
  const host = `${address}`
    .trim()
    .replace(/^\[(.*)\](:\d+)?$/, "$1")
    .replace(/%[^\s,%]+$/, "");
  const ip = parseIp(host) ?? parseIp(host.replace(/:\d+$/, ""));
  if (!ip) throw new TypeError("give addressKey() one IP address. Of a list, take the one that your own proxy added");
  return ip.family === 4 ? formatIp(ip) : `${formatIp(maskIp(ip, CUSTOMER_BITS))}/${CUSTOMER_BITS}`;
}
