// Address attributes (`attr`, `join`) and address arithmetic (`math`) for templates.
import { formatIp, type IpAddress, maskIp } from "../../util/ip-address.ts";
import { quote } from "../../util/quote.ts";
import type { InterfaceCandidate } from "./network-interface.ts";
import { AddressTemplateError } from "./template-syntax.ts";

/** Formats an address as `10.0.0.1/24`. The prefix is omitted for a single-address network. */
export function addressString(ip: IpAddress, prefixBits: number): string {
  return prefixBits === ip.bytes.length * 8 ? formatIp(ip) : `${formatIp(ip)}/${prefixBits}`;
}

/** Looks up an attribute, ignoring case. @throws AddressTemplateError if it is unknown. */
export function attributeOf(name: string, each: InterfaceCandidate): string {
  const { ip, prefixBits } = each;
  const bits = ip.bytes.length * 8;
  const number = integerOf(ip);
  const first = integerOf(maskIp(ip, prefixBits));
  const size = 1n << BigInt(bits - prefixBits);
  const text = (value: bigint): string => formatIp(addressOf(ip, value));
  // A /31 or /32 reserves no network or broadcast address.
  const reserved = ip.family === 4 && size > 2n ? 1n : 0n;
  const attribute = name.toLowerCase();
  switch (attribute) {
    case "address":
    case "host":
      return formatIp(ip);
    case "name":
      return each.name;
    case "string":
      return addressString(ip, prefixBits);
    case "type":
      return `IPv${ip.family}`;
    case "port":
      return "0";
    case "network":
      return text(first);
    case "mask_bits":
      return String(prefixBits);
    case "netmask":
      return text((1n << BigInt(bits)) - size);
    case "size":
      return String(size);
    case "first_usable":
      return text(first + reserved);
    case "last_usable":
      return text(first + size - 1n - reserved);
    case "binary":
      return number.toString(2).padStart(bits, "0");
    case "hex":
      return number.toString(16).padStart(bits / 4, "0");
    case "octets":
      return ip.bytes.join(" ");
  }
  if (attribute === "broadcast" && ip.family === 4) return text(first + size - 1n);
  if (attribute === (ip.family === 4 ? "uint32" : "uint128")) return String(number);
  throw new AddressTemplateError(`unsupported attribute name ${quote(name)}`);
}

/** Implements `math`: offsets the address, indexes into its network, or masks it. @throws AddressTemplateError */
export function moved(operation: string, value: string, each: InterfaceCandidate): InterfaceCandidate {
  const { ip, prefixBits } = each;
  const bits = ip.bytes.length * 8;
  const isMask = operation.toLowerCase() === "mask";
  if (!(isMask ? /^\d+$/ : /^[+-]\d+$/).test(value)) {
    const wanted = isMask ? "a number of bits" : "a number with its sign, + or -";
    throw new AddressTemplateError(`math ${quote(operation)} expects ${wanted}, not ${quote(value)}`);
  }
  const by = BigInt(value.replace("+", ""));
  const size = 1n << BigInt(bits - prefixBits);
  switch (operation.toLowerCase()) {
    case "address":
      return { ...each, ip: addressOf(ip, integerOf(ip) + by) };
    case "network":
      // Negative offsets count from the end. Offsets past the end wrap around.
      return { ...each, ip: addressOf(ip, integerOf(maskIp(ip, prefixBits)) + (((by % size) + size) % size)) };
    case "mask":
      if (by > BigInt(bits)) throw new AddressTemplateError(`math "mask" expects at most ${bits} bits, not ${value}`);
      return { ...each, ip: maskIp(ip, Number(by)), prefixBits: Math.min(prefixBits, Number(by)) };
    default:
      throw new AddressTemplateError(`unsupported math operation ${quote(operation)}`);
  }
}

function integerOf(ip: IpAddress): bigint {
  return ip.bytes.reduce((sum, byte) => (sum << 8n) | BigInt(byte), 0n);
}

/** Converts a number to an address in the family of `like`, wrapping on overflow. */
function addressOf(like: IpAddress, value: bigint): IpAddress {
  const { length } = like.bytes;
  const bytes = Uint8Array.from({ length }, (_, at) => Number((value >> BigInt(8 * (length - 1 - at))) & 0xffn));
  return { family: like.family, bytes };
}
