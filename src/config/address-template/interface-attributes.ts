// What templates may ask of an address (`attr`, `join`), and how they reckon with it (`math`).
import { formatIp, type IpAddress, maskIp } from "../../util/ip-address.ts";
import { quote } from "../../util/quote.ts";
import type { Candidate } from "./network-interface.ts";
import { AddressTemplateError } from "./template-syntax.ts";

/** `10.0.0.1/24`; without the prefix when the address is all of its network. */
export function addressString(ip: IpAddress, prefixBits: number): string {
  return prefixBits === ip.bytes.length * 8 ? formatIp(ip) : `${formatIp(ip)}/${prefixBits}`;
}

/** An attribute by its name in any case. @throws AddressTemplateError for one that there is not. */
export function attributeOf(name: string, each: Candidate): string {
  const { ip, prefixBits } = each;
  const bits = ip.bytes.length * 8;
  const number = integerOf(ip);
  const first = integerOf(maskIp(ip, prefixBits));
  const size = 1n << BigInt(bits - prefixBits);
  const text = (value: bigint): string => formatIp(addressOf(ip, value));
  // A network of one or two has no address for itself and none for all.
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

/** `math`: the address moved by a number, counted in its network, or under another mask. @throws AddressTemplateError */
export function moved(operation: string, value: string, each: Candidate): Candidate {
  const { ip, prefixBits } = each;
  const bits = ip.bytes.length * 8;
  const isMask = operation.toLowerCase() === "mask";
  if (!(isMask ? /^\d+$/ : /^[+-]\d+$/).test(value)) {
    const wanted = isMask ? "a number of bits" : "a number with its sign, + or -";
    throw new AddressTemplateError(`math ${quote(operation)} wants ${wanted}, not ${quote(value)}`);
  }
  const by = BigInt(value.replace("+", ""));
  const size = 1n << BigInt(bits - prefixBits);
  switch (operation.toLowerCase()) {
    case "address":
      return { ...each, ip: addressOf(ip, integerOf(ip) + by) };
    case "network":
      // Below zero it is counted from the end; past the end it begins anew.
      return { ...each, ip: addressOf(ip, integerOf(maskIp(ip, prefixBits)) + (((by % size) + size) % size)) };
    case "mask":
      if (by > BigInt(bits)) throw new AddressTemplateError(`math "mask" wants at most ${bits} bits, not ${value}`);
      return { ...each, ip: maskIp(ip, Number(by)), prefixBits: Math.min(prefixBits, Number(by)) };
    default:
      throw new AddressTemplateError(`unsupported math operation ${quote(operation)}`);
  }
}

function integerOf(ip: IpAddress): bigint {
  return ip.bytes.reduce((sum, byte) => (sum << 8n) | BigInt(byte), 0n);
}

/** The address of that number in the family of `like`; it wraps around. */
function addressOf(like: IpAddress, value: bigint): IpAddress {
  const { length } = like.bytes;
  const bytes = Uint8Array.from({ length }, (_, at) => Number((value >> BigInt(8 * (length - 1 - at))) & 0xffn));
  return { family: like.family, bytes };
}
