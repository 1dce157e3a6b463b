// IP addresses and networks (RFC 791, 4291, 4632), formatted according to Go's `net` package and RFC 5952. As in Go, an
// IPv4-mapped address (::ffff:1.2.3.4) is treated as IPv4.

/** An address of 4 or 16 bytes. */
export interface IpAddress {
  family: 4 | 6;
  bytes: Uint8Array;
}

/** A CIDR block. The bits of `network` after the first `prefixBits` are 0. */
export interface IpNetwork {
  network: IpAddress;
  prefixBits: number;
}

/** Strips the `::ffff:` prefix that a dual-stack socket adds to an IPv4 client's address. */
export const plainAddress = (address: string): string =>
  /^::ffff:[\d.]+$/i.test(address) ? address.slice("::ffff:".length) : address;

/** True for the text of a loopback address, also as a dual-stack socket shows it. */
export const isLoopback = (address: string): boolean => /^(?:(?:::ffff:)?127\.[\d.]+|::1)$/i.test(address);

/** Parses an address without brackets, port or zone. Returns null if it is invalid. */
export function parseIp(text: string): IpAddress | null {
  if (text.includes(":")) return parseIpv6(text);
  const bytes = parseIpv4(text);
  return bytes === null ? null : { family: 4, bytes };
}

function parseIpv4(text: string): Uint8Array | null {
  const parts = text.split(".");
  if (parts.length !== 4) return null;
  const bytes = new Uint8Array(4);
  for (const [index, part] of parts.entries()) {
    // Refuse leading zeros, which some parsers read as octal.
    if (!/^(0|[1-9]\d{0,2})$/.test(part) || Number(part) > 255) return null;
    bytes[index] = Number(part);
  }
  return bytes;
}

function parseIpv6(text: string): IpAddress | null {
  const halves = text.split("::");
  if (halves.length > 2) return null;
  const head = parseGroups(halves[0] ?? "", halves.length === 1);
  const tail = halves.length === 2 ? parseGroups(halves[1] ?? "", true) : [];
  if (head === null || tail === null) return null;
  const given = head.length + tail.length;
  if (halves.length === 1 ? given !== 16 : given > 14) return null;
  const bytes = new Uint8Array(16);
  bytes.set(head);
  bytes.set(tail, 16 - tail.length);
  if (isMapped(bytes)) return { family: 4, bytes: bytes.slice(12) };
  return { family: 6, bytes };
}

/** Parses colon-separated groups into bytes. If `last` is set, the final group may be a dotted IPv4 address. */
function parseGroups(text: string, last: boolean): number[] | null {
  if (text === "") return [];
  const bytes: number[] = [];
  const groups = text.split(":");
  for (const [index, group] of groups.entries()) {
    if (last && index === groups.length - 1 && group.includes(".")) {
      const ipv4 = parseIpv4(group);
      if (ipv4 === null) return null;
      bytes.push(...ipv4);
    } else {
      if (!/^[0-9a-fA-F]{1,4}$/.test(group)) return null;
      const value = Number.parseInt(group, 16);
      bytes.push(value >> 8, value & 0xff);
    }
  }
  return bytes;
}

function isMapped(bytes: Uint8Array): boolean {
  return bytes[10] === 0xff && bytes[11] === 0xff && bytes.subarray(0, 10).every((byte) => byte === 0);
}

/** Formats an address in canonical form: `10.0.0.1`, `fd00::2`. */
export function formatIp(address: IpAddress): string {
  if (address.family === 4) return address.bytes.join(".");
  const groups: number[] = [];
  for (let at = 0; at < 16; at += 2) groups.push(((address.bytes[at] ?? 0) << 8) | (address.bytes[at + 1] ?? 0));
  // The longest run of two or more zero groups becomes "::". The first run wins a tie.
  let from = -1;
  let length = 1;
  for (let start = 0; start < 8; start += 1) {
    let end = start;
    while (end < 8 && groups[end] === 0) end += 1;
    if (end - start > length) {
      from = start;
      length = end - start;
    }
  }
  const hex = groups.map((group) => group.toString(16));
  if (from < 0) return hex.join(":");
  return `${hex.slice(0, from).join(":")}::${hex.slice(from + length).join(":")}`;
}

/** True for the wildcard addresses 0.0.0.0 and ::, which can be bound but not reached. */
export function isUnspecified(address: IpAddress): boolean {
  return address.bytes.every((byte) => byte === 0);
}

/** `host:port`, with brackets around an IPv6 address. */
export function joinHostPort(host: string, port: number): string {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}

/** Parses `address/prefixBits` and clears the host bits. Returns null if it is invalid. */
export function parseCidr(text: string): IpNetwork | null {
  const slash = text.indexOf("/");
  const address = slash < 0 ? null : parseIp(text.slice(0, slash));
  const bits = text.slice(slash + 1);
  if (address === null || !/^\d{1,3}$/.test(bits)) return null;
  // The prefix length in ::ffff:1.2.3.4/120 refers to the IPv6 form.
  const mapped = address.family === 4 && text.includes(":");
  const prefixBits = Number(bits) - (mapped ? 96 : 0);
  if (prefixBits < 0 || prefixBits > address.bytes.length * 8) return null;
  return { network: maskIp(address, prefixBits), prefixBits };
}

/** The address with all bits past the first `prefixBits` set to 0. */
export function maskIp(address: IpAddress, prefixBits: number): IpAddress {
  const bytes = address.bytes.map((byte, index) => {
    const kept = Math.min(8, Math.max(0, prefixBits - index * 8));
    return byte & (0xff << (8 - kept));
  });
  return { family: address.family, bytes };
}

/** `10.0.0.0/8` */
export function formatCidr(network: IpNetwork): string {
  return `${formatIp(network.network)}/${network.prefixBits}`;
}

/** True if the network contains the address. Always false if their families differ. */
export function networkContains(network: IpNetwork, address: IpAddress): boolean {
  const { bytes } = network.network;
  if (network.network.family !== address.family) return false;
  for (let index = 0; index * 8 < network.prefixBits; index += 1) {
    const shift = Math.max(0, 8 - (network.prefixBits - index * 8));
    if ((bytes[index] ?? 0) >> shift !== (address.bytes[index] ?? 0) >> shift) return false;
  }
  return true;
}
