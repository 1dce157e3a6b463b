// Lists of interface addresses that templates can filter and sort.
// https://pkg.go.dev/github.com/hashicorp/go-sockaddr/template
import { formatIp, isUnspecified, networkContains, parseCidr, parseIp } from "../../util/ip-address.ts";
import { quote } from "../../util/quote.ts";
import { addressString } from "./interface-attributes.ts";
import { type InterfaceCandidate, type InterfaceAddress, isForwardable, isInRfc } from "./network-interface.ts";
import { AddressTemplateError } from "./template-syntax.ts";

/** A sort comparator that returns null if the order cannot be determined. */
type Comparison = (a: InterfaceCandidate, b: InterfaceCandidate) => number | null;

/**
 * A list of addresses whose order may be ambiguous: a template may sort by the default route when none is known. Taking
 * the first address would then be a guess, so that throws.
 */
export class InterfaceList {
  readonly items: readonly InterfaceCandidate[];
  /** The comparisons that the items are sorted by. */
  readonly #order: readonly Comparison[];

  constructor(items: readonly InterfaceCandidate[], order: readonly Comparison[] = []) {
    this.items = items;
    this.#order = order;
  }

  /** Builds the list of all addresses that the runtime reports. */
  static of(interfaces: readonly InterfaceAddress[]): InterfaceList {
    const items: InterfaceCandidate[] = [];
    for (const each of interfaces) {
      const ip = parseIp(each.address);
      if (ip !== null) items.push({ ...each, ip });
    }
    return new InterfaceList(items);
  }

