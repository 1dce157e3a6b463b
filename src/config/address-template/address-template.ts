// Templates in address settings (https://pkg.go.dev/github.com/hashicorp/go-sockaddr/template), for example:
//   {{ GetPrivateIP }}
//   {{ GetInterfaceIP "eth0" }}
//   {{ GetAllInterfaces | include "network" "10.0.0.0/8" | attr "address" }}
import { formatIp } from "../../util/ip-address.ts";
import { findPrivateIp } from "./find-address.ts";
import { attributeOf, moved } from "./interface-attributes.ts";
import { InterfaceList } from "./interface-list.ts";
import { type InterfaceCandidate, type InterfaceAddress, isForwardable, isInRfc } from "./network-interface.ts";
import { templateFunctions } from "./template-functions.ts";
import { type TemplateFunction, TemplateRun, type Value, wrongArguments } from "./template-run.ts";
import { AddressTemplateError, parseTemplate } from "./template-syntax.ts";

export { AddressTemplateError } from "./template-syntax.ts";

/**
 * Replaces each `{{ ... }}` with its value. Multiple addresses are separated by spaces.
 * @param interfaces null if the runtime does not expose them.
 * @throws AddressTemplateError if the template is invalid or its result is ambiguous.
 */
export function expandTemplate(text: string, interfaces: readonly InterfaceAddress[] | null): string {
  if (!text.includes("{{")) return text;
  const all = interfaces && InterfaceList.of(interfaces);
  const nodes = parseTemplate(text);
  return new TemplateRun(new Map([...templateFunctions, ...addressFunctions(all)]), all).run(nodes, all);
}

/** The type of a function argument. */
type Kind = "text" | "number" | "list";

function addressFunctions(machine: InterfaceList | null): [string, TemplateFunction][] {
  const all = (): InterfaceList => {
    if (machine !== null) return machine;
    throw new AddressTemplateError("this runtime does not expose the machine's network interfaces");
  };
  const sorted = (clauses: string, list: InterfaceList): InterfaceList => list.sort(clauses, all());
  const privates = (): InterfaceList => all().filter((each) => isForwardable(each.ip) && isPrivate(each));
  const publics = (): InterfaceList => all().filter((each) => isForwardable(each.ip) && !isPrivate(each));
  const named = (pattern: string): InterfaceList => sorted("type,size", all().include("name", pattern));
  const usual = "default,type,size";
  return [
    define("GetAllInterfaces", [], all),
    define("GetDefaultInterfaces", [], () => defaultInterfaces(all())),
    define("GetPrivateInterfaces", [], () => sorted(usual, privates())),
    define("GetPublicInterfaces", [], () => sorted(usual, publics())),
    define("GetPrivateIP", [], () => firstAddress(sorted(usual, privates()))),
    define("GetPublicIP", [], () => firstAddress(sorted(usual, publics()))),
    define("GetPrivateIPs", [], () => addressesOf(sorted("type,size", privates()))),
    define("GetPublicIPs", [], () => addressesOf(sorted("type,size", publics()))),
    define("GetInterfaceIP", ["text"], (pattern: string) =>
      firstAddress(named(pattern).filter((each) => isForwardable(each.ip))),
    ),
    define("GetInterfaceIPs", ["text"], (pattern: string) => addressesOf(named(pattern))),
    define("FindPrivateIP", ["text", "text"], (name: string, first: string) => findPrivateIp(name, first, all().items)),
    define("sort", ["text", "list"], sorted),
    define("include", ["text", "text", "list"], (selector: string, parameter: string, list: InterfaceList) =>
      list.include(selector, parameter),
    ),
    define("exclude", ["text", "text", "list"], (selector: string, parameter: string, list: InterfaceList) =>
      list.exclude(selector, parameter),
    ),
    define("limit", ["number", "list"], (count: number, list: InterfaceList) => {
      if (count < 0) throw wrongArguments("limit");
      return list.slice(0, count);
    }),
    define("offset", ["number", "list"], offset),
    define("unique", ["text", "list"], unique),
    define("math", ["text", "text", "list"], (operation: string, value: string, list: InterfaceList) =>
      list.map((each) => moved(operation, value, each)),
    ),
    define("join", ["text", "text", "list"], (attribute: string, separator: string, list: InterfaceList) =>
      list.items.map((each) => attributeOf(attribute, each)).join(separator),
    ),
    ["attr", attr],
    ["Attr", attr],
  ];
}

/** Defines a function whose arguments are checked before each call. */
function define<T extends Value[]>(
  name: string,
  kinds: readonly Kind[],
  call: (...args: T) => Value,
): [string, TemplateFunction] {
  const checked: TemplateFunction = (args) => {
    if (args.length !== kinds.length) throw wrongArguments(name);
    return call(...(args.map((value, at) => converted(name, kinds[at], value)) as T));
  };
  return [name, checked];
}

/** Coerces an argument to `kind`. Strings and numbers convert to each other. */
function converted(name: string, kind: Kind | undefined, value: Value): Value {
  if (kind === "list" && value instanceof InterfaceList) return value;
  if (kind === "list" || (typeof value !== "string" && typeof value !== "number")) throw wrongArguments(name);
  if (kind === "text") return String(value);
  if (!Number.isSafeInteger(Number(value))) throw wrongArguments(name);
  return Number(value);
}

/** Returns an attribute of an address, or of the first address in a list. */
function attr([attribute, of, ...more]: readonly Value[]): string {
  if (typeof attribute !== "string" || typeof of !== "object" || of === null || more.length > 0)
    throw wrongArguments("attr");
  const each = of instanceof InterfaceList ? of.first() : of;
  return each === undefined ? "" : attributeOf(attribute, each);
}

function isPrivate(each: InterfaceCandidate): boolean {
  return isInRfc(6890, each.ip) === true;
}

function defaultInterfaces(all: InterfaceList): InterfaceList {
  const found = all.filter((each) => each.defaultRoute === true);
  if (found.items.length > 0) return found;
  throw new AddressTemplateError(
    all.items.some((each) => each.defaultRoute !== undefined)
      ? "GetDefaultInterfaces finds nothing: this machine has no default route"
      : "GetDefaultInterfaces needs the routing table, which this runtime does not expose",
  );
}

function offset(count: number, list: InterfaceList): InterfaceList {
  const { length } = list.items;
  if (Math.abs(count) > length)
    throw new AddressTemplateError(`offset ${count} is past the end of the ${length} addresses in a template`);
  return list.slice(count < 0 ? length + count : count);
}

/** Drops consecutive duplicates. */
function unique(attribute: string, list: InterfaceList): InterfaceList {
  const of = (each: InterfaceCandidate | undefined): string | null => (each ? attributeOf(attribute, each) : null);
  return list.filter((each, at) => of(each) !== of(list.items[at - 1]));
}

function firstAddress(list: InterfaceList): string {
  const first = list.first();
  return first === undefined ? "" : formatIp(first.ip);
}

function addressesOf(list: InterfaceList): string {
  return list.items.map((each) => formatIp(each.ip)).join(" ");
}
