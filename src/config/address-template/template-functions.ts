// Go's built-in template functions (https://pkg.go.dev/text/template#hdr-Functions), except the web escapers. `and` and
// `or` are in template-run.ts because they short-circuit.
import { quote } from "../../util/quote.ts";
import { InterfaceList } from "./interface-list.ts";
import { isTrue, type TemplateFunction, type Value, wrongArguments } from "./template-run.ts";
import { AddressTemplateError } from "./template-syntax.ts";

/** Returns -1, 0 or 1. @throws AddressTemplateError if the values are not comparable. */
function compare(name: string, a: Value | undefined, b: Value | undefined): number {
  if (typeof a !== typeof b || (typeof a !== "string" && typeof a !== "number")) throw wrongArguments(name);
  return a < (b as typeof a) ? -1 : Number(a > (b as typeof a));
}

function ordered(name: string, test: (order: number) => boolean): [string, TemplateFunction] {
  return [
    name,
    (args) => {
      if (args.length !== 2) throw wrongArguments(name);
      return test(compare(name, args[0], args[1]));
    },
  ];
}

function isEqual(name: string, a: Value, b: Value): boolean {
  if (typeof a !== typeof b || (typeof a === "object" && a !== null)) throw wrongArguments(name);
  return a === b;
}

function index(args: readonly Value[]): Value {
  const [list, at] = args;
  if (args.length !== 2 || !(list instanceof InterfaceList) || typeof at !== "number") throw wrongArguments("index");
  const found = at < 0 ? undefined : list.slice(at, at + 1).items[0];
  if (found === undefined) throw new AddressTemplateError(`index out of range in a template: ${at}`);
  return found;
}

function slice(args: readonly Value[]): Value {
  const [of, start = 0, end] = args;
  const isRange = args.slice(1).every((each) => typeof each === "number" && each >= 0);
  if (!(typeof of === "string" || of instanceof InterfaceList) || !isRange || args.length > 3)
    throw wrongArguments("slice");
  return of.slice(start as number, end as number | undefined);
}

function length(args: readonly Value[]): number {
  const [of] = args;
  if (args.length !== 1) throw wrongArguments("len");
  if (of instanceof InterfaceList) return of.items.length;
  if (typeof of === "string") return of.length;
  throw wrongArguments("len");
}

function plain(name: string, value: Value | undefined): string {
  if (value === undefined || (typeof value === "object" && value !== null)) {
    throw new AddressTemplateError(`${name} cannot print an interface; take its address with attr`);
  }
  return value === null ? "<nil>" : String(value);
}

/** Adds a space between two operands when neither is a string. */
function print(args: readonly Value[]): string {
  return args
    .map((each, at) => {
      const isApart = at > 0 && typeof each !== "string" && typeof args[at - 1] !== "string";
      return (isApart ? " " : "") + plain("print", each);
    })
    .join("");
}

function printf([format, ...args]: readonly Value[]): string {
  if (typeof format !== "string") throw wrongArguments("printf");
  let at = 0;
  return format.replace(/%([-0]*)(\d*)(.)/g, (_, flags: string, width: string, verb: string) => {
    if (verb === "%") return "%";
    const value = args[at];
    at += 1;
    if (!"sdvqxt".includes(verb) || value === undefined || (typeof value === "object" && value !== null)) {
      throw new AddressTemplateError(`printf cannot print %${verb} here`);
    }
    const text = verb === "x" && typeof value === "number" ? value.toString(16) : plain("printf", value);
    const written = verb === "q" ? quote(text) : text;
    if (flags.includes("-")) return written.padEnd(Number(width));
    return written.padStart(Number(width), flags.includes("0") ? "0" : " ");
  });
}

/** The built-in functions, by name. */
export const templateFunctions: ReadonlyMap<string, TemplateFunction> = new Map<string, TemplateFunction>([
  [
    "not",
    (args) => {
      if (args.length !== 1) throw wrongArguments("not");
      return !isTrue(args[0] as Value);
    },
  ],
  [
    "eq",
    ([first, ...others]) => {
      if (first === undefined || others.length === 0) throw wrongArguments("eq");
      return others.some((each) => isEqual("eq", first, each));
    },
  ],
  [
    "ne",
    ([first, second, ...more]) => {
      if (first === undefined || second === undefined || more.length > 0) throw wrongArguments("ne");
      return !isEqual("ne", first, second);
    },
  ],
  ordered("lt", (order) => order < 0),
  ordered("le", (order) => order <= 0),
  ordered("gt", (order) => order > 0),
  ordered("ge", (order) => order >= 0),
  ["index", index],
  ["slice", slice],
  ["len", length],
  ["print", print],
  ["println", (args) => `${args.map((each) => plain("println", each)).join(" ")}\n`],
  ["printf", printf],
]);