  filter(test: (each: InterfaceCandidate, index: number) => boolean): InterfaceList {
    return new InterfaceList(this.items.filter(test), this.#order);
  }

  map(change: (each: InterfaceCandidate) => InterfaceCandidate): InterfaceList {
    return new InterfaceList(this.items.map(change), this.#order);
  }

  /** @throws AddressTemplateError if `start` or `end` falls between items whose order is ambiguous. */
  slice(start: number, end: number = this.items.length): InterfaceList {
    for (const border of [start, end])
      for (const a of this.items.slice(0, border)) for (const b of this.items.slice(border)) this.#decide(a, b);
    return new InterfaceList(this.items.slice(start, end), this.#order);
  }

  /** Returns the first item, if any. @throws AddressTemplateError if the choice is ambiguous. */
  first(): InterfaceCandidate | undefined {
    return this.slice(0, 1).items[0];
  }

  #decide(a: InterfaceCandidate, b: InterfaceCandidate): void {
    for (const compare of this.#order) {
      const order = compare(a, b);
      if (order === null) {
        const names = `${a.name} (${formatIp(a.ip)}) and ${b.name} (${formatIp(b.ip)})`;
        throw new AddressTemplateError(
          `no default route is known that decides between ${names}: name the interface with GetInterfaceIP`,
        );
      }
      if (order !== 0) return;
    }
  }

  /** Sorts by `clauses`, such as `default,-type,size`. The default route is looked up in `all`. */
  sort(clauses: string, all: InterfaceList): InterfaceList {
    const order = clauses.split(",").map((clause): Comparison => {
      const [, sign, key = ""] = /^\s*([+-]?)(\w+)\s*$/.exec(clause.toLowerCase()) ?? [];
      const isRouted = all.items.some((each) => each.defaultRoute === true);
      const compare = key === "default" && !isRouted ? withoutRoute : comparisons.get(key);
      if (compare === undefined) throw new AddressTemplateError(`unknown sort type: ${quote(clause)}`);
      if (sign !== "-") return compare;
      return (a, b) => compare(b, a);
    });
    const items = [...this.items].sort((a, b) => {
      for (const compare of order) {
        const found = compare(a, b) ?? 0;
        if (found !== 0) return found;
      }
      return 0;
    });
    return new InterfaceList(items, order);
  }

  /** Keeps the items that match a selector. Alternatives are separated by `|` and determine the result's order. */
  include(selector: string, parameter: string): InterfaceList {
    const groups = selectorOf(selector, parameter).map((test) => this.items.filter(test));
    if (groups.length === 1) return new InterfaceList(groups[0] ?? [], this.#order);
    const rank = (each: InterfaceCandidate): number => groups.findIndex((group) => group.includes(each));
    return new InterfaceList([...new Set(groups.flat())], [(a, b) => rank(a) - rank(b), ...this.#order]);
  }

  exclude(selector: string, parameter: string): InterfaceList {
    const tests = selectorOf(selector, parameter);
    return this.filter((each) => !tests.some((test) => test(each)));
  }
}

/** Used when no default route is known: loopback sorts last, and the order of other interfaces is ambiguous. */
function withoutRoute(a: InterfaceCandidate, b: InterfaceCandidate): number | null {
  if (a.loopback || b.loopback) return Number(a.loopback) - Number(b.loopback);
  return a.name === b.name ? 0 : null;
}

const comparisons: ReadonlyMap<string, Comparison> = new Map<string, Comparison>([
  ["address", (a, b) => a.ip.family - b.ip.family || compareBytes(a.ip.bytes, b.ip.bytes)],
  ["default", (a, b) => Number(b.defaultRoute ?? false) - Number(a.defaultRoute ?? false)],
  ["name", (a, b) => (a.name < b.name ? -1 : Number(a.name > b.name))],
  // No interface has a port.
  ["port", () => 0],
  ["private", (a, b) => Number(isInRfc(6890, b.ip)) - Number(isInRfc(6890, a.ip))],
  ["size", (a, b) => (a.ip.family === b.ip.family ? a.prefixBits - b.prefixBits : 0)],
  ["type", (a, b) => a.ip.family - b.ip.family],
]);

function compareBytes(a: Uint8Array, b: Uint8Array): number {
  for (let index = 0; index < a.length; index += 1) {
    const order = (a[index] ?? 0) - (b[index] ?? 0);
    if (order !== 0) return order;
  }
  return 0;
}

type Test = (each: InterfaceCandidate) => boolean;

/** Returns one test per alternative. */
function selectorOf(selector: string, parameter: string): Test[] {
  const parts = parameter.toLowerCase().split("|");
  switch (selector.toLowerCase()) {
    case "name":
      return [matching(parameter, (each) => each.name)];
    case "address":
      return [matching(parameter, (each) => addressString(each.ip, each.prefixBits))];
    case "port":
      return [matching(parameter, () => "0")];
    case "type":
      return [anyOf(parts.map(typeTest))];
    case "network":
      return parts.map((part) => {
        const ip = parseIp(part);
        const network = ip === null ? parseCidr(part) : { network: ip, prefixBits: ip.bytes.length * 8 };
        if (network === null) throw new AddressTemplateError(`${quote(part)} is not a network`);
        return (each) => networkContains(network, each.ip);
      });
    case "rfc":
    case "rfcs":
      return parts.map((part) => {
        if (isInRfc(Number(part), { family: 4, bytes: new Uint8Array(4) }) === null)
          throw new AddressTemplateError(`unsupported RFC ${quote(part)}`);
        return (each) => isInRfc(Number(part), each.ip) === true;
      });
    case "size":
      if (!/^\d+$/.test(parameter)) throw new AddressTemplateError(`${quote(parameter)} is not a mask size`);
      return [(each) => each.prefixBits === Number(parameter)];
    case "flag":
    case "flags":
      return [flagsTest(parts)];
    default:
      throw new AddressTemplateError(`invalid selector ${quote(selector)}`);
  }
}

function anyOf(tests: readonly Test[]): Test {
  return (each) => tests.some((test) => test(each));
}

function matching(pattern: string, of: (each: InterfaceCandidate) => string): Test {
  // Translate Go's inline flags, such as (?i).
  const [, flags = "", rest = pattern] = /^\(\?([ims]+)\)([^]*)$/.exec(pattern) ?? [];
  let form: RegExp;
  try {
    form = new RegExp(rest, flags);
  } catch {
    throw new AddressTemplateError(`${quote(pattern)} is not a regular expression`);
  }
  return (each) => form.test(of(each));
}

function typeTest(type: string): Test {
  if (type === "unix") return () => false;
  if (!/^ip(v4|v6)?$/.test(type)) throw new AddressTemplateError(`unsupported type ${quote(type)}`);
  return (each) => type === "ip" || type === `ipv${each.ip.family}`;
}

/** Matches an item that has all of the interface flags, or any one of the address flags. */
function flagsTest(flags: readonly string[]): Test {
  const ofInterface = flags.map((flag) => interfaceFlags.get(flag)).filter((test) => test !== undefined);
  const ofAddress = flags.map((flag) => addressFlags.get(flag)).filter((test) => test !== undefined);
  const unknown = flags.find((flag) => !interfaceFlags.has(flag) && !addressFlags.has(flag));
  if (unknown !== undefined) throw new AddressTemplateError(`the interface flag ${quote(unknown)} is not supported`);
  return (each) =>
    (ofInterface.length > 0 && ofInterface.every((test) => test(each))) || ofAddress.some((test) => test(each));
}

/** Tests a Linux flag bit. Falls back to `usual` if the runtime reports no flags. */
function flag(bit: number, usual: Test): Test {
  return (each) => (each.flags === undefined ? usual(each) : (each.flags & bit) !== 0);
}

const interfaceFlags: ReadonlyMap<string, Test> = new Map<string, Test>([
  ["up", () => true],
  ["down", () => false],
  ["loopback", (each) => each.loopback],
  ["broadcast", flag(0x2, (each) => !each.loopback)],
  ["point-to-point", flag(0x10, () => false)],
  ["multicast", flag(0x1000, (each) => !each.loopback)],
]);

const addressFlags: ReadonlyMap<string, Test> = new Map<string, Test>([
  ["forwardable", (each) => isForwardable(each.ip)],
  [
    "global unicast",
    (each) => !isLoopback(each) && !isLinkLocal(each) && !isMulticast(each) && !isUnspecified(each.ip),
  ],
  ["link-local unicast", isLinkLocal],
  // Nothing listens on a multicast address.
  ["interface-local multicast", () => false],
  ["link-local multicast", () => false],
  ["unspecified", (each) => isUnspecified(each.ip)],
]);

function isLoopback({ ip }: InterfaceCandidate): boolean {
  return ip.family === 4 ? ip.bytes[0] === 127 : formatIp(ip) === "::1";
}

function isMulticast({ ip }: InterfaceCandidate): boolean {
  const [first = 0] = ip.bytes;
  return ip.family === 4 ? first >> 4 === 14 : first === 0xff;
}

function isLinkLocal({ ip }: InterfaceCandidate): boolean {
  const [first = 0, second = 0] = ip.bytes;
  return ip.family === 4 ? first === 169 && second === 254 : first === 0xfe && second >> 6 === 2;
}
