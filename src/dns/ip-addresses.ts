// IP addresses encoded in names: `<hex>.addr`, in-addr.arpa and ip6.arpa (RFC 1035 §3.5, 3596 §2.5).

import { formatIp, parseIp } from "../util/ip-address.ts";
import { allocate } from "../util/byte-pool.ts";
import { splitName } from "./name.ts";

/** Returns 4 bytes for IPv4 (including ::ffff:1.2.3.4), 16 for IPv6, or null if the text is not an address. */
export function parseAddress(text: string): Uint8Array | null {
  return parseDotted(text) ?? parseIp(text)?.bytes ?? null;
}

/** Single-pass fast path, since this runs for every instance. Returns null unless the text is plain IPv4. */
function parseDotted(text: string): Uint8Array | null {
  const { length } = text;
  if (length < 7 || length > 15) return null;
  const bytes = allocate(4);
  let part = 0;
  let value = -1;
  for (let at = 0; at < length; at += 1) {
    const code = text.charCodeAt(at);
    if (code === 0x2e) {
      if (value === -1 || part === 3) return null;
      bytes[part++] = value;
      value = -1;
    } else {
      const digit = code - 0x30;
      // Refuse leading zeros, which some parsers read as octal.
      if (digit < 0 || digit > 9 || value === 0) return null;
      value = value === -1 ? digit : value * 10 + digit;
      if (value > 255) return null;
    }
  }
  if (part !== 3 || value === -1) return null;
  bytes[3] = value;
  return bytes;
}

/** Formats a 4-byte or 16-byte address. */
export function formatAddress(bytes: Uint8Array): string {
  return formatIp({ family: bytes.length === 4 ? 4 : 6, bytes });
}

/** Normalises an address for comparison. Returns null if it is invalid. */
export function canonicalAddress(text: string): string | null {
  const address = parseIp(text);
  return address === null ? null : formatIp(address);
}

/** Decodes a label of 8 or 32 hex digits, such as "0a000001". Returns null for any other label. */
export function addressFromHex(label: string): Uint8Array | null {
  return /^([0-9a-f]{8}|[0-9a-f]{32})$/i.test(label) ? Uint8Array.fromHex(label) : null;
}

/** Extracts the address from an in-addr.arpa or ip6.arpa name. Returns null if it is incomplete. */
export function addressFromReverseName(name: string): string | null {
  const labels = splitName(name.toLowerCase()).reverse();
  if (labels[0] !== "arpa") return null;
  const parts = labels.slice(2);
  if (labels[1] === "in-addr") {
    return parts.length === 4 && parts.every((part) => /^\d+$/.test(part)) ? canonicalAddress(parts.join(".")) : null;
  }
  if (labels[1] !== "ip6" || parts.length !== 32 || !parts.every((nibble) => /^[0-9a-f]$/.test(nibble))) return null;
  return canonicalAddress(parts.join("").replace(/(....)(?=.)/g, "$1:"));
}
